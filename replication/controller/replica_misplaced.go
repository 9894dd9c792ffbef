package controller

import (
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/event"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// A replica is misplaced if its node has it in another pool than the catalog says. See "Disks reverted to before a
// move" in DESIGN.md.

// findMisplaced returns the actual place of the replica that the catalog lists at p. ok is false if it is not
// misplaced.
func (f *fence) findMisplaced(tv *catalog.Volume, p catalog.Place) (at catalog.Place, ok bool) {
	n := f.nodes[p.Node]
	if n == nil || tv.Foreign || slices.Contains(tv.Retired, p) || n.pools[p.Pool] != nil && n.pools[p.Pool].Busy {
		return p, false
	}
	if len(n.listed) == 1 && n.listed[0] == p.Pool {
		return p, false // there is no other pool; each full scan asks this several times for each replica
	}
	best, isFound := f.replicaAt(p, tv.ID)
	b, isBehind := tv.StaleReplicaIn(p.Pool)
	// Do not compare the listed replica with others if its write-intent bits cannot be relied on. The bits of an
	// unfinished copy prove nothing, and those of a copy that a pool move has just made are not known yet.
	if isFound && !best.Foreign && (isBehind && !b.Complete() || n.lastAnswered < n.sealed) {
		return p, false
	}
	at = p
	for _, id := range n.listed {
		q := catalog.Place{Node: p.Node, Pool: id}
		rep, isThere := f.replicaAt(q, tv.ID)
		if isThere && (!isFound || isBetter(tv, rep, best)) && !slices.Contains(tv.Retired, q) &&
			!n.secondCopies.superseded[replicaKey{tv.ID, q}] {
			at, best, isFound = q, rep, true
		}
	}
	return at, at != p
}

// isBetter compares two replicas of a volume on one node. It returns true if the first is intact and has the volume's
// lineage, while the second is corrupt or provably lacks writes.
func isBetter(tv *catalog.Volume, a, b peer.FencedReplica) bool {
	return !a.Foreign && a.Spec.Lineage == tv.Lineage && (b.Foreign || min(a.Durable, a.Seq) > b.Seq)
}

// isMisplaced tells whether the replica that the catalog lists at p is in another pool.
func (c *Core) isMisplaced(tv *catalog.Volume, p catalog.Place) bool {
	_, ok := c.current.findMisplaced(tv, p)
	return ok
}

// mayBeMisplaced tells whether the replica has vanished from the fenced pool p, and the leader is still waiting for
// another pool of the node, which may have it.
func (c *Core) mayBeMisplaced(tv *catalog.Volume, p catalog.Place) bool {
	_, isAwaited := c.awaitedPool(tv, p)
	return isAwaited
}

// asRelocated returns a copy of the volume's catalog entry in which the misplaced replica listed at p is in the pool
// where it was found, and that actual place. If the replica is not misplaced, it returns tv and p.
func (c *Core) asRelocated(tv *catalog.Volume, p catalog.Place) (*catalog.Volume, catalog.Place) {
	at, ok := c.current.findMisplaced(tv, p)
	if !ok {
		return tv, p
	}
	found := tv.Relocated(p.Pool, at.Pool)
	return &found, at
}

// mayRelocate tells whether the catalog can list a replica at a place where it was found.
func (c *Core) mayRelocate(at catalog.Place) bool {
	return slices.Contains(c.nodeView(at.Node).Pools, at.Pool)
}

// isMisplacedAhead tells whether the misplaced replica that the catalog lists at p has writes that the members lack.
func (c *Core) isMisplacedAhead(tv *catalog.Volume, p catalog.Place) bool {
	found, at := c.asRelocated(tv, p)
	return c.snapshots.isAhead(found, at, c.snapshots.nextSeqOf(tv, p))
}

// isDispensable tells whether the misplaced replica that the catalog lists at p can be deleted without loss: other
// replicas certainly have all its writes and snapshots. A misplaced replica cannot be asked for its snapshots, so it is
// assumed to have all that the catalog lists. After a restore of the catalog the result is false, because the catalog
// may not list all snapshots.
func (c *Core) isDispensable(tv *catalog.Volume, p catalog.Place) bool {
	s := c.snapshots
	damage := s.corruptPools(tv)
	isOnlyHere := func(x catalog.Snapshot) bool { return !s.isElsewhere(tv, &x, p.Pool, damage, removalDue) }
	found, at := c.asRelocated(tv, p)
	rep, _ := c.current.replicaAt(at, tv.ID)
	hasWrites := c.isMisplacedAhead(tv, p) || (!rep.Foreign && found.Diverged(historyOf(at, rep)))
	return c.view.Base == 0 && slices.ContainsFunc(tv.InSync, c.isFenced) && !hasWrites &&
		!slices.ContainsFunc(c.view.Snapshots[tv.ID], isOnlyHere)
}

// keepsMisplaced tells whether the replica listed at p is misplaced, and must not be replaced by a new one.
func (c *Core) keepsMisplaced(tv *catalog.Volume, p catalog.Place) bool {
	at, ok := c.current.findMisplaced(tv, p)
	return ok && !hasPlaceOn(tv.InSync, p.Node) && (c.mayRelocate(at) || !c.isDispensable(tv, p))
}

// isStuckMisplaced tells whether the pool p has been absent for a while, and its misplaced replica can be neither
// relocated nor replaced. syncProblems has to check this case itself: no resync is attempted for such a replica, so no
// resync records the obstacle.
func (c *Core) isStuckMisplaced(tv *catalog.Volume, p catalog.Place) bool {
	since, isAway := c.autoMoves.offlineSince[p.Pool]
	at, _ := c.current.findMisplaced(tv, p)
	return isAway && !c.isFenced(p) && c.now >= since+lastingObstacle && c.keepsMisplaced(tv, p) && !c.mayRelocate(at)
}

// describeMisplaced returns the message that a replica was found at another place.
func (c *Core) describeMisplaced(at catalog.Place) string {
	return "its replica is in pool " + c.view.PoolPath(at.Pool) + ", as after a rollback to before a move"
}

// fixMisplaced handles one misplaced replica of a served volume: it either has the catalog list the replica where it
// was found, or deletes it. It returns whether it has begun either action.
func (c *Core) fixMisplaced(v *vol, tv *catalog.Volume) bool {
	c.noteRelocation(v, tv)
	for _, p := range tv.Replicas {
		at, ok := c.current.findMisplaced(tv, p)
		rs := v.resyncOf(p.Node)
		if !ok || hasPlaceOn(tv.InSync, p.Node) || rs != nil && rs.running || !c.isFenced(p) && !c.countsAsLost(p) {
			continue
		}
		if until := c.otherPoolsDue(at); !c.isFenced(p) && c.now < until {
			c.current.places.dueBy(until)
			continue
		}
		if c.snapshots.isUnrescued(tv, at) {
			continue // it has diverged, so recallDiverged lists it in the catalog for a rescue
		}
		isUnfit := c.isFenced(p) && (c.isPoolDraining(at) || slices.Contains(c.view.UnencryptedPools, at.Pool))
		isUnread := func(m catalog.Place) bool { return c.isFenced(m) && !c.snapshots.isAligned(tv.ID, m) }
		switch {
		case c.mayRelocate(at) && !isUnfit:
			c.relocate(v, tv, p, at)
		case c.isFenced(p) && c.isDispensable(tv, p):
			c.deleteMisplaced(v, p, at)
		case c.mayRelocate(at) && !slices.ContainsFunc(tv.InSync, isUnread):
			c.relocate(v, tv, p, at)
		default:
			continue
		}
		return true
	}
	return false
}

// relocate proposes that the catalog lists the replica at the place where it was found.
func (c *Core) relocate(v *vol, tv *catalog.Volume, p, at catalog.Place) {
	b := catalog.RelocateReplica{Epoch: c.current.epoch, Volume: tv.ID, Version: tv.Version, Listed: p.Pool,
		Found: at.Pool,
		Ahead: c.isMisplacedAhead(tv, p), Repeat: c.isFenced(p), Lost: !c.isFenced(p)}
	v.change.relocation = &b
	c.proposeChange(v, nil, b)
}

// noteRelocation queries a relocated replica for its snapshots as soon as the catalog's view shows the relocation. It
// watches the view instead of the proposal's result, because the outcome of the proposal may be unknown.
func (c *Core) noteRelocation(v *vol, tv *catalog.Volume) {
	b := v.change.relocation
	if b == nil || !tv.HasReplicaIn(b.Found) {
		return
	}
	v.change.relocation = nil
	c.snapshots.refreshVolume(tv.ID)
	c.logEvent(event.PoolMove, tv.ID, c.nodeWith(b.Found), event.Args{Case: event.Reverted,
		From: c.view.PoolPath(b.Listed), To: c.view.PoolPath(b.Found)})
}

// deleteMisplaced deletes a dispensable replica, so that a new one can be created at p.
func (c *Core) deleteMisplaced(v *vol, p, at catalog.Place) {
	c.eraseAttempt(&v.change.next, surplusAt(at, v.id), func(ev CommandDone) {
		if c.recheckAll(); ev.Err == nil {
			c.snapshots.refreshVolume(v.id)
			c.logEvent(event.ReplicaDeleted, v.id, p.Node, event.Args{})
		}
	})
}

// awaitsPlacement tells whether a resync has to wait because its replica is misplaced, or may turn out to be: it has
// vanished from its pool, and the node has another pool that is not fenced yet.
func (c *Core) awaitsPlacement(tv *catalog.Volume, rs *resync, p catalog.Place) bool {
	if at, ok := c.current.findMisplaced(tv, p); ok && !c.snapshots.isUnrescued(tv, at) {
		cause := CauseDisk // it is to be deleted, so a long wait means that the deletion fails
		switch {
		case c.mayRelocate(at):
			cause = CauseOther
		case !c.isDispensable(tv, p):
			cause = CauseMisplaced
		}
		rs.block(cause, c.describeMisplaced(at))
		return true
	}
	q, isAwaited := c.awaitedPool(tv, p)
	if isAwaited { // no cause: the wait ends by itself, and an absent pool has its own warning
		rs.block("", "its replica has vanished, and it waits for pool "+c.view.PoolPath(q.Pool)+", which may have it")
		c.current.resync.dueBy(c.otherPoolsDue(p))
	}
	return isAwaited
}

// awaitedPool returns a pool that is absent or busy, and may have the replica that has vanished from the fenced pool p.
func (c *Core) awaitedPool(tv *catalog.Volume, p catalog.Place) (q catalog.Place, isAwaited bool) {
	if b, _ := tv.StaleReplicaIn(p.Pool); !b.Complete() || c.current.hasReplica(p,
		tv.ID) || c.now >= c.otherPoolsDue(p) {
		return q, false
	}
	for _, q := range c.current.nodes[p.Node].places() {
		if !c.isFenced(q) {
			return q, true
		}
	}
	return q, false
}

// otherPoolsDue returns the deadline by which the node of the fenced pool p must have reported its other pools. The
// time for which the whole node was offline does not count, because reverting its disks takes long, and afterwards its
// pools appear one after the other.
func (c *Core) otherPoolsDue(p catalog.Place) time.Duration {
	return c.fencedPool(p).fencedAt + c.snapshots.lostAfter()
}

// places returns the pools that a node has according to the catalog.
func (n *node) places() (out []catalog.Place) {
	for _, id := range n.expect {
		out = append(out, catalog.Place{Node: n.id, Pool: id})
	}
	return out
}
