package cli

import (
	"slices"
	"strings"
	"testing"

	"github.com/alecthomas/kong"
)

// TestEveryEmptyValue gives each flag and each argument of each command a value that a variable leaves if it is not
// set. All are refused before the command runs.
func TestEveryEmptyValue(t *testing.T) {
	p, err := kong.New(&grammar{}, kong.Name("pmsapp"))
	if err != nil {
		t.Fatal(err)
	}
	values, tried := []string{"", " , ,", "\u00a0\n"}, 0
	for i, command := range p.Model.Leaves(false) {
		var words []string
		for n := command; n.Parent != nil; n = n.Parent {
			words = slices.Insert(words, 0, n.Name)
		}
		try := func(before ...string) {
			args := slices.Concat(words, before)
			args[len(args)-1] += values[tried%len(values)]
			tried++
			if _, err := parse(p, args); err == nil || !strings.Contains(err.Error(), "is a shell variable not set?") {
				t.Errorf("%q: %v", args, err)
			}
		}
		common := p.Model.Flags[i%len(p.Model.Flags)] // They are the same for all commands.
		for _, f := range append(slices.Clone(command.Flags), common) {
			if !f.IsBool() {
				try("--"+f.Name, "")
				try("--" + f.Name + "=")
			}
		}
		for k := range command.Positional {
			try(append(slices.Repeat([]string{"x"}, k), "")...)
		}
	}
	if tried < 400 {
		t.Errorf("only %d calls were tried", tried)
	}
}

// TestOptionalArguments: a variable that is not set, and not quoted, leaves no argument at all. So a command may do
// without an argument only if it then changes nothing, or only one thing. A new one has to be added here.
func TestOptionalArguments(t *testing.T) {
	without := map[string]string{
		"backup delete-gone volume":  "it needs --all then",
		"backup list volume":         "it only looks",
		"backup restore volume":      "it needs --all then",
		"backup restore backup":      "it needs --all then",
		"cluster name name":          "it only looks",
		"cluster upgrade check node": "it only looks",
		"files list path":            "it only looks",
		"home-address add node":      "it needs --proposed then",
		"home-address add address":   "it needs --proposed then",
		"join token":                 "it asks for the token, or reads it from a file",
		"leader transfer to":         "one node gets the leadership",
		"hand-over to":               "one node gets the leadership",
		"leader affinity set":        "it only looks",
		"schedule preview name":      "it only looks",
		"snapshot list volume":       "it only looks",
		"snapshot diff with":         "it only looks",
		"pool replace new":           "the pools that the cluster has get the replicas of the one that is named",
		"support file":               "it writes one new file",
		"tune reset name":            "it needs --all then",
		"volume force volume":        "it needs --all then",
		"tune profile name":          "it only looks",
	}
	model, err := Model()
	if err != nil {
		t.Fatal(err)
	}
	for _, command := range model.Leaves(false) {
		for _, a := range command.Positional {
			if name := command.Path() + " " + a.Name; !a.Required && without[name] == "" {
				t.Errorf("what does %s do without this argument?", name)
			}
		}
	}
}
