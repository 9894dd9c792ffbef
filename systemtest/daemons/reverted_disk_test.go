package daemons

import (
	"errors"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/replication/initiator"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// TestBusyRegionReverted: a host writes one block again and again. The pool of one node loses the last writes while all
// nodes are off. Whichever node that is and whichever leads, the host reads the last write (invariant 14).
func TestBusyRegionReverted(t *testing.T) {
	t.Parallel()
	c := testsite.New(t, testsite.Options{Nodes: 3})
	export(c, api.NewVolume{Size: 16 << 20, Replicas: 2, Nodes: []string{"node1", "node2"}}).Close()
	waitNodeListStored(c)
	for round, writes := range []byte{6, 20} {
		leadAt(c, 0)
		d := login(c, "v")
		first := byte(round * 100)
		writeBlock(t, d, 8<<20, first)
		revert := copyPool(t, c, 0)
		for i := range writes {
			writeBlock(t, d, 8<<20, first+i+1)
		}
		d.Close()
		killNodes(c, 0, 1, 2)
		revert()
		// No node leads before both replicas are there. So the first leader finds both, and they have to be compared.
		startNodes(c, 0, 1)
		expect(c, "the volume to be served", func(s api.Status) bool {
			return s.Leader != "" && s.Volumes[0].Served
		})
		startNodes(c, 2)
		checkEverywhere(t, c, map[int64]byte{8 << 20: first + writes})
	}
	if events := staleEvents(c); len(events) > 0 {
		t.Errorf("nothing was lost, and people are told: %+v", events)
	}
}

// TestReplicaAhead: the pool of node1 is reverted to an earlier state while all nodes are off, and the volume goes on
// with it alone. When the replica with all writes is back, a snapshot keeps them, an event reports it, and the replicas
// become equal.
func TestReplicaAhead(t *testing.T) {
	t.Parallel()
	// The member that goes on alone uses fewer write-intent sequence numbers than it has lost, or more.
	for name, later := range map[string]int64{"fewer marks": 0, "more marks": 12} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := testsite.New(t, testsite.Options{Nodes: 3, Witness: true})
			export(c, api.NewVolume{Size: 128 << 20, Replicas: 2}).Close()
			waitNodeListStored(c)
			lost := map[int64]byte{100 << 20: 2, 104 << 20: 3, 108 << 20: 4, 112 << 20: 5}
			loseUnmarkedWrites(t, c, lost)

			d := login(c, "v")
			check(t, d, 100<<20, 4096, 1) // nobody can know better yet
			now := map[int64]byte{100 << 20: 1, 104 << 20: 0, 108 << 20: 0, 112 << 20: 0}
			for i := range later {
				writeBlock(t, d, i<<22, 9)
				now[i<<22] = 9
			}
			d.Close()
			killNodes(c, 0) // the next leader knows only what is on the disks
			startNodes(c, 0)
			expect(c, "the volume to be served", func(s api.Status) bool {
				return s.Leader != "" && s.Volumes[0].Served
			})
			startNodes(c, 1)
			checkEverywhere(t, c, now)
			lost[0] = 0
			snapshot := awaitRescued(c, "node2")
			checkClone(t, c, snapshot, lost)
			if _, err := c.Client().RestoreSnapshot(t.Context(), "v", snapshot, api.RollbackRequest{}); err != nil {
				t.Fatal(err)
			}
			checkEverywhere(t, c, lost)
		})
	}
}

// loseUnmarkedWrites makes node1 serve the volume alone, with 1 in the block at 100 MiB and without the writes in lost.
// It begins again if the leader has happened to record its progress mark between these writes and the power cut.
func loseUnmarkedWrites(t *testing.T, c *testsite.Site, lost map[int64]byte) {
	t.Helper()

	for range 10 {
		leadAt(c, 0)
		d := login(c, "v")
		writeBlock(t, d, 100<<20, 1)
		revert := copyPool(t, c, 0)
		for off, b := range lost {
			writeBlock(t, d, off, b)
		}
		d.Close()
		killNodes(c, 0, 1, 2)
		revert()

		startNodes(c, 0, 2)
		if !awaitVerdictOnNode1(c) {
			return
		}

		startNodes(c, 1)
		d = login(c, "v")
		for off := range lost {
			writeBlock(t, d, off, 0)
		}
		d.Close()
	}

	t.Fatal("expected a power cut before the next progress mark, but ten attempts came too late")
}

// awaitRescued checks that one critical event names the node and the only snapshot, and returns its name.
func awaitRescued(c *testsite.Site, node string) string {
	c.T.Helper()
	var list []api.Snapshot
	expect(c, "both nodes to have the snapshot", func(api.Status) bool {
		list, _ = c.Client().Snapshots(c.Ctx, "v", api.Page{})
		return len(list) == 1 && len(list[0].Places) == 2
	})
	expect(c, "status to name the snapshot", func(s api.Status) bool {
		return strings.Contains(strings.Join(s.Warnings, " "), list[0].Name)
	})
	events := staleEvents(c)
	if len(events) != 1 || events[0].Level != "critical" || events[0].Node != node ||
		!strings.Contains(events[0].Text, list[0].Name) || list[0].Left != -1 || list[0].By != "person" {
		c.T.Fatalf("the snapshot is %+v, and the events are %+v", list[0], events)
	}
	return list[0].Name
}

// checkClone makes a clone of a snapshot, reads blocks from it, and deletes it.
func checkClone(t *testing.T, c *testsite.Site, snapshot string, blocks map[int64]byte) {
	t.Helper()
	ctx, client := t.Context(), c.Client()
	if _, err := client.CreateClone(ctx, api.NewClone{Source: "v", Snapshot: snapshot, Name: "clone"}); err != nil {
		t.Fatal(err)
	}
	if _, err := client.Export(ctx, api.NewLUN{Volume: "clone", Everybody: true}); err != nil {
		t.Fatal(err)
	}
	d := login(c, "clone")
	for off, b := range blocks {
		check(t, d, off, 4096, b)
	}
	d.Close()
	if err := errors.Join(client.Unexport(ctx, "clone"), client.DeleteVolume(ctx, "clone", true)); err != nil {
		t.Fatal(err)
	}
}

// staleEvents returns the events that say that a volume has lost writes.
func staleEvents(c *testsite.Site) []api.Event {
	c.T.Helper()
	events, err := c.Client().Events(c.Ctx, 0, 1000)
	if err != nil {
		c.T.Fatal(err)
	}
	return slices.DeleteFunc(events, func(e api.Event) bool { return e.Kind != "volume-stale" })
}

// checkEverywhere reads blocks from the replica of node1 and that of node2, by making each node the leader.
func checkEverywhere(t *testing.T, c *testsite.Site, blocks map[int64]byte) {
	t.Helper()
	for i := range 2 {
		leadAt(c, i)
		d := login(c, "v")
		for off, b := range blocks {
			check(t, d, off, 4096, b)
		}
		d.Close()
	}
}

// leadAt waits until node i leads, and all replicas are in sync.
func leadAt(c *testsite.Site, i int) {
	c.T.Helper()
	name := c.Nodes[i].Name
	var err error
	for range 10 {
		if settled(c).Leader == name {
			return
		}
		err = c.Client().Transfer(c.Ctx, name)
	}
	c.T.Fatalf("%s does not lead: %v", name, err)
}

// copyPool copies the pool of node i, as a hypervisor's snapshot of its disk does. No write may be under way. The
// function that it returns reverts the pool to that copy.
func copyPool(t *testing.T, c *testsite.Site, i int) (revert func()) {
	t.Helper()
	return copyDir(t, c.Nodes[i].Config.Pools[0])
}

// copyDir is copyPool for the pool at a path.
func copyDir(t *testing.T, pool string) (revert func()) {
	t.Helper()
	if out, err := exec.Command("cp", "-a", "--sparse=always", pool, pool+".copy").CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	return func() {
		if err := errors.Join(os.RemoveAll(pool), os.Rename(pool+".copy", pool)); err != nil {
			t.Fatal(err)
		}
	}
}

func writeBlock(t *testing.T, d *initiator.Disk, off int64, b byte) {
	t.Helper()
	if err := d.WriteAt(t.Context(), pattern(4096, b), off); err != nil {
		t.Fatal(err)
	}
}

// killNodes kills nodes at the same moment, so that none of them notices that another one is gone.
func killNodes(c *testsite.Site, nodes ...int) {
	c.T.Helper()
	for _, end := range []func(int) error{c.Pause, c.Kill} {
		for _, i := range nodes {
			if err := end(i); err != nil {
				c.T.Fatal(err)
			}
		}
	}
}

func startNodes(c *testsite.Site, nodes ...int) {
	c.T.Helper()
	for _, i := range nodes {
		c.Must(c.Start(i))
	}
}
