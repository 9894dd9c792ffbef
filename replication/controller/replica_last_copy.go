package controller

import (
	"slices"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// This file keeps replicas that may have the last copy of some data, and lets an admin give them up
// (internal/erasure/lastcopy/DESIGN.md).

// AcceptLoss lets an absent replica be removed before it counts as lost, although only it has some snapshots. The
// caller must have an admin's consent. The leader forgets it when the replica's pool returns.
func (r *Controller) AcceptLoss(v ids.Volume, p catalog.Place) {
	r.step(LossAccepted{Volume: v, Place: p})
}

// LossAccepted is the event of Controller.AcceptLoss.
type LossAccepted struct {
	Volume ids.Volume
	Place  catalog.Place
}

func (ev LossAccepted) apply(c *Core) {
	key := replicaKey{ev.Volume, ev.Place}
	if !c.hasTakenOver() || c.isFenced(ev.Place) || c.autoMoves.lossAccepted[key] {
		return
	}

	c.autoMoves.lossAccepted[key] = true
	c.current.places.dueNow()
}

func (c *Core) isLossAccepted(v ids.Volume, p catalog.Place) bool {
	return c.autoMoves.lossAccepted[replicaKey{v, p}] && !c.isFenced(p)
}

// mayHaveLostBlocks tells whether the retired replica at p may have good copies of blocks that no member can read.
func (c *Core) mayHaveLostBlocks(tv *catalog.Volume, p catalog.Place) bool {
	if !slices.Contains(tv.Retired, p) || isPassedOver(tv, p) {
		return false
	}

	return !c.snapshots.absences[replicaKey{tv.ID, p}].hasNoBetterBlocks && c.sharesUnreadableRanges(tv, p)
}

// sharesUnreadableRanges tells whether the volume, or a snapshot that the replica at p has, has ranges that no member
// can read, and whose loss nobody has accepted.
func (c *Core) sharesUnreadableRanges(tv *catalog.Volume, p catalog.Place) bool {
	isUnreadable := func(x catalog.Snapshot) bool {
		return slices.Contains(x.CompleteIn, p.Pool) && len(x.Corruption.OrNone().Unaccepted()) > 0
	}

	isUnlocated := tv.Corruption == nil && tv.Scrub != nil && tv.Scrub.Unreadable > 0

	return isUnlocated || len(tv.Corruption.OrNone().Unaccepted()) > 0 ||
		slices.ContainsFunc(c.view.Snapshots[tv.ID], isUnreadable)
}

// noteLeavingBlocks is called for a replica that is about to leave. It has no blocks that the members lack if it is a
// working member itself, which each failed read has tried, or if it has never been in sync. But a member may
// have rejoined after those reads, until the scrub that follows a rejoin has ended. And it may be the only one with any
// bytes of the volume's unreadable ranges, because a resync poisons them on the replicas that join.
func (c *Core) noteLeavingBlocks(tv *catalog.Volume, p catalog.Place) {
	stale, isStale := tv.StaleReplicaIn(p.Pool)
	if isStale && (stale.Synced || stale.Rejoins) || !isStale && (!c.isFenced(p) || tv.ScrubDue) {
		return
	}

	key := replicaKey{tv.ID, p}
	a := c.snapshots.absences[key]
	a.hasNoBetterBlocks = isStale || len(tv.Corruption.OrNone().Unaccepted()) == 0
	c.snapshots.absences[key] = a
}

// wouldBeKept tells whether the listed, out-of-sync replica at p would stay for its blocks if it were retired.
func (c *Core) wouldBeKept(tv *catalog.Volume, p catalog.Place) bool {
	stale, _ := tv.StaleReplicaIn(p.Pool)

	return (stale.Synced || stale.Rejoins) && c.current.hasReplica(p, tv.ID) && c.sharesUnreadableRanges(tv, p)
}

// isSuperseded tells whether the node of the replica at p has agreed in this session to ignore it.
func (c *Core) isSuperseded(v ids.Volume, p catalog.Place) bool {
	n := c.current.nodes[p.Node]

	return n != nil && n.secondCopies.superseded[replicaKey{v, p}]
}

// forgetSuperseded is called when the retired replica at p, or its pool, is gone.
func (c *Core) forgetSuperseded(v ids.Volume, p catalog.Place) {
	if n := c.current.nodes[p.Node]; n != nil {
		delete(n.secondCopies.superseded, replicaKey{v, p})
	}
}

// blocksListedReplica tells whether the retired replica at p is kept only for its blocks, and keeps its node from using
// a newer replica of the volume.
func (c *Core) blocksListedReplica(tv *catalog.Volume, p catalog.Place) bool {
	hasBoth := c.current.hasReplica(p, tv.ID) && c.current.hasReplica(placeOf(tv, p.Node), tv.ID)

	return hasBoth && !tv.Foreign && !c.isSuperseded(tv.ID, p) && c.mayHaveLostBlocks(tv, p) &&
		!c.hasLostSnapshots(tv, p) && !c.snapshots.needsRescue(tv, p)
}

// supersedeKept tells the node of the retired replica at p to ignore it, and to use the listed one.
func (c *Core) supersedeKept(k *retryTask, tv *catalog.Volume, p catalog.Place) {
	key, copies := replicaKey{tv.ID, p}, c.current.nodes[p.Node].secondCopies
	move := &peer.Move{From: p.Pool, To: placeOf(tv, p.Node).Pool, Volumes: []ids.Volume{tv.ID}}

	c.sendAttempt(k, p, peer.Command{Kind: peer.Supersede, Move: move}, func(ev CommandDone) {
		copies.superseded[key] = ev.Err == nil
		c.recheckAll()
	})
}

// awaitsSupersedeOfKept tells whether the node of a member is about to be told to ignore a kept replica. A node that
// has failed to answer is not waited for.
func (c *Core) awaitsSupersedeOfKept(tv *catalog.Volume) bool {
	return slices.ContainsFunc(tv.Retired, func(p catalog.Place) bool {
		k := c.current.cleaning[replicaKey{tv.ID, p}]

		return hasPlaceOn(tv.InSync, p.Node) && (k == nil || k.pause == backoff{}) && c.blocksListedReplica(tv, p)
	})
}

// keptReplicas returns VolumeStatus.Kept.
func (c *Core) keptReplicas(tv *catalog.Volume) (kept []catalog.Place) {
	for _, p := range tv.Retired {
		if c.mayHaveLostBlocks(tv, p) || c.hasLostSnapshots(tv, p) {
			kept = append(kept, p)
		}
	}

	return kept
}
