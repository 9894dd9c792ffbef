package admin

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/systemtest/rig/program"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// TestRemovePoolAndNode removes a healthy pool, a pool whose disk is lost, and a node. The volumes keep their data and
// get new replicas for the lost ones, unless an admin decides to have fewer.
func TestRemovePoolAndNode(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("starts daemons")
	}
	bin := program.Build(t)
	c := testsite.New(t, testsite.Options{Binary: bin, Nodes: 3, Change: func(_ int, cfg *config.Config) {
		cfg.Timeouts.ReplaceAfter = 2 * time.Second
	}})
	file := c.Nodes[1].File
	ok := func(args ...string) string {
		t.Helper()
		out, err := pmsapp(t, bin, file, append(args, "--token-file", c.TokenFile())...)
		if err != nil {
			t.Fatalf("pmsapp %s: %s", strings.Join(args, " "), out)
		}
		return out
	}
	create(c, "v", "--size", "8M", "--nodes", "node1,node2")
	create(c, "w", "--size", "8M", "--replicas", "3")
	create(c, "alone", "--size", "8M", "--nodes", "node3")
	ok("lun", "export", "v", "--everybody", "--yes")
	want := content(8 << 20)
	d := login(c, "v")
	if err := d.WriteAt(t.Context(), want, 0); err != nil {
		t.Fatal(err)
	}
	d.Close()

	// The replica of v moves to node3. The volume w has a replica on every node already, so it gets a new one in the
	// other pool of node2.
	old, other := c.Nodes[1].Config.Pools[0], t.TempDir()
	ok("pool", "add", other, "--node", "node2")
	if out := ok("pool", "remove", "node2", old); !strings.Contains(out, "a replica of w") ||
		!strings.Contains(out, "take it out of pools in its configuration file") {
		t.Errorf("%s", out)
	}
	if out := ok("pool", "list"); strings.Contains(out, old) || !strings.Contains(out, other) {
		t.Errorf("after %s was removed:\n%s", old, out)
	}
	c.AwaitStatus("all replicas to be there again", func(s api.Status) bool {
		return hasReplicasOn(s, "v", "node1", "node3") && hasReplicasOn(s, "w", "node1", "node2", "node3")
	})
	compare(c, "v", want)

	// The disk of node3's only pool is lost. Later the node gets another one.
	dead := c.Nodes[2].Config.Pools[0]
	if err := errors.Join(c.Kill(2), os.Rename(dead, dead+".lost"), os.Mkdir(dead, 0o700), c.Start(2)); err != nil {
		t.Fatal(err)
	}
	c.AwaitStatus("node3 to be there, without its pool", func(s api.Status) bool {
		return slices.ContainsFunc(s.Nodes, func(n api.Node) bool {
			return n.Name == "node3" && n.State == api.NodeAlive && len(n.Pools) == 1 && n.Pools[0].State != "ok"
		})
	})
	// The pool had the only copy of a volume. The command says what it waits for, and following its advice helps.
	if out := ok("pool", "remove", "node3", dead, "--no-wait"); !strings.Contains(out, "the last copy of alone is") {
		t.Errorf("%s", out)
	}
	ok("volume", "delete", "alone", "--purge", "--yes")
	ok("pool", "remove", "node3", dead)
	c.AwaitStatus("v to have another replica", func(s api.Status) bool {
		return hasReplicasOn(s, "v", "node1", "node2") && hasReplicasOn(s, "w", "node1", "node2")
	})
	device := filepath.Join(t.TempDir(), "device")
	if err := errors.Join(os.WriteFile(device, nil, 0o600), os.Truncate(device, 128<<20)); err != nil {
		t.Fatal(err)
	}
	ok("pool", "add", device, "--node", "node3")
	c.AwaitStatus("w to have its third again", func(s api.Status) bool {
		return hasReplicasOn(s, "w", "node1", "node2",
			"node3")
	})
	compare(c, "v", want)

	// No other node can take the replica of w, so none of these commands may tell a script that the disk is free.
	// They do not accept reduces-protection, which would let that replica go.
	const keepCopies = "--accept=cuts-host"
	pool := c.Nodes[0].Config.Pools[0]
	c.Refuses("is still in use", "pool remove node1", pool, keepCopies)
	ok("pool", "evacuate", "node1", pool, "--cancel")
	c.Refuses("w would have a copy less", "node replace node1 node3 --keep-admin-token", keepCopies)
	c.Refuses("pmsapp node remove node1", "node replace node1 node3 --keep", keepCopies)
	compare(c, "v", want)
	c.Must(c.Kill(0))
	left := ok("node", "remove", "node1", "--keep-admin-token")
	if !strings.Contains(left, "Without node1, 2 copies are left of w") {
		t.Errorf("expected what is left of w, got %s", left)
	}
	c.AwaitStatus("the replicas to be on the others", func(s api.Status) bool {
		return hasReplicasOn(s, "v", "node2", "node3") && hasReplicasOn(s, "w", "node2", "node3")
	})
	if out := ok("volume", "show", "w"); !strings.Contains(out, "1 of 3") {
		t.Errorf("%s", out)
	}
	if out := ok("volume", "replica", "remove", "w", "--missing"); !strings.Contains(out, "w is to have 2 replicas") {
		t.Errorf("%s", out)
	}
	s, err := c.Client().Status(t.Context(), false)
	if err != nil || slices.ContainsFunc(s.Volumes, func(v api.Volume) bool { return v.Wanted != 2 }) {
		t.Errorf("%+v, %v", s.Volumes, err)
	}
	compare(c, "v", want)

	// If somebody wants to erase a disk of a node that does not run, the command says whose disk it is and what is on
	// it.
	c.Must(c.Kill(2))
	out, err := pmsapp(t, bin, c.Nodes[2].File, "pool", "format", device, "--wipe")
	if err != nil || !strings.Contains(out, "is a pool of node3, with copies of v and w.") {
		t.Errorf("%s, %v", out, err)
	}
}
