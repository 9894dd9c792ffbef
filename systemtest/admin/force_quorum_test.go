package admin

import (
	"slices"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/systemtest/rig/program"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// TestForceQuorum: the leader of two nodes dies, and the other forces quorum. The first one comes back and gets what it
// has missed.
func TestForceQuorum(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("starts daemons")
	}
	bin := program.Build(t)
	c := testsite.New(t, testsite.Options{Binary: bin, Nodes: 2})
	ok := func(node int, command, shows string) {
		t.Helper()
		out, err := pmsapp(t, bin, c.Nodes[node].File, strings.Fields(command)...)
		if err != nil || !strings.Contains(out, shows) {
			t.Fatalf("pmsapp %s: %v: %s", command, err, out)
		}
	}
	no := func(node int, command string, words ...string) {
		t.Helper()
		refused(t, bin, c.Nodes[node].File, strings.Fields(command), words...)
	}
	want := content(1 << 20)
	write := func() {
		t.Helper()
		slices.Reverse(want)
		d := login(c, "v")
		defer d.Close()
		c.Must(d.WriteAt(t.Context(), want, 0))
	}
	create(c, "v", "--size", "8M")
	create(c, "single", "--size", "8M", "--replicas", "1", "--nodes", "node1")
	ok(0, "lun export v --everybody --yes", "")
	write()
	no(1, "cluster force-quorum --yes", "node1 is not dead")

	c.Must(c.Kill(0))
	no(1, "cluster force-quorum --yes", "single (it has no replica here)", "--partial")
	no(1, "cluster force-quorum --partial", "Make sure that node1 is switched off", "--yes")
	ok(1, "cluster force-quorum --partial --yes", "These volumes wait for node1: single.")
	compare(c, "v", want)
	write()

	c.Must(c.Start(0))
	ok(1, "cluster wait", "")
	ok(1, "event list", "node node2 has forced quorum without node node1")
	ok(1, "leader transfer node1", "") // the leader reads from its own replica
	compare(c, "v", want)
}
