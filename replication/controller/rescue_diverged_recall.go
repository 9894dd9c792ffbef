package controller

import (
	"fmt"
	"slices"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/event"
)

// A diverged replica may be missing from the catalog's Volume.Replicas: it was removed while it was offline, or it was
// created or moved by the former cluster. The leader asks only listed replicas for their snapshots. So before the
// rescue, RecallReplica adds the diverged replica to Volume.Replicas again. A replica that is crowded out
// (replica_recall.go) is treated in the same way.

// mayHaveUnrescued tells whether unrescuedOn can find anything for a volume.
func mayHaveUnrescued(tv *catalog.Volume) bool {
	return tv.Adopted.NextIntentSeq != 0 || len(tv.Retired) > 0
}

// unrescuedOn returns the places on a node that are not in Replicas, and have an unrescued replica.
func (c *Core) unrescuedOn(tv *catalog.Volume, n *node) (out []catalog.Place) {
	if !mayHaveUnrescued(tv) || n == nil || c.isSwitching(tv.ID) {
		return nil
	}
	for _, id := range n.listed {
		q := catalog.Place{Node: n.id, Pool: id}
		isNeeded := c.snapshots.isUnrescued(tv, q) || c.isCrowdedOut(tv, q)
		if isNeeded && !slices.Contains(tv.Replicas, q) && !c.isSecondCopy(tv, q) {
			out = append(out, q)
		}
	}
	return out
}

// unrescuedOnSameNode returns the places of the unrescued replicas that the node of the replica at p has in other
// pools.
func (c *Core) unrescuedOnSameNode(tv *catalog.Volume, p catalog.Place) []catalog.Place {
	return c.unrescuedOn(tv, c.current.nodes[p.Node])
}

// recallAllDiverged tries to add each diverged, unrescued replica of a volume back to Volume.Replicas, so that its
// content can be kept as a snapshot.
func (c *Core) recallAllDiverged(v *vol, tv *catalog.Volume) {
	if !mayHaveUnrescued(tv) {
		return
	}
	for _, n := range c.current.order {
		for _, q := range c.unrescuedOn(tv, n) {
			c.recallDiverged(v, tv, q)
		}
	}
}

// recallDiverged proposes RecallReplica, which adds the diverged, unrescued replica at q back to Volume.Replicas. If
// the catalog lists another replica of the volume on the same node, that one has to be deleted, because a node with two
// replicas of a volume executes no command on either.
func (c *Core) recallDiverged(v *vol, tv *catalog.Volume, q catalog.Place) {
	s, listed := c.snapshots, placeOf(tv, q.Node)
	switch rs := v.resyncOf(q.Node); {
	case isPassedOver(tv, q) && s.hasDiverged(tv, q):
		s.giveUpRescue(tv, q)
	case !listed.Pool.IsZero() && !c.isListedDispensable(tv, listed):
		c.reportSecondReplica(tv, q)
	case v.stage != open || rs != nil && rs.running || c.isDeleting(q, tv.ID):
	case v.change.next.due(c.now, c.current.places.dueBy):
		if _, isStale := tv.StaleReplicaIn(listed.Pool); isStale {
			c.noteLeavingBlocks(tv, listed) // the recall retires it
		}

		b := catalog.RecallReplica{Epoch: c.current.epoch, Volume: tv.ID, Version: tv.Version, Place: q, Diverged: true}
		c.proposeAttempt(&v.change.next, b, func(Decided) {
			s.refreshVolume(tv.ID)
			c.recheckAll()
		})
	}
}

// reportSecondReplica tells admins once if the replica at q has lost writes, which cannot be rescued yet, or if
// it blocks a volume that is being served. isHeldUp reports a volume that is not.
func (c *Core) reportSecondReplica(tv *catalog.Volume, q catalog.Place) {
	s, key := c.snapshots, replicaKey{tv.ID, q}
	a := s.absences[key]
	hasLostWrites := s.needsRescue(tv, q)
	_, isBlocked := c.crowdedOutByMembers(tv)
	isWorthTelling := hasLostWrites || isBlocked && c.isServed(tv.ID)
	if a.isReported || !isWorthTelling {
		return
	}

	a.isReported = true
	s.absences[key] = a

	if !hasLostWrites {
		c.logEvent(event.VolumeWaits, tv.ID, q.Node, event.Args{Why: c.describeSecondReplica(tv, q)})
		return
	}

	args := event.Args{Case: event.TwoReplicas, Why: c.describeSecondReplica(tv, q)}
	if s.hasDiverged(tv, q) {
		args.Case = event.NotRescued
	}

	c.emit(LogEvent{s.lostWritesEvent(tv, q, args)})
}

// isPassedOver tells whether a force has found two replicas on the node of q, and has chosen the one that is not at q.
func isPassedOver(tv *catalog.Volume, q catalog.Place) bool {
	return slices.Contains(tv.Retired, q) && slices.Contains(tv.InSync, catalog.Place{Node: q.Node,
		Pool: tv.Adopted.Pool})
}

// isListedDispensable tells whether nothing is lost if the listed replica at p is deleted.
func (c *Core) isListedDispensable(tv *catalog.Volume, p catalog.Place) bool {
	only, _ := c.snapshots.snapshotsOnlyAt(tv, p, removalOfLost)
	isEmpty := c.isFenced(p) && !c.current.hasReplica(p, tv.ID)
	isNeeded := len(only) > 0 || c.snapshots.needsRescue(tv, p) || c.wouldBeKept(tv, p)
	return !hasPlaceOn(tv.InSync, p.Node) && (isEmpty || !isNeeded)
}

// describeSecondReplica returns a message for admins: the unrescued replica at q is unusable because its node has
// another replica of the volume. The message includes the remedies.
func (c *Core) describeSecondReplica(tv *catalog.Volume, q catalog.Place) string {
	if !c.snapshots.hasDiverged(tv, q) {
		return fmt.Sprintf("node %s has two replicas of %s, and can use neither; the one in pool %s has writes or "+
			"snapshots that no other replica has. Take the disk of that pool away until another node has an in-sync "+
			"replica, or give that data up with pmsapp pool leftover delete", c.nodeName(q.Node), tv.Name, q.Pool)
	}

	return fmt.Sprintf("node %s has two replicas of %s, and can use neither; the one in pool %s has writes from "+
		"before the volume was forced. Give the disk of that pool to a node without a replica of the volume, or "+
		"take it away to go on without these writes", c.nodeName(q.Node), tv.Name, q.Pool)
}
