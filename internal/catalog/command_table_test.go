package catalog

import (
	"flag"
	"fmt"
	"maps"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

var updateCommands = flag.Bool("update-commands", false, "rewrite testdata/commands.txt")

// Logs that earlier releases wrote must stay readable, so lines of the golden file may only be added.
func TestStoredCommandsKeepTheirNamesAndVersions(t *testing.T) {
	const golden = "testdata/commands.txt"

	var got strings.Builder
	for _, kind := range slices.Sorted(maps.Keys(commandTypes())) {
		command := commandTypes()[kind]
		body, err := command.read([]byte("null"))
		if err != nil {
			t.Fatalf("an empty %s cannot be read: %v", kind, err)
		}

		fmt.Fprintf(&got, "%s %d %s\n", kind, command.since, reflect.TypeOf(body).Name())
	}

	if *updateCommands {
		if err := os.WriteFile(golden, []byte(got.String()), 0o644); err != nil {
			t.Fatalf("cannot write %s: %v", golden, err)
		}
	}

	want, err := os.ReadFile(golden)
	if err != nil {
		t.Fatalf("cannot read %s: %v", golden, err)
	}

	if diff := cmp.Diff(string(want), got.String()); diff != "" {
		t.Errorf("the commands differ from %s; record a new one with -update-commands (-want +got):\n%s", golden, diff)
	}
}

func TestNoTwoCommandsHaveOneName(t *testing.T) {
	for _, rows := range commandTable {
		for _, row := range rows {
			if other := commandTypes()[row.kind]; other.body != row.body {
				t.Errorf("%v and %v are both stored as %q, want a name for each", row.body, other.body, row.kind)
			}
		}
	}
}
