package admin

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/systemtest/rig/program"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// TestDrain moves everything off a pool and off the leader's node. Then a node fails for good, and its replicas are
// made again on other nodes.
func TestDrain(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("starts daemons")
	}
	bin := program.Build(t)
	c := testsite.New(t, testsite.Options{Binary: bin, Nodes: 4, Change: func(_ int, cfg *config.Config) {
		cfg.Timeouts.ReplaceAfter = 3 * time.Second
	}})
	file := c.Nodes[3].File
	ok := func(args ...string) {
		t.Helper()
		if out, err := pmsapp(t, bin, file, append(args, "--token-file", c.TokenFile())...); err != nil {
			t.Fatalf("pmsapp %s: %s", strings.Join(args, " "), out)
		}
	}
	create(c, "v", "--size", "8M", "--nodes", "node1,node2")
	create(c, "w", "--size", "8M", "--nodes", "node1,node3")
	ok("lun", "export", "v", "--everybody", "--yes")
	want := content(8 << 20)
	d := login(c, "v")
	if err := d.WriteAt(t.Context(), want, 0); err != nil {
		t.Fatal(err)
	}
	d.Close()

	ok("pool", "evacuate", "node2", c.Nodes[1].Config.Pools[0])
	c.AwaitStatus("node2's pool to be empty", func(s api.Status) bool {
		return synced(s) && !slices.ContainsFunc(s.Volumes, func(v api.Volume) bool { return holds(v, "node2") })
	})
	ok("pool", "evacuate", "node2", c.Nodes[1].Config.Pools[0], "--cancel")

	ok("node", "drain", "node1")
	s := c.AwaitStatus("node1 to be empty, and not to lead", func(s api.Status) bool {
		return synced(s) && s.Leader != "node1" && !slices.ContainsFunc(s.Volumes, func(v api.Volume) bool {
			return holds(v, "node1")
		})
	})
	if !slices.ContainsFunc(s.Warnings, func(w string) bool {
		return strings.Contains(w, "node1 is being drained: 0 replicas")
	}) {
		t.Errorf("no warning: %q", s.Warnings)
	}
	compare(c, "v", want)
	waitPoolEmpty(c, 0)

	// A node that does not lead and has a replica of v fails for good. Its replicas must be made again, but not on the
	// drained node.
	victim := 0
	for i, n := range c.Nodes {
		if n.Name != s.Leader && slices.ContainsFunc(s.Volumes, func(v api.Volume) bool {
			return v.Name == "v" && holds(v, n.Name)
		}) {
			victim = i
		}
	}
	name := c.Nodes[victim].Name
	c.Must(c.Kill(victim))
	c.AwaitStatus("its replicas to be rebuilt", func(s api.Status) bool {
		return synced(s) && !slices.ContainsFunc(s.Volumes, func(v api.Volume) bool {
			return holds(v, name) || holds(v, "node1")
		})
	})
	compare(c, "v", want)
	c.Must(c.Start(victim))
	c.AwaitStatus("what it has left to be deleted", func(s api.Status) bool {
		return synced(s) && !slices.ContainsFunc(s.Volumes, func(v api.Volume) bool { return len(v.Gone) > 0 })
	})
	waitPoolEmpty(c, victim)
	ok("node", "drain", "node1", "--cancel")
	c.AwaitStatus("no warning", func(s api.Status) bool { return synced(s) && len(program.Alerts(s)) == 0 })
}

func holds(v api.Volume, node string) bool {
	return slices.ContainsFunc(v.Replicas, func(r api.Replica) bool { return r.Node == node })
}

// waitPoolEmpty waits until a node's pool has no replica left. A replica's files are deleted some time after the
// catalog has forgotten the replica.
func waitPoolEmpty(c *testsite.Site, i int) {
	c.T.Helper()
	var left []string
	if err := local.Wait(c.Ctx, c.Nodes[i].Name+" to have nothing left", local.Timeout,
		func(context.Context) (bool, error) {
			left = files(c, i)
			return len(left) == 0, nil
		}); err != nil {
		c.T.Errorf("%v: %v", err, left)
	}
}
