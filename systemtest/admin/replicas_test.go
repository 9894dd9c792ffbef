package admin

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/systemtest/rig/program"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// hasReplicasOn tells whether a volume has replicas on exactly these nodes, all in sync, and no deleted replica is left
// elsewhere.
func hasReplicasOn(s api.Status, volume string, nodes ...string) bool {
	for _, v := range s.Volumes {
		if v.Name != volume {
			continue
		}
		var have []string
		for _, r := range v.Replicas {
			if r.State != "in sync" || r.Leaves != "" {
				return false
			}
			have = append(have, r.Node)
		}
		slices.Sort(have)
		return v.Served && slices.Equal(have, nodes) && len(v.Gone) == 0
	}
	return false
}

// files returns the directories of the replicas in a node's first pool.
func files(c *testsite.Site, i int) []string {
	c.T.Helper()
	all, err := filepath.Glob(filepath.Join(c.Nodes[i].Config.Pools[0], "replicas", "*"))
	if err != nil {
		c.T.Fatal(err)
	}
	return all
}

// TestReplicas moves, adds and removes replicas under load.
func TestReplicas(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("starts daemons")
	}
	bin := program.Build(t)
	c := testsite.New(t, testsite.Options{Binary: bin, Nodes: 3})
	ok := func(args ...string) string {
		t.Helper()
		out, err := pmsapp(t, bin, c.Nodes[0].File, args...)
		if err != nil {
			t.Fatalf("pmsapp %s: %s", strings.Join(args, " "), out)
		}
		return out
	}
	create(c, "v", "--size", "32M", "--nodes", "node1,node2")
	ok("lun", "export", "v", "--everybody", "--yes")
	want := content(32 << 20)
	d := login(c, "v")
	if err := d.WriteAt(t.Context(), want, 0); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	var load sync.WaitGroup
	var failed error
	load.Go(func() { // it writes the same data again and again
		for off := int64(0); ctx.Err() == nil; off = (off + 1<<20) % (32 << 20) {
			if err := d.WriteAt(ctx, want[off:off+64<<10], off); err != nil && ctx.Err() == nil {
				failed = err
				return
			}
			<-time.After(writePause)
		}
	})
	refused(t, bin, c.Nodes[0].File, []string{"volume", "replica", "add", "w"}, "no volume")
	refused(t, bin, c.Nodes[0].File, []string{"volume", "replica", "move", "v", "--from", "node3"},
		"node3 has no replica of v")
	refused(t, bin, c.Nodes[0].File, []string{"volume", "replica", "move", "v", "--from", "node1", "--to", "node2"},
		"node2 has a replica of v")
	refused(t, bin, c.Nodes[0].File, []string{"volume", "replica", "remove", "v", "--node", "node3"}, "no such")

	ok("volume", "replica", "move", "v", "--from", "node2", "--to", "node3")
	c.AwaitStatus("the replica to move", func(s api.Status) bool { return hasReplicasOn(s, "v", "node1", "node3") })
	waitPoolEmpty(c, 1)
	ok("volume", "replica", "add", "v")
	c.AwaitStatus("the third replica", func(s api.Status) bool {
		return hasReplicasOn(s, "v", "node1", "node2", "node3")
	})
	refused(t, bin, c.Nodes[0].File, []string{"volume", "replica", "add", "v"}, "replicas: 4 is not 1 to 3")
	ok("volume", "replica", "remove", "v", "--node", "node1")
	c.AwaitStatus("the replica to leave", func(s api.Status) bool { return hasReplicasOn(s, "v", "node2", "node3") })

	// A replica is removed and requested again at once. It is made again, on the same node or on any node.
	ok("volume", "replica", "remove", "v", "--node", "node3")
	ok("volume", "replica", "add", "v", "--node", "node3")
	c.AwaitStatus("the replica to be back", func(s api.Status) bool { return hasReplicasOn(s, "v", "node2", "node3") })
	ok("volume", "replica", "add", "v")
	ok("volume", "replica", "remove", "v", "--node", "node1")
	ok("volume", "replica", "add", "v")
	c.AwaitStatus("the third replica to be back", func(s api.Status) bool {
		return hasReplicasOn(s, "v", "node1", "node2",
			"node3")
	})
	ok("volume", "replica", "remove", "v", "--node", "node1")
	c.AwaitStatus("the replica to leave again", func(s api.Status) bool {
		return hasReplicasOn(s, "v", "node2", "node3")
	})

	// A replica is removed while its node is offline. It is deleted when the node comes back.
	c.Must(c.Kill(2))
	c.AwaitStatus("node3's replica to leave the set", func(s api.Status) bool {
		return s.Leader != "" && len(s.Volumes) > 0 && s.Volumes[0].Served &&
			slices.ContainsFunc(s.Volumes[0].Replicas, func(r api.Replica) bool {
				return r.Node == "node3" && r.State != "in sync"
			})
	})
	ok("volume", "replica", "remove", "v", "--node", "node3")
	refused(t, bin, c.Nodes[0].File, []string{"volume", "replica", "remove", "v", "--node", "node2"}, "last in-sync")
	c.AwaitStatus("node3's place to be listed", func(s api.Status) bool {
		return len(s.Volumes) == 1 && len(s.Volumes[0].Gone) == 1 && s.Volumes[0].Gone[0].Node == "node3"
	})
	if len(files(c, 2)) != 1 {
		t.Error("node3 has no replica")
	}
	c.Must(c.Start(2))
	c.AwaitStatus("node3's replica to be deleted", func(s api.Status) bool { return hasReplicasOn(s, "v", "node2") })
	waitPoolEmpty(c, 2)
	ok("volume", "replica", "add", "v", "--node", "node1", "--pool", c.Nodes[0].Config.Pools[0])
	c.AwaitStatus("the second replica", func(s api.Status) bool { return hasReplicasOn(s, "v", "node1", "node2") })

	// The disk of a replica is lost, and the replica is made again in another pool of the same node. Then the old disk
	// comes back all the same.
	pool := c.Nodes[1].Config.Pools[0]
	c.Must(c.Kill(1))
	if err := os.Rename(pool, pool+".away"); err != nil {
		t.Fatal(err)
	}
	c.Must(c.Start(1))
	c.AwaitStatus("node2 to be back without its pool", func(s api.Status) bool {
		return slices.ContainsFunc(s.Warnings, func(w string) bool { return strings.Contains(w, "of node node2: ") })
	})
	ok("volume", "replica", "remove", "v", "--node", "node2")
	if err := os.Mkdir(pool+".new", 0o700); err != nil {
		t.Fatal(err)
	}
	ok("pool", "add", pool+".new", "--node", "node2")
	c.AwaitStatus("its place to be listed", func(s api.Status) bool {
		return len(s.Volumes) == 1 && s.Volumes[0].Served && len(s.Volumes[0].Gone) == 1
	})
	ok("volume", "replica", "add", "v", "--node", "node2")
	c.AwaitStatus("the replica in the new pool", func(s api.Status) bool {
		return synced(s) && len(s.Volumes[0].Replicas) == 2
	})
	if err := os.Rename(pool+".away", pool); err != nil {
		t.Fatal(err)
	}
	c.AwaitStatus("the old disk to be cleaned", func(s api.Status) bool {
		return hasReplicasOn(s, "v", "node1", "node2") && len(program.Alerts(s)) == 0
	})
	waitPoolEmpty(c, 1)
	cancel()
	load.Wait()
	if failed != nil {
		t.Errorf("the load failed: %v", failed)
	}
	d.Close()
	c.Must(c.Kill(0))
	compare(c, "v", want)
}
