package controller

import (
	"fmt"
	"slices"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// If the catalog was restored from a backup, a volume is not served before an admin has chosen one of its replicas by
// volume force. See "After a restore" in DESIGN.md.

// placesOf returns the places of a volume's replicas. If the catalog was restored from a backup, the result also
// includes every other place where a replica of the volume was found, since the backup may not list these.
func (c *Core) placesOf(tv *catalog.Volume) []catalog.Place {
	if !tv.Foreign {
		return tv.Replicas
	}
	out := slices.Clone(tv.Replicas)
	for _, n := range c.current.order {
		for _, id := range n.listed {
			p := catalog.Place{Node: n.id, Pool: id}
			if c.current.hasReplica(p, tv.ID) && !slices.Contains(out, p) {
				out = append(out, p)
			}
		}
	}
	return out
}

// assessRestoredReplica judges a replica of a restored volume. The replica is good if it is intact, whatever its
// lineage.
func (c *Core) assessRestoredReplica(tv *catalog.Volume, p catalog.Place) (verdict, peer.FencedReplica, string) {
	if !c.isFenced(p) {
		return unfenced, peer.FencedReplica{}, "its node or pool cannot be reached"
	}
	rep, isFound := c.current.replicaAt(p, tv.ID)
	switch {
	case !isFound:
		return foreign, rep, "there is no replica in its pool"
	case rep.Foreign:
		return foreign, rep, "the replica is corrupt, or of another cluster"
	case rep.Spec.Region != tv.Region:
		return foreign, rep, "the replica has regions of another size"
	}
	return good, rep, ""
}

// isSilent tells whether an intact replica has failed to report its replicaRecord, which says which other replicas were
// in sync with it. Either the query has failed, or the node has two replicas of the volume and therefore refuses
// commands for both.
func (c *Core) isSilent(tv *catalog.Volume, p catalog.Place) bool {
	kind, _, _ := c.assessRestoredReplica(tv, p)
	r := c.current.vols[tv.ID].recordOf(p)
	return kind == good && (r == nil || !r.hasAnswered())
}

// lastEpochBefore returns the newest epoch that a pool had accepted before the catalog was restored. The parameter base
// is the first epoch of the restored catalog. The result is 0 if the epoch is not known.
func lastEpochBefore(base peer.Epoch, accepted []peer.EpochRange) (e peer.Epoch) {
	for _, r := range accepted {
		switch {
		case base == 0 || r.Hi < base:
			e = r.Hi
		case r.Lo < base: // the pool has merged its oldest ranges, so this range proves nothing
			return 0
		}
	}
	return e
}

// restoredCandidate describes a replica of a restored volume.
func (c *Core) restoredCandidate(tv *catalog.Volume, p catalog.Place) ForceCandidate {
	k := ForceCandidate{Place: p, InSync: slices.Contains(tv.InSync, p), Restored: true, Silent: c.isSilent(tv, p)}
	_, rep, why := c.assessRestoredReplica(tv, p)
	k.Why = why
	if pl := c.fencedPool(p); pl != nil {
		k.Fenced, k.Epoch = true, lastEpochBefore(c.view.Base, pl.Accepted)
		k.Seq, k.Size, k.Active = rep.Seq, rep.Spec.Size, rep.Active
	}
	k.OtherLineage = !rep.Spec.Lineage.IsZero() && !tv.Owns(p.Pool, rep.Spec.Lineage)
	s := c.current.vols[tv.ID].recordVerdictOf(p)
	k.DisputedBy, k.Lacks, k.InSyncWith, k.Missing, k.Absent = s.disputedBy, s.lacks, s.inSyncWith, s.missing, s.absent
	k.Rollback = c.rollbackOutcome(tv, p.Pool)

	// What a backup says about a resync may be long outdated. The survivor of a forced quorum has its own catalog, but
	// may have missed the end of the resync, which a member's record then shows.
	hasJoined := slices.ContainsFunc(k.InSyncWith, func(o catalog.Place) bool { return slices.Contains(tv.InSync, o) })
	if c.isQuorumForced() && !hasJoined {
		k.Behind, _ = tv.StaleReplicaIn(p.Pool)
	}

	// However old the catalog is, a member had reached its mark. The mark says nothing about another lineage, or about
	// a replica that was made again and is not complete.
	isFormerMember := why == "" && k.InSync && !k.OtherLineage && k.Complete()
	k.Reverted = isFormerMember && isBehindMark(tv, p, rep)

	return k
}

// restoredCandidates describes all replicas of a restored volume.
func (c *Core) restoredCandidates(tv *catalog.Volume) (all []ForceCandidate) {
	for _, p := range c.placesOf(tv) {
		all = append(all, c.restoredCandidate(tv, p))
	}

	return all
}

// isQuorumForced is catalog.State.IsQuorumForced for the leader's view.
func (c *Core) isQuorumForced() bool { return len(c.view.Ancestors) > 0 }

// forceRestored handles volume force after a restore of the catalog. It proposes that the volume adopts the replica on
// the node that an admin has named.
func (c *Core) forceRestored(tv *catalog.Volume, ev ForceVolume) error {
	var at, others []catalog.Place // the replicas that the admin may mean, and those that the catalog does not list
	var found peer.FencedReplica
	unusable := ""
	for _, p := range c.placesOf(tv) {
		kind, rep, why := c.assessRestoredReplica(tv, p)
		if kind == good && p.Node == ev.Node && (ev.Pool.IsZero() || p.Pool == ev.Pool) {
			at, found = append(at, p), rep
			continue
		}
		if p.Node == ev.Node {
			unusable = why
		}
		if rep.Spec.Volume == tv.ID && !slices.Contains(tv.Replicas, p) {
			others = append(others, p)
		}
	}
	node := c.nodeName(ev.Node)
	switch {
	case len(at) == 0 && unusable != "":
		return fmt.Errorf("%w: the replica on node %s: %s", ErrUnusable, node, unusable)
	case len(at) == 0:
		return fmt.Errorf("%w: node %s has no replica of this volume", ErrUnusable, node)
	case len(at) > 1:
		return fmt.Errorf("%w: node %s has %d replicas: name the pool", ErrInvalid, node, len(at))
	}
	k := c.restoredCandidate(tv, at[0])
	if !ev.Incomplete {
		if err := c.checkUnmixed(k); err != nil {
			return err
		}
		if k.Lacks || len(k.DisputedBy) > 0 {
			return fmt.Errorf("%w: the replica on node %s: another has it on record as not in sync", ErrIncomplete,
				node)
		}
		if slices.ContainsFunc(c.placesOf(tv), func(p catalog.Place) bool { return c.isSilent(tv, p) }) {
			return fmt.Errorf("%w: the replica on node %s: one that was found did not report its state", ErrIncomplete,
				node)
		}
	}
	f := catalog.ForceVolume{Epoch: c.current.epoch, Volume: tv.ID, Version: tv.Version, Place: at[0],
		From: found.Spec.Lineage, Lineage: ev.Lineage,
		NextIntentSeq: nextSeqAtForce(k, found),
		Incomplete:    ev.Incomplete, Short: found.Spec.Size < tv.Size, Others: others,
		KeepContent: ev.KeepContent && tv.IsBeingOverwritten()}
	if found.Spec.Size > tv.Size { // the volume has grown since the backup
		f.Size = found.Spec.Size
	}
	c.proposeForce(ev, f)
	return nil
}

// describeUnadopted says why a volume of a former catalog waits for volume force.
func (c *Core) describeUnadopted(tv *catalog.Volume) string {
	const remedy = ": volume force adopts one of its replicas"

	switch {
	case tv.Rollback != nil:
		return "the quorum was forced during its rollback" + remedy + ", and finishes the rollback if it can"
	case tv.Restoring.IsImport():
		return "the quorum was forced during its import" + remedy + ", and then the import has to be repeated"
	case tv.Restoring != nil:
		return "the quorum was forced during its restore" + remedy + ", and repeats the restore"
	case c.isQuorumForced():
		return "the quorum was forced" + remedy
	}

	return "the catalog was restored" + remedy
}
