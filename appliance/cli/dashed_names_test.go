package cli

import (
	"strings"
	"testing"

	"github.com/alecthomas/kong"

	"github.com/pmsapp/pmsapp/internal/humanize"
)

func TestPrintedCommandsTakeADashedNameAsAName(t *testing.T) {
	for _, name := range []string{"--yes", "-rf", "--help", "-h", "--json", "--", "-", "monday"} {
		for _, command := range []string{
			"snapshot delete " + humanize.Arguments("", "vm1", name),
			"snapshot rollback " + humanize.Arguments("--discard-current", "vm1", name),
			"clone create " + humanize.Arguments("", "vm1", name, "copy"),
			"schedule set " + humanize.Arguments("--zone UTC", name),
			"host script vm1 " + humanize.Option("--snapshot", name) + " --for linux",
		} {
			k, err := parse(kong.Must(&grammar{}, kong.NoDefaultHelp()), strings.Fields(command))
			if err != nil {
				t.Errorf("%s: %v", command, err)
				continue
			}

			cmd := k.Selected().Target
			got := cmd.FieldByName("Snapshot")
			if !got.IsValid() {
				got = cmd.FieldByName("Name")
			}

			if got.String() != name {
				t.Errorf("%s: expected the name %s, got %s", command, name, got)
			}
		}
	}
}
