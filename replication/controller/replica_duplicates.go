package controller

import (
	"fmt"
	"slices"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/event"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// If a node has replicas of a volume in two pools, it executes no command on that volume, since it cannot tell which
// replica is meant. That happens when a disk comes back after its replicas were given up, or after the catalog was
// restored from a backup. One of the two replicas is the one that the volume uses. The other, the duplicate, is
// deleted.

// duplicatesAfterRestore returns the duplicates of the replica at p after a restore of the catalog. These are other
// replicas of the volume on the same node, of two kinds: those that the catalog lists as former replicas (Retired), and
// those of another lineage, which were not found when the volume was forced.
func (c *Core) duplicatesAfterRestore(tv *catalog.Volume, p catalog.Place) (out []catalog.Place) {
	n := c.current.nodes[p.Node]
	if n == nil {
		return nil
	}
	for _, id := range n.listed {
		q := catalog.Place{Node: p.Node, Pool: id}
		rep, isFound := c.current.replicaAt(q, tv.ID)
		isRetired := slices.Contains(tv.Retired, q)
		if isRetired && c.isSuperseded(tv.ID, q) {
			continue
		}
		if isFound && !slices.Contains(tv.Replicas, q) && (isRetired || !tv.Owns(id, rep.Spec.Lineage)) {
			out = append(out, q)
		}
	}
	return out
}

// unlistedDuplicates returns the places of those duplicates of the replica at p that the catalog does not list at all.
// Such a replica was given up, and later its disk came back. If the replica at p is not in sync, the result is empty
// until the volume is served, since an admin may still need the data in such a replica.
func (c *Core) unlistedDuplicates(tv *catalog.Volume, p catalog.Place) (out []catalog.Place) {
	v := c.current.vols[tv.ID]
	if !hasPlaceOn(tv.InSync, p.Node) && (v == nil || v.stage != open) || !c.current.hasReplica(p, tv.ID) ||
		c.isMisplaced(tv, p) {
		return nil
	}
	for _, id := range c.current.nodes[p.Node].listed {
		q := catalog.Place{Node: p.Node, Pool: id}
		if q != p && c.current.hasReplica(q, tv.ID) && !slices.Contains(tv.Replicas, q) && !slices.Contains(tv.Retired,
			q) {
			out = append(out, q)
		}
	}
	return out
}

// olderDuplicates filters the result of unlistedDuplicates: it returns the duplicates that hold an earlier state of the
// replica at p. Such a duplicate appears, for example, if the replica has moved to another pool, and the disk of its
// old pool is then reverted. A duplicate of the volume's present lineage is always included, because it was made under
// this catalog, not before a restore.
func (c *Core) olderDuplicates(tv *catalog.Volume, p catalog.Place) []catalog.Place {
	listed, _ := c.current.replicaAt(p, tv.ID)
	return slices.DeleteFunc(c.unlistedDuplicates(tv, p), func(q catalog.Place) bool {
		rep, _ := c.current.replicaAt(q, tv.ID)
		lineage := rep.Spec.Lineage
		isEarlier := tv.Owns(p.Pool, lineage) && lineage == listed.Spec.Lineage && rep.Seq <= listed.Seq
		return tv.Foreign || lineage != tv.Lineage && !isEarlier
	})
}

// isBlockedByDuplicates tells whether the nodes of all members of a volume have a duplicate. Then the volume cannot be
// served before one of the duplicates is deleted. This happens only after a restore of the catalog: otherwise the
// catalog knows all former places of a volume.
func (c *Core) isBlockedByDuplicates(tv *catalog.Volume) bool {
	return c.view.Base != 0 && !tv.Foreign && !slices.ContainsFunc(tv.InSync, func(p catalog.Place) bool {
		return len(c.duplicatesAfterRestore(tv, p)) == 0
	})
}

// setBlockedStatus sets what status shows of a volume that is blocked by duplicates. Once a deletion has failed, the
// volume counts as waiting, so that an admin can force it to another replica.
func (c *Core) setBlockedStatus(tv *catalog.Volume, v *vol, p *volumePlan) {
	kept := slices.DeleteFunc(c.unrescuedOnSameNode(tv, tv.InSync[0]), func(q catalog.Place) bool {
		return isPassedOver(tv, q)
	})
	if len(kept) > 0 {
		v.setStatus(p, Waits, c.describeSecondReplica(tv, kept[0]))
		return
	}
	state := TakingOver
	hasFailed := func(q catalog.Place) bool {
		t := c.current.cleaning[replicaKey{tv.ID, q}]
		return t != nil && t.pause != (backoff{})
	}
	if v.duplicatesBackoff != (backoff{}) || slices.ContainsFunc(tv.Retired, hasFailed) {
		state = Waits
	}
	v.setStatus(p, state,
		fmt.Sprintf("node %s has two replicas of it, in two pools, and the other is to be deleted first",
			c.nodeName(tv.InSync[0].Node)))
}

// duplicatesToDelete returns the places of all duplicates of a volume that are to be deleted. After a restore of the
// catalog, a duplicate may hold data that the catalog does not know of. So only two kinds are deleted then: duplicates
// that hold an earlier state of a listed replica, and duplicates that keep the volume from being served.
func (c *Core) duplicatesToDelete(tv *catalog.Volume) (out []catalog.Place) {
	beside, places := c.unlistedDuplicates, tv.Replicas
	switch {
	case c.isBlockedByDuplicates(tv):
		beside, places = c.duplicatesAfterRestore, tv.InSync
	case c.view.Base != 0:
		beside = c.olderDuplicates
	}
	for _, p := range places {
		out = append(out, beside(tv, p)...)
	}
	return slices.DeleteFunc(out, func(q catalog.Place) bool { return c.isSwitching(tv.ID) || c.isSecondCopy(tv, q) })
}

// isDuplicate tells whether the replica at q is a duplicate that is to be deleted.
func (c *Core) isDuplicate(tv *catalog.Volume, q catalog.Place) bool {
	return slices.Contains(c.duplicatesToDelete(tv), q)
}

// deleteDuplicates deletes the duplicates of a volume, except those that the catalog lists as former replicas
// (Volume.Retired), which cleanPlace deletes.
func (c *Core) deleteDuplicates(tv *catalog.Volume, v *vol) {
	for _, q := range c.duplicatesToDelete(tv) {
		if slices.Contains(tv.Retired, q) || c.isDeleting(q, tv.ID) || c.snapshots.isUnrescued(tv, q) {
			continue
		}
		if c.now < v.duplicatesBackoff.next {
			c.current.places.dueBy(v.duplicatesBackoff.next)
			return
		}
		which := event.GivenUp
		if c.isBlockedByDuplicates(tv) {
			which = event.OtherHistory
		}
		c.erase(surplusAt(q, tv.ID), func(ev CommandDone) {
			c.duplicateDeleted(v, q, which, ev.Err)
		})
	}
}

// duplicateDeleted is called when the deletion of a duplicate has succeeded or failed.
func (c *Core) duplicateDeleted(v *vol, q catalog.Place, which event.Case, err error) {
	c.current.judge.dueNow()
	c.current.places.dueNow()
	if err != nil {
		v.duplicatesBackoff.increase(c.now, c.cfg.RetryMin, resyncMax)
		return
	}
	v.duplicatesBackoff = backoff{}
	c.logEvent(event.ReplicaDeleted, v.id, q.Node, event.Args{Case: which, Pool: q.Pool.String()})
}

// hasReplica tells whether the fence has found a replica of a volume at a place. It returns false if the pool is not
// fenced.
func (f *fence) hasReplica(p catalog.Place, v ids.Volume) (isFound bool) {
	if pl := f.fencedPool(p); pl != nil {
		_, isFound = pl.replicas[v]
	}
	return isFound
}

// replicaAt returns the replica of a volume that the fence has found at a place. isFound is false if the pool is not
// fenced.
func (f *fence) replicaAt(p catalog.Place, v ids.Volume) (rep peer.FencedReplica, isFound bool) {
	if pl := f.fencedPool(p); pl != nil {
		rep, isFound = pl.replicas[v]
	}
	return rep, isFound
}
