package controller

import (
	"slices"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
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

// mayHaveLostBlocks tells whether the retired replica at p may have intact what no member can read.
func (c *Core) mayHaveLostBlocks(tv *catalog.Volume, p catalog.Place) bool {
	if !slices.Contains(tv.Retired, p) || isPassedOver(tv, p) {
		return false
	}

	if c.snapshots.absences[replicaKey{tv.ID, p}].hasNoBetterBlocks {
		return false
	}

	isUnreadable := func(x catalog.Snapshot) bool {
		return slices.Contains(x.CompleteIn, p.Pool) && len(x.Corruption.OrNone().Unaccepted()) > 0
	}

	isUnlocated := tv.Corruption == nil && tv.Scrub != nil && tv.Scrub.Unreadable > 0

	return isUnlocated || len(tv.Corruption.OrNone().Unaccepted()) > 0 ||
		slices.ContainsFunc(c.view.Snapshots[tv.ID], isUnreadable)
}

// noteLeavingBlocks is called for a replica that is about to leave. It has no blocks that the members lack if it is a
// working member itself, which each failed read has tried, or if it has never been in sync.
func (c *Core) noteLeavingBlocks(tv *catalog.Volume, p catalog.Place) {
	stale, isStale := tv.StaleReplicaIn(p.Pool)
	if isStale && (stale.Synced || stale.Rejoins) || !isStale && !c.isFenced(p) {
		return
	}

	key := replicaKey{tv.ID, p}
	a := c.snapshots.absences[key]
	a.hasNoBetterBlocks = true
	c.snapshots.absences[key] = a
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
