package controller

import (
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// leaderOfThinVolume leads the nodes a, b and c. The volume v lacks its third replica, and b is being drained.
func leaderOfThinVolume(t *testing.T) (*Core, *catalog.Volume) {
	w := newWorld()
	w.addNode("a", false, "a.1", "a.2")
	w.addNode("b", false, "b.1")
	w.addNode("c", false, "c.1")
	w.addVolume("v", "a.1", "b.1")
	find(w.view, volumeID("v")).Wanted = 3
	w.drain("b", true)

	s := &script{t: t, w: w, live: make(map[ids.Node]uint64)}
	for _, line := range []string{"core a", "lead", "commit", "open a b c"} {
		words := strings.Fields(line)
		s.do(words[0], words[1:])
	}

	return s.c, find(w.view, volumeID("v"))
}

func spareSpace(free, reserved int64) []Space {
	return []Space{
		{Node: nodeID("a"), Pool: poolID("a.2"), Free: free, Reserved: reserved},
		{Node: nodeID("c"), Pool: poolID("c.1"), Free: free, Reserved: reserved},
	}
}

func TestEachRebuildNeedsAllocatedSizeAndReserve(t *testing.T) {
	const allocated, reserved = 4096, 1000
	rebuilds := map[string]func(*Core, *catalog.Volume) bool{
		"a missing replica": func(c *Core, v *catalog.Volume) bool {
			c.autoMoves.missing[v.ID] = c.now - missingPause
			return c.addMissing(c.current.vols[v.ID], v)
		},
		"a move to another node": func(c *Core, v *catalog.Volume) bool {
			return c.beginReplicaMove(c.current.vols[v.ID], v)
		},
		"another pool of the same node": func(c *Core, v *catalog.Volume) bool {
			has, _ := c.hasSpaceOnSameNode(v, place("a.1"))
			return has
		},
	}

	for name, begins := range rebuilds {
		for free, want := range map[int64]bool{allocated + reserved: true, allocated + reserved - 1: false} {
			c, v := leaderOfThinVolume(t)
			c.spaceReported(SpaceReported{Space: spareSpace(free, reserved), Sizes: CopySizes{v.ID: {Full: allocated}}})

			if got := begins(c, v); got != want {
				t.Errorf("%s with %d bytes free: begins is %v, want %v", name, free, got, want)
			}
		}
	}
}

func TestRunningRebuildReservesItsAllocatedSize(t *testing.T) {
	c, v := leaderOfThinVolume(t)
	c.spaceReported(SpaceReported{Space: spareSpace(5000, 0), Sizes: CopySizes{v.ID: {Full: 4000}}})
	c.beginReplicaMove(c.current.vols[v.ID], v)

	for _, when := range []string{"at once", "after a recount"} {
		if got := c.spaceLeft()[1].Free; got != 1000 {
			t.Errorf("%s, %d bytes are left for other rebuilds, want 1000", when, got)
		}
		c.recountIncoming()
	}
}

func TestNewVolumeIsMeasuredBeforeItIsPlaced(t *testing.T) {
	c, v := leaderOfThinVolume(t)
	c.spaceReported(SpaceReported{Space: spareSpace(5000, 0), Sizes: CopySizes{}})

	if _, known := c.placeToMove(v, ids.Node{}); known || !c.autoMoves.space.inFlight {
		t.Error("the leader decided by an answer that lacks the volume, want it to ask again")
	}
}
