package cli

import (
	"testing"

	"github.com/alecthomas/kong"
)

// TestOnlyCommandOf: each command is built alone, with all its subcommands and the flags of every command. All other
// command lines get the whole tree.
func TestOnlyCommandOf(t *testing.T) {
	whole := kong.Must(&grammar{}).Model
	for _, want := range whole.Children {
		part := kong.Must(&grammar{}, onlyCommandOf([]string{want.Name, "x"})).Model
		if len(part.Children) != 1 || part.Children[0].Name != want.Name || len(part.Flags) != len(whole.Flags) ||
			len(part.Children[0].Leaves(false)) != len(want.Leaves(false)) {
			t.Errorf("%s is not built alone and completely", want.Name)
		}
	}
	for _, args := range [][]string{nil, {"--json", "status"}, {"2fa"}, {"Status"}, {"secondfactor"}, {"globals"}} {
		if n := len(kong.Must(&grammar{}, onlyCommandOf(args)).Model.Children); n != len(whole.Children) {
			t.Errorf("%q gets %d of %d commands", args, n, len(whole.Children))
		}
	}
}
