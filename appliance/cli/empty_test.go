package cli

import (
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/alecthomas/kong"
	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
)

// TestEveryEmptyValue gives each flag and each argument of each command a value that a variable leaves if it is not
// set. All are refused before the command runs, except for those of TestEmptyDefaults.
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
			if slices.Contains(emptyDefaults, strings.Replace(strings.Join(args, " "), "=", " ", 1)+"''") {
				args[len(args)-1] += " "
			}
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

// emptyDefaults has the calls in which release 0.1.0 took an empty value for the default, and where that does no harm.
var emptyDefaults = []string{
	"volume create --nodes ''", "share create --nodes ''", "volume replica add --node ''",
	"volume replica add --pool ''", "volume replica move --to ''", "volume replica move --pool ''",
	"volume restore --as ''", "volume resync --node ''", "leader transfer ''", "hand-over ''",
}

// TestEmptyDefaults: these calls mean the same with the empty value as without it.
func TestEmptyDefaults(t *testing.T) {
	needs := map[string][]string{"create": {"v", "--size=1G"}, "add": {"v"}, "move": {"v", "--from=a"},
		"restore": {"v"}, "resync": {"v"}}
	read := func(args ...[]string) (g grammar) {
		p, err := kong.New(&g, kong.Name("pmsapp"))
		if err == nil {
			_, err = parse(p, slices.Concat(args...))
		}
		if err != nil {
			t.Errorf("%q: %v", args, err)
		}
		return g
	}
	for _, call := range emptyDefaults {
		command, flag, _ := strings.Cut(strings.TrimSuffix(call, " ''"), " --")
		words, empty := strings.Fields(command), [][]string{{""}}
		words = append(words, needs[words[len(words)-1]]...)
		if flag != "" {
			empty = [][]string{{"--" + flag, ""}, {"--" + flag + "="}}
		}
		want := read(words)
		for _, value := range empty {
			if diff := cmp.Diff(want, read(words, value), cmpopts.EquateEmpty(),
				cmp.Exporter(func(reflect.Type) bool { return true })); diff != "" {
				t.Errorf("%s: %s", call, diff)
			}
		}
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
