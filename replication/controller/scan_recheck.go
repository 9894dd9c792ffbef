package controller

import (
	"slices"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// This file says which scans are due after a change of the catalog (DESIGN.md, "Scans").

// recheckAll makes Core look at all volumes again: their members, resyncs, places and snapshots.
func (c *Core) recheckAll() {
	if cur := c.current; cur != nil {
		cur.judge.dueNow()
		cur.resync.dueNow()
		cur.places.dueNow()
		cur.clones.dueNow()
		cur.poolMoves.dueNow()
		cur.reachDue = true
		c.snapshots.missing.dueNow()
	}
}

// recheckVolumes is recheckAll after a change that concerns only the replicas or snapshots of some volumes. Core looks
// at these at once, and at all others soon.
func (c *Core) recheckVolumes(changed ...ids.Volume) {
	cur := c.current
	if c.scanDelay() == 0 {
		c.recheckAll()
		return
	}
	for _, p := range []*scanSchedule{&cur.judge, &cur.resync, &cur.places, &cur.clones, &c.snapshots.missing} {
		p.dueSoon(c.common)
	}
	cur.poolMoves.dueNow() // it visits only the volumes that move
	cur.reachDue = cur.reachDue || c.yield.lacksMembers
	for _, id := range changed {
		cur.resync.dueFor(c.common, id)
		cur.places.dueFor(c.common, id)
		c.snapshots.missing.dueFor(c.common, id)
		tv := c.byID[id]
		if tv == nil {
			continue
		}
		cur.reachDue = cur.reachDue || !slices.ContainsFunc(tv.InSync, func(p catalog.Place) bool {
			return c.isReached(p.Node)
		})
		// Hosts wait for a volume without a mirror, and only a full scan can judge it.
		switch {
		case cur.vols[id].stage == open:
		case cur.expels > 1: // the removals of many members share one scan
			cur.judge.dueBy(c.now + reopenBatchWait)
		default:
			cur.judge.dueNow()
		}
	}
}

// recheckAfter makes the scans due that follow when the proposal of b has ended.
func (c *Core) recheckAfter(b catalog.Body) {
	switch b := b.(type) {
	case catalog.RemoveMember:
		c.recheckVolumes(b.Volume)
	case catalog.RemoveIdleMember:
		c.recheckVolumes(b.Removal.Volume)
	case catalog.BeginCopy:
		c.recheckVolumes(b.Volume)
	case catalog.AddReplica:
		c.recheckVolumes(b.Volume)
	case catalog.RetireReplica:
		c.recheckVolumes(b.Volume)
	case catalog.DropReplica:
		c.recheckVolumes(b.Volume)
	case catalog.ForgetReplica:
		c.recheckVolumes(b.Volume)
	case catalog.SetCompleteSnapshots:
		c.recheckVolumes(b.Volume)
	case catalog.DropSnapshot:
		c.recheckVolumes(b.Volume)
	default:
		c.recheckAll()
	}
}

// adoptReplicaChanges takes the place of adoptView if the view differs from the former one only in the replicas and
// snapshots of some volumes. It returns false, and does nothing, if the view differs in more.
func (c *Core) adoptReplicaChanges(was *catalog.View) bool {
	if c.scanDelay() == 0 {
		return false
	}
	changed, isComplete := c.view.ReplicaChanges(was)
	if !isComplete || slices.ContainsFunc(changed, func(id ids.Volume) bool {
		return c.current.vols[id].hasMemberOnNewNode(c.byID[id])
	}) {
		return false
	}
	for _, id := range changed {
		c.current.vols[id].addPlaces(c.byID[id].Replicas)
		c.snapshots.volumeChanged(was, id)
	}
	c.recheckVolumes(changed...)
	return true
}
