package controller

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/mirror"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// This file decides where new replicas of a clone go, and when. They are placed with the replicas of the parent, the
// volume to which the clone's source snapshot belongs. In a pool that has this snapshot, a new replica needs to copy
// only what was written to the clone.

// sourceWait says that the resync of a clone's replica waits until its pool has the source.
type sourceWait struct {
	text string // for admins; empty: it does not wait
	// The field since is the time at which the transfer of the source snapshot stalled, for example because the parent
	// is not served. It is 0 if the transfer has not stalled.
	since time.Duration

	// The field failing is the time of the first of the replica's consecutive failed resyncs, or 0. A resync that ran
	// out of space or was stopped resets it to 0.
	failing time.Duration
	// isLost says that the replica cannot read its source any more, and is to become a full copy.
	isLost bool
}

// noteFailure is called when a resync of the replica has failed.
func (w *sourceWait) noteFailure(now time.Duration, err error) {
	switch {
	case errors.Is(err, peer.ErrNoSpace) || errors.Is(err, mirror.ErrStopped):
		w.failing = 0
	case w.failing == 0:
		w.failing = max(now, 1)
	}
}

// sourceOf returns the snapshot point that provides the initial content of a new replica of the volume. It is zero if
// the volume is no clone.
func sourceOf(v *catalog.Volume) peer.CloneSource {
	if v.Source == nil {
		return peer.CloneSource{}
	}
	return peer.CloneSource{Volume: v.Source.Volume, Point: v.Source.Snapshot, Size: v.Source.Size}
}

// sourceFor returns the parent and the source of a clone. The result is nil if the volume is no clone, or if the
// catalog does not know its source any more.
func (c *Core) sourceFor(tv *catalog.Volume) (parent *catalog.Volume, x *catalog.Snapshot) {
	if tv.Source == nil {
		return nil, nil
	}
	list := c.view.Snapshots[tv.Source.Volume]
	i := slices.IndexFunc(list, func(x catalog.Snapshot) bool { return x.ID == tv.Source.Snapshot })
	parent = c.byID[tv.Source.Volume]
	if i < 0 || parent == nil {
		return nil, nil
	}
	return parent, &list[i]
}

// sourcePools lists the pools that have the source of a clone complete and intact.
func (c *Core) sourcePools(tv *catalog.Volume) []ids.Pool {
	parent, x := c.sourceFor(tv)
	if parent == nil {
		return nil
	}
	return intactPools(x, c.snapshots.corruptPools(parent))
}

// isGettingSource tells whether the parent's replica at p is receiving the source snapshot x, or is going to. That
// includes a replica whose resync is running or queued, because the snapshot is transferred after the resync. The
// result is false while the parent is being rolled back: no snapshots are transferred during a rollback, and a rollback
// can stall for as long as a pool is full.
func (c *Core) isGettingSource(parent *catalog.Volume, x *catalog.Snapshot, p catalog.Place) bool {
	v, s := c.current.vols[parent.ID], c.snapshots
	has := intactPools(x, s.corruptPools(parent))
	if v.stage != open || parent.Rollback != nil || !slices.Contains(parent.Replicas, p) || parent.Leaves(p.Node) ||
		slices.Contains(has, p.Pool) || !s.hasSource(parent.Replicas, has, p) {
		return false
	}
	if !hasPlaceOn(parent.InSync, p.Node) {
		rs := v.resyncOf(p.Node)
		return rs == nil || rs.running || rs.err == ""
	}
	t := s.transfers[parent.ID]
	return t == nil || t.err == "" || t.isSendingTo(p)
}

// isMovingTo tells whether a replica of the parent volume is to be moved into the pool of p from another pool of the
// same node.
func (c *Core) isMovingTo(parent *catalog.Volume, p catalog.Place) bool {
	return slices.Contains(parent.Replicas, p) && c.isMisplaced(parent, p) ||
		slices.ContainsFunc(c.view.PoolMoves, func(m catalog.PoolMove) bool {
			return m.Volume == parent.ID && m.To == p.Pool && m.IsWanted() && parent.HasReplicaIn(m.From)
		})
}

// awaitsSource tells whether a new replica of a clone has to wait until the parent's replica in the same pool has the
// source. Waiting pays off: the data that the clone has not overwritten must be copied to the pool once in any case,
// and as part of the source snapshot it is shared by all clones. If the transfer of the source stalls for the time
// after which a replica counts as lost, the clone's replica becomes a full copy.
func (c *Core) awaitsSource(tv *catalog.Volume, rs *resync, p catalog.Place) bool {
	parent, x := c.sourceFor(tv)
	w := &rs.source
	if parent == nil || !c.isMovingTo(parent, p) &&
		(slices.Contains(x.CompleteIn, p.Pool) || !slices.Contains(parent.Replicas, p) || parent.Leaves(p.Node)) {
		w.text, w.since = "", 0
		return false
	}
	w.text = fmt.Sprintf("waits until node %s has snapshot %s of volume %s, of which it is a clone", c.nodeName(p.Node),
		x.Name, parent.Name)
	if c.isGettingSource(parent, x, p) || c.isMovingTo(parent, p) && len(c.poolMoveStatus(parent.ID)) > 0 {
		w.since = 0
		return true
	}
	if w.since == 0 {
		w.since = max(c.now, 1)
	}
	until := w.since + c.snapshots.lostAfter()
	if c.now < until {
		c.current.resync.dueBy(until)
		return true
	}
	w.text = ""
	return false
}

// hasLostSource tells whether a clone's replica has to be recreated because the source snapshot is corrupt in its pool.
// Such a replica answers as if the pool were offline, so all its resyncs fail. Normally this resolves itself: the
// parent's replica receives the snapshot again from a node that has it. So the result is true only after the resyncs
// have been failing for as long as it takes a replica to count as lost.
func (c *Core) hasLostSource(tv *catalog.Volume, rs *resync, p catalog.Place) bool {
	if rs.source.failing == 0 || !c.readsSource(tv, p) || c.now < rs.source.failing+c.snapshots.lostAfter() {
		return false
	}
	parent, x := c.sourceFor(tv)
	return parent == nil || !slices.Contains(parent.Replicas, p) ||
		c.snapshots.isCorrupt(parent.ID, p, x.ID) && !c.isGettingSource(parent, x, p)
}

// awaitsPlace tells whether the leader waits before it chooses a place for another replica of a clone, because the
// source snapshot is about to reach a pool that would be a better place.
func (c *Core) awaitsPlace(tv *catalog.Volume) bool {
	parent, x := c.sourceFor(tv)
	if parent == nil || c.current.vols[parent.ID].stage != open {
		return false
	}
	if slices.ContainsFunc(parent.Replicas, func(p catalog.Place) bool {
		return !hasPlaceOn(tv.Replicas, p.Node) && !c.refusesNewReplicas(p) && c.isFenced(p) &&
			c.isGettingSource(parent, x, p)
	}) {
		return true
	}
	// The parent itself needs a new place, and has not got one yet.
	isMoving := func(p catalog.Place) bool {
		_, leaves := parent.LeaveOf(p.Node)
		return !leaves && (c.isPoolDraining(p) || !hasPlaceOn(parent.InSync, p.Node) && c.isPoolLost(p))
	}
	return !c.autoMoves.loggedNoPlace[parent.ID] && (parent.MissingReplicas() > 0 ||
		slices.ContainsFunc(parent.Replicas,
			isMoving))
}

// readsSource tells whether the replica at p reads the source of a clone, according to the newest answers of its node.
func (c *Core) readsSource(tv *catalog.Volume, p catalog.Place) bool {
	rep, _ := c.current.replicaAt(p, tv.ID)
	return !rep.Spec.Source.IsZero()
}
