package cli

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/alecthomas/kong"
)

// helpOf returns what a call that asks for help prints.
func helpOf(t *testing.T, args ...string) string {
	t.Helper()
	var out strings.Builder
	if status := Run(t.Context(), args, Streams{Out: &out, Err: &out}); status != done {
		t.Fatalf("%q: status %d: %s", args, status, &out)
	}
	return out.String()
}

var shellWord = regexp.MustCompile(`"[^"]*"|'[^']*'|\S+`)

// commandOf parses a line as a shell and the program would, and returns the command that it names.
func commandOf(t *testing.T, line string) string {
	t.Helper()
	line, _, _ = strings.Cut(line, " > ")
	args := shellWord.FindAllString(line, -1)[1:]
	for i := range args {
		args[i] = strings.Trim(args[i], `"'`)
	}
	k, err := parse(kong.Must(&grammar{}, kong.Name("pmsapp")), args) // a parser remembers the flags that it has seen
	if err != nil {
		t.Errorf("%s: %v", line, err)
		return ""
	}
	return k.Selected().FullPath()
}

// TestExamples: each command that needs arguments has an example in its help, and the program accepts each example.
func TestExamples(t *testing.T) {
	t.Parallel()

	app, err := Model()
	if err != nil {
		t.Fatal(err)
	}

	details := map[string]string{}
	for _, command := range app.Leaves(false) {
		details[command.FullPath()] = command.Detail
	}

	shown := map[string]string{}
	for _, command := range app.Leaves(false) {
		for _, e := range examplesOf(command) {
			called := commandOf(t, e.line)
			shown[called] = e.line

			if !strings.Contains(details[called], e.line) {
				t.Errorf("%s declares the example %q, want it in the help of %q", command.FullPath(), e.line, called)
			}
		}
	}

	for _, command := range app.Leaves(true) {
		if shown[command.FullPath()] != "" {
			continue
		}

		args := strings.Fields(command.FullPath())[1:]
		if _, err := parse(kong.Must(&grammar{}, onlyCommandOf(args)), args); err != nil {
			t.Errorf("%s has no example, want one from the method examples of its type: %v", command.FullPath(), err)
		}
	}

	if help := helpOf(t, "volume", "resize", "--help"); !strings.Contains(help, shown["pmsapp volume resize"]) {
		t.Errorf("the help lacks the example:\n%s", help)
	}
}

// TestEverydayHelp: --help has at most 18 commands, which exist, and --help-all has all commands.
func TestEverydayHelp(t *testing.T) {
	short, all := helpOf(t, "--help"), helpOf(t, "--help-all")
	everyday := regexp.MustCompile(`\n  [a-z-]+  `).FindAllString(short, -1)
	if len(everyday) == 0 || len(everyday) > 18 {
		t.Errorf("--help has %d commands", len(everyday))
	}
	for _, name := range everyday {
		if !strings.Contains(all, name) {
			t.Errorf("there is no command %s", strings.TrimSpace(name))
		}
	}
	for _, line := range regexp.MustCompile(`(?m)^  pmsapp .*`).FindAllString(short, -1) {
		commandOf(t, line)
	}
	for _, command := range kong.Must(&grammar{}).Model.Children {
		if !command.Hidden && !strings.Contains(all, "\n  "+command.Name+"  ") {
			t.Errorf("--help-all lacks %s", command.Name)
		}
	}
}

func TestHelpShowsACommandsOwnFlagsBeforeAllOtherText(t *testing.T) {
	for flag, parts := range map[string][]string{
		"--help":     {"Arguments:", "--durability=", "--no-labels", "Windows", "Examples:", commonFlagsLine},
		"--help-all": {"Arguments:", "--no-labels", "Common flags:", "--token-file=FILE", "Windows", "Examples:"},
	} {
		help := helpOf(t, "volume", "set", flag)
		rest := help

		for _, part := range parts {
			_, after, isFound := strings.Cut(rest, part)
			if !isFound {
				t.Fatalf("expected %s to show %q in this order, got:\n%s", flag, parts, help)
			}

			rest = after
		}
	}
}

func TestHelpNamesTheCommonFlagsInOneLine(t *testing.T) {
	for _, flag := range kong.Must(&grammar{}).Model.Flags {
		isListed := slices.Contains(strings.Fields(commonFlagsLine), "--"+flag.Name)
		if !isListed && !slices.Contains([]string{"help", "help-all", "version"}, flag.Name) {
			t.Errorf("expected --%s in the line %q", flag.Name, commonFlagsLine)
		}
	}

	for _, command := range []string{"volume", "volume list", "volume replica add", "serve"} {
		help := helpOf(t, strings.Fields(command+" --help")...)

		above, isLast := strings.CutSuffix(help, "\n\n"+commonFlagsLine+"\n")
		if !isLast || strings.Contains(above, "--token-file") {
			t.Errorf("expected the help of %q to have the common flags only in its last line, got:\n%s", command, help)
		}
	}
}

func TestCommandsForRepairsAndServicesAreListedApart(t *testing.T) {
	for args, parts := range map[string][]string{
		"volume --help": {"volume create", "volume scrub", "For repairs:", "volume force "},
		"node --help":   {"node maintenance", "For services:", "node linger"},
		"--help-all":    {"\n  site ", "For services:", "\n  serve "},
	} {
		rest := helpOf(t, strings.Fields(args)...)
		for _, part := range parts {
			_, after, isFound := strings.Cut(rest, part)
			if !isFound {
				t.Errorf("expected %s to show %q in this order, but %q is not in:\n%s", args, parts, part, rest)
			}

			rest = after
		}
	}
}
