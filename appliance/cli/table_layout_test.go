package cli

import (
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/pmsapp/pmsapp/appliance/api"
)

func nodes() string {
	var b strings.Builder
	b.WriteString("Cluster x: node1 leads.\n\n")
	nodeTable(&b, []api.Node{{Name: "node1", Role: "storage", State: "alive", Voter: true, Leader: true,
		Address: "192.168.100.111:7460",
		Portal:  "192.168.100.111:3260", API: "192.168.100.111:7443", Version: "v1.2.3"}})
	b.WriteString("\n")
	volumeTable(&b,
		[]api.Volume{
			{Name: "vm1", Size: 1 << 30, State: "waiting", Reason: "the replica on node2 in pool /srv/pool1 is out " +
				"of reach, and it alone has the last writes"}})
	return b.String()
}

// TestTablesFit: on a terminal of 80 columns no line is longer, and the output names the columns that were left out.
func TestTablesFit(t *testing.T) {
	var out strings.Builder
	if err := layOut(&out, nodes(), 80); err != nil {
		t.Fatal(err)
	}
	for l := range strings.SplitSeq(out.String(), "\n") {
		if utf8.RuneCountInString(l) > 80 {
			t.Errorf("%d columns: %s", len(l), l)
		}
	}
	for _, want := range []string{"node1  storage  alive", "(too narrow for INTER-NODE, API; --json has all)",
		"VOLUME  SIZE", "last writes"} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("%q is not in\n%s", want, out.String())
		}
	}
}

// TestFilesGetAll: a file or a program gets all columns of a table, and one line for each row.
func TestFilesGetAll(t *testing.T) {
	var out strings.Builder
	if err := layOut(&out, nodes(), 0); err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(out.String(), "192.168.100.111:7460  192.168.100.111:3260  192.168.100.111:7443  v1.2.3\n") ||
		strings.Count(out.String(), "\n") != 7 {
		t.Error(out.String())
	}
}
