package daemons

import (
	"slices"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// revertAfterShutdown writes 1 to the first block of a new volume, and later 2. After an orderly shutdown the pool of
// node1 goes back to between these writes, and only that node and the witness start.
func revertAfterShutdown(t *testing.T, durability string, prepare func(*testsite.Site)) *testsite.Site {
	c := testsite.New(t, testsite.Options{Nodes: 3, Witness: true})
	export(c, api.NewVolume{Size: 128 << 20, Replicas: 2, Durability: durability}).Close()
	waitNodeListStored(c)
	leadAt(c, 0)
	prepare(c)

	d := login(c, "v")
	writeBlock(t, d, 0, 1)
	c.Must(d.Flush(t.Context()))
	revert := copyPool(t, c, 0)
	writeBlock(t, d, 0, 2)
	writeBlock(t, d, 64<<20, 2) // A write to another region always gets a new sequence number.
	d.Close()

	c.Run("cluster shutdown --yes")
	c.AwaitTrue("the nodes to stop", func() bool {
		return !c.Nodes[0].Running() && !c.Nodes[1].Running() && !c.Nodes[2].Running()
	})
	revert()

	startNodes(c, 0, 2)
	if !awaitVerdictOnNode1(c) {
		t.Fatal("expected the volume to wait for node2, but it is served from the reverted disk")
	}

	return c
}

// awaitVerdictOnNode1 waits until the volume is served, or has lost its replica on node1 as stale while node2 is off.
func awaitVerdictOnNode1(c *testsite.Site) (isStale bool) {
	c.T.Helper()

	expect(c, "the volume to be served, or to wait for node2", func(s api.Status) bool {
		if s.Leader == "" {
			return false
		}

		isStale = slices.ContainsFunc(s.Volumes[0].Replicas, func(r api.Replica) bool {
			return r.Node == "node1" && r.State != api.ReplicaInSync
		})

		return s.Volumes[0].Served || isStale
	})

	return isStale
}

func TestRevertedDiskWaitsForTheOtherNode(t *testing.T) {
	t.Parallel()

	for name, x := range map[string]struct {
		durability string
		prepare    func(*testsite.Site)
	}{
		"served by the leader":   {"disk", func(*testsite.Site) {}},
		"served by another node": {"memory", serveAtNode2},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := revertAfterShutdown(t, x.durability, x.prepare)

			startNodes(c, 1)
			settled(c)
			c.Succeeds(c.Client().SetServer(t.Context(), "v", "leader"))
			checkEverywhere(t, c, map[int64]byte{0: 2, 64 << 20: 2})
		})
	}
}

func serveAtNode2(c *testsite.Site) {
	c.Succeeds(c.Client().SetServer(c.Ctx, "v", "node2"))
	expect(c, "node2 to serve the volume", func(s api.Status) bool { return s.Volumes[0].ServedBy == "node2" })
}

func TestRevertedDiskIsServedAfterAForce(t *testing.T) {
	t.Parallel()
	c := revertAfterShutdown(t, "disk", func(*testsite.Site) {})

	if out := c.Insist("volume force v --replica node1 --yes"); !strings.Contains(out, "put back to an earlier state") {
		t.Errorf("expected the force to say that the disk was put back, got:\n%s", out)
	}

	d := login(c, "v")
	check(t, d, 0, 4096, 1)
	d.Close()

	startNodes(c, 1)
	checkClone(t, c, awaitRescued(c, "node2"), map[int64]byte{0: 2, 64 << 20: 2})
}
