package controller

import (
	"slices"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/erasure"
	"github.com/pmsapp/pmsapp/internal/fault"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// This file collects the facts on which package erasure decides whether a replica or a snapshot point may be erased
// (invariant 43). DESIGN.md, "Erasing", lists the callers.

// replicaErasure is a request to erase a replica.
type replicaErasure struct {
	volume      ids.Volume
	place       catalog.Place
	reason      erasure.Reason
	replacement peer.Spec // only for erasure.Unusable
}

// ErrReplicaNeeded is returned when a replica is not erased, because it may be the last copy of some data.
var ErrReplicaNeeded = fault.New(fault.Conflict, "the replica may be the last copy of some data",
	"pmsapp volume show shows the state of the other replicas")

// mayErase returns nil if the reason of an erasure holds now. In doubt it returns an ErrReplicaNeeded.
func (c *Core) mayErase(e replicaErasure) error {
	objection := erasure.Check(e.reason, c.erasureFacts(e))
	if objection == erasure.None {
		return nil
	}

	return fault.Because(ErrReplicaNeeded, "the replica of %s on node %s stays, because %s", c.volumeName(e.volume),
		c.nodeName(e.place.Node), objection)
}

// erasureFacts returns what the catalog and the nodes' reports say about the replica of an erasure.
func (c *Core) erasureFacts(e replicaErasure) erasure.Facts {
	tv, p := c.anyVolume(e.volume), e.place
	if tv == nil {
		return erasure.Facts{IsDeleted: true}
	}

	isToStay := slices.Contains(tv.Replicas, p) && e.reason != erasure.Unusable

	return erasure.Facts{
		AwaitsForce:         tv.Foreign,
		IsInUse:             slices.Contains(tv.InSync, p) || isToStay,
		IsUnreported:        !c.isFenced(p),
		IsEmpty:             !c.current.hasReplica(p, tv.ID) || c.isUnwritten(e),
		IsReadableElsewhere: c.hasReadableMember(tv) || c.hasMovedCopy(tv, p),
		HasUnrescuedWrites:  c.snapshots.needsRescue(tv, p),
		HasLostSnapshots:    c.hasLostSnapshots(tv, p),
		MayHaveLostBlocks:   c.mayHaveLostBlocks(tv, p),
		CanResync:           c.canRejoin(tv, p),
	}
}

// isUnwritten tells whether an erasure is about what a failed creation has left, which nobody has written to.
func (c *Core) isUnwritten(e replicaErasure) bool {
	rep, _ := c.replicaAt(e.place, e.volume)

	return e.reason == erasure.Unused && !rep.Foreign && rep.Seq == 0
}

// hasReadableMember tells whether some member of a volume is in reach, and is neither stale nor corrupt.
func (c *Core) hasReadableMember(tv *catalog.Volume) bool {
	return slices.ContainsFunc(tv.InSync, func(p catalog.Place) bool {
		kind, _, _ := c.assessReplica(tv, p)
		return kind == good
	})
}

// hasMovedCopy tells whether a move between pools has left the replica at q beside an intact copy of it.
func (c *Core) hasMovedCopy(tv *catalog.Volume, q catalog.Place) bool {
	listed, isFound := c.replicaAt(placeOf(tv, q.Node), tv.ID)

	return isFound && !listed.Foreign && c.isSecondCopy(tv, q)
}

// erase has a node delete or recreate a replica, if mayErase allows that. The callback end gets the node's answer or
// the refusal, and may be nil.
func (c *Core) erase(e replicaErasure, end func(CommandDone)) {
	if err := c.mayErase(e); err != nil {
		if end != nil {
			end(CommandDone{Err: err})
		}

		return
	}

	command := peer.Command{Kind: peer.Delete, Volume: e.volume, Spec: peer.Spec{Pool: e.place.Pool}}
	if e.reason == erasure.Unusable {
		command = peer.Command{Kind: peer.Reset, Volume: e.volume, Spec: e.replacement}
	}

	c.send(e.place, command, end)
}

// eraseAttempt erases a replica as the next attempt of a task.
func (c *Core) eraseAttempt(t *retryTask, e replicaErasure, end func(CommandDone)) {
	t.busy = true
	c.erase(e, func(d CommandDone) {
		c.endAttempt(t, d.Err)
		end(d)
	})
}

// surplusAt returns the request to erase a replica that its volume does not use.
func surplusAt(p catalog.Place, v ids.Volume) replicaErasure {
	return replicaErasure{volume: v, place: p, reason: erasure.Surplus}
}

// mayDropPoint tells whether a replica may delete a snapshot point that the catalog does not list (invariant 22). The
// Index of a point is the Raft index of the catalog command that made it a snapshot.
//
// A point without an index comes from an attempt to make a snapshot. It may be deleted, unless the attempt is this
// leader's own and still under way. Attempts of former leaders were decided before this leader took over.
//
// A point with an index was once a snapshot. If this catalog has ever listed it, the snapshot was deleted since,
// and the point may be deleted, too. If only another catalog has listed it, admins have to decide.
func (s *snapshotManager) mayDropPoint(v ids.Volume, x peer.SnapshotPoint) bool {
	facts := erasure.Facts{
		IsDeleted: x.Index == 0 || s.view.HasListed(x.ID, x.Lineage, x.Index),
		IsInUse:   x.Index == 0 && s.usesPoint(v, x.ID),
	}

	return erasure.Check(erasure.Unused, facts) == erasure.None
}

// usesPoint tells whether a transfer, or an attempt to make a snapshot, needs an unnamed point.
func (s *snapshotManager) usesPoint(v ids.Volume, point ids.ID) bool {
	if t := s.transfers[v]; t != nil && t.base.id == point {
		return true
	}

	return slices.ContainsFunc(s.jobs, func(t *snapshotJob) bool {
		// An attempt that has succeeded no longer protects its snapshot points, even if the mirrors have not yet
		// confirmed that it is over.
		return t.state != jobWaiting && t.state != jobEnding &&
			slices.ContainsFunc(t.points, func(o catalog.SettledPoint) bool { return o.ID == point })
	})
}

// mayDropLastState tells whether a replica's last state may yield its space. Without a readable member, it may be the
// last consistent copy of the volume.
func (s *snapshotManager) mayDropLastState(tv *catalog.Volume) bool {
	facts := erasure.Facts{IsReadableElsewhere: s.core.hasReadableMember(tv)}

	return erasure.Check(erasure.Surplus, facts) == erasure.None
}
