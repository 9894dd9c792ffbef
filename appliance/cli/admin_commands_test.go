package cli

import (
	"context"
	"io"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/alecthomas/kong"

	"github.com/pmsapp/pmsapp/appliance/api/hints"
)

// operatorAsReader returns an operator as the server describes one to package hints.
func operatorAsReader(t *testing.T) hints.Reader {
	declared, err := os.ReadFile("../api/testdata/admin_commands.txt") // A test of that package keeps it complete.
	if err != nil {
		t.Fatal(err)
	}

	operator := hints.Reader{Runs: hints.NotAdmins}
	for line := range strings.Lines(string(declared)) {
		command, _, _ := strings.Cut(line, " | ")
		operator.AdminCommands = append(operator.AdminCommands, command)
	}

	return operator
}

func TestDeclaredCommandsExist(t *testing.T) {
	root := kong.Must(&grammar{}).Model.Node
	for _, declared := range operatorAsReader(t).AdminCommands {
		words, option, _ := strings.Cut(declared, " --")

		command := root
		for word := range strings.FieldsSeq(words) {
			if command != nil && !command.Leaf() { // Further words are arguments.
				command = subcommand(command, word)
			}
		}

		isOption := func(f *kong.Flag) bool { return f.Name == option }
		if command == nil || !command.Leaf() || option != "" && !slices.ContainsFunc(command.Flags, isOption) {
			t.Errorf("a REST call names the command %q, want one that exists", declared)
		}
	}
}

// TestHintsKnowWhichCommandsNeedAnAdmin runs each command, and watches which calls it makes.
func TestHintsKnowWhichCommandsNeedAnAdmin(t *testing.T) {
	var mu sync.Mutex // guards adminCall
	var adminCall string
	s := &strangers{t: t, onCall: func(o operation) {
		mu.Lock()
		defer mu.Unlock()

		if o.Role == "admin" {
			adminCall = o.method + " " + o.path
		}
	}}
	flags, operator := s.start(), operatorAsReader(t)

	found := 0
	for _, command := range kong.Must(&grammar{}).Model.Leaves(false) {
		// cluster wait asks for the join tokens, but manages without them.
		if slices.Contains(localCommands, command.Path()) || command.Path() == "cluster wait" {
			continue
		}

		// Some commands wait for a state that this API never returns.
		ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
		args := argsOf(command)
		streams := Streams{In: strings.NewReader("password-12345\n"), Out: io.Discard, Err: io.Discard}
		Run(ctx, slices.Concat(args, flags), streams)
		cancel()

		mu.Lock()
		call := adminCall
		adminCall = ""
		mu.Unlock()

		hint := "pmsapp " + strings.Join(args, " ")
		if call == "" {
			continue
		}

		found++
		if got := hints.Fit(hint, operator); got == hint {
			t.Errorf("%q makes the call %s, want that call's declaration to name it in the field commands", hint, call)
		}
	}

	if found < 30 {
		t.Errorf("%d commands have made a call for admins, want at least 30", found)
	}
}
