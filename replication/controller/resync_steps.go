package controller

import (
	"errors"
	"fmt"
	"slices"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/erasure"
	"github.com/pmsapp/pmsapp/internal/event"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/mirror"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// This file has the steps that bring one replica back into the in-sync set. First the replica keeps the state that it
// has (resync_last_state.go). Then the catalog records that data is being copied to it. Then, if necessary, the replica
// is made larger, or recreated. At last the mirror copies what it lacks.

// proposeCopy makes the catalog record that data is being copied to a replica. From then on its content may be
// inconsistent, with blocks from different moments (DESIGN.md, "Force").
func (c *Core) proposeCopy(v *vol, rs *resync, p catalog.Place) {
	begin := catalog.BeginCopy{Epoch: c.current.epoch, Volume: v.id, Pool: p.Pool,
		Rejoins: c.canRejoin(c.byID[v.id], p)}
	c.propose(begin, func(d Decided) {
		c.afterResyncStep(v, rs, p, d.Err, func(tv *catalog.Volume) { c.prepareCopy(v, tv, rs, p) })
	})
}

// afterResyncStep continues a resync when a step has ended. If the step has failed, or if the replica is not to be
// brought back any more, the resync ends.
func (c *Core) afterResyncStep(v *vol, rs *resync, p catalog.Place, err error, next func(*catalog.Volume)) {
	switch {
	case err != nil:
		c.endResync(v, rs, err)
	case !c.mayContinueResync(v, rs, p):
		c.endResync(v, rs, mirror.ErrStopped)
	default:
		next(c.byID[v.id])
	}
}

// mayContinueResync tells whether a resync that has begun may continue. Reopening the volume ends the resync rs for
// good, even if a new resync of the same replica has begun since.
func (c *Core) mayContinueResync(v *vol, rs *resync, p catalog.Place) bool {
	tv := c.byID[v.id]
	return rs.running && v.stage == open && tv != nil && v.resize == nil && slices.Contains(tv.Replicas, p) &&
		!hasPlaceOn(tv.InSync, p.Node) && !c.isLeaving(tv, p.Node) && c.fencedPool(p) != nil &&
		c.current.knowsGeneration(p.Node, v.id) &&
		!c.current.removal.pools[p.Pool]
}

// prepareCopy makes a replica ready for the copy. If the volume has grown while the replica was offline, the replica is
// made larger. A replica of a former lineage gets the present one. Any other foreign replica is recreated.
func (c *Core) prepareCopy(v *vol, tv *catalog.Volume, rs *resync, p catalog.Place) {
	kind, rep, why := c.assessReplica(tv, p)
	switch {
	case c.canRejoin(tv, p):
		c.rejoinReplica(v, tv, rs, p)
	case kind == foreign:
		c.recreateReplica(v, tv, rs, p, why)
	case rs.source.isLost:
		c.recreateReplica(v, tv, rs, p,
			"the snapshot of which it is a clone is corrupt there, and no node can bring it")
	case rep.Spec.Size < tv.Size:
		spec := grownSpec(tv, p, rep)
		c.send(p, peer.Command{Kind: peer.Grow, Volume: v.id, Spec: spec}, func(ev CommandDone) {
			if ev.Err == nil {
				c.noteSize(p, v.id, spec.Size)
			}
			c.afterResyncStep(v, rs, p, ev.Err, func(tv *catalog.Volume) { c.copyMissed(v, tv, rs, p) })
		})
	default:
		c.copyMissed(v, tv, rs, p)
	}
}

// recreateReplica replaces a foreign replica by an empty one, and makes the mirror copy everything to it. Before that,
// the catalog records that the replica has no snapshots any more. Otherwise the leader could meanwhile remove another
// replica in the belief that this one still has the same snapshots, and the snapshots would be lost (invariant 27).
func (c *Core) recreateReplica(v *vol, tv *catalog.Volume, rs *resync, p catalog.Place, why string) {
	reset := func(tv *catalog.Volume) {
		spec := specOf(tv, p)
		if rs.source.isLost {
			spec.Source = peer.CloneSource{}
		}
		c.resetReplica(v, rs, p, why, spec)
	}
	has := c.snapshots.wholeIn(tv, p.Pool)
	if len(has) == 0 {
		reset(tv)
		return
	}
	rs.recreating, rs.loses = true, c.snapshots.lostSnapshotArgs(tv, p.Node)
	has = slices.DeleteFunc(has, func(x ids.ID) bool { return c.snapshots.isCorrupt(v.id, p, x) })
	c.propose(catalog.SetCompleteSnapshots{Epoch: c.current.epoch, Volume: v.id, Pool: p.Pool}, func(d Decided) {
		c.afterResyncStep(v, rs, p, d.Err, func(tv *catalog.Volume) {
			if c.snapshots.wouldLose(tv, p, has) { // another replica that had them was removed just before
				c.endResync(v, rs, ErrOnlyCopy)
				return
			}
			reset(tv)
		})
	})
}

// resetReplica replaces a replica by a new one, and makes the mirror copy to it. A new replica of a clone starts with
// the content of the source snapshot if its pool has that snapshot. Otherwise it starts empty.
func (c *Core) resetReplica(v *vol, rs *resync, p catalog.Place, why string, spec peer.Spec) {
	a := rs.loses
	a.Case, a.Why = event.Full, why
	if !spec.Source.IsZero() {
		a.Case = event.FromSource
	}
	c.logEvent(event.ResyncStarted, v.id, p.Node, a)
	rs.loses = event.Args{}
	reset := replicaErasure{volume: v.id, place: p, reason: erasure.Unusable, replacement: spec}
	c.erase(reset, func(ev CommandDone) {
		var rep peer.FencedReplica
		if ev.Err == nil { // even if the resync ends now, Core must know the replica, or nobody would delete it
			rep = c.noteReplicaCreated(p, spec)
		}
		if errors.Is(ev.Err, peer.ErrNoSource) && c.mayContinueResync(v, rs, p) {
			spec.Source = peer.CloneSource{}
			c.resetReplica(v, rs, p, "its pool does not have that snapshot", spec)
			return
		}
		c.afterResyncStep(v, rs, p, ev.Err, func(tv *catalog.Volume) {
			c.emit(StartResync{Volume: v.id, Member: Member{Place: p, Replica: rep}, Empty: spec.Source.IsZero(),
				Accepted: c.provenEpochs(p), MayPoison: c.mayPoison(tv, rs), IsNew: true})
		})
	})
}

// copyMissed makes the mirror copy the data that a replica lacks.
func (c *Core) copyMissed(v *vol, tv *catalog.Volume, rs *resync, p catalog.Place) {
	kind, rep, why := c.assessReplica(tv, p)
	if kind == foreign || kind == unfenced || rep.Spec.Size < tv.Size {
		c.endResync(v, rs, fmt.Errorf("%w: %s", ErrUnusable, why))
		return
	}
	c.logEvent(event.ResyncStarted, v.id, p.Node, event.Args{})
	rep.Durable = knownDurable(tv, &rep)
	behind, _ := tv.StaleReplicaIn(p.Pool)
	isAhead := c.snapshots.isRescued(tv, p) && !rs.isCompared
	c.emit(StartResync{Volume: v.id, Member: Member{Place: p, Replica: rep}, Accepted: c.provenEpochs(p),
		Ahead: isAhead, Rejoins: behind.Rejoins,
		MayPoison: c.mayPoison(tv, rs), KeptIn: c.keptSnapshots(tv, p), BadSectors: rs.unread.badSectors(),
		IsNew:    !behind.Synced && !behind.Rejoins,
		Unpruned: rs.fullFailures >= maxFull && c.snapshots.awaitsPruning(tv.ID, p)})
}

// provenEpochs returns the epochs that the pool of a replica has recorded, from which the mirror decides whether a
// partial resync is enough. The result is empty if this node has found that the pool's disk was reverted, because such
// a pool may list an epoch whose writes it has lost.
func (c *Core) provenEpochs(p catalog.Place) []peer.EpochRange {
	pl := c.fencedPool(p)
	if pl == nil || len(c.distrusted[p.Pool]) > 0 {
		return nil
	}
	return pl.Accepted
}

// specOf describes a new replica of a volume. If the volume is a clone, the replica starts with the content of the
// source snapshot.
func specOf(v *catalog.Volume, p catalog.Place) peer.Spec {
	return peer.Spec{Volume: v.ID, Lineage: v.Lineage, Pool: p.Pool, Size: v.Size, Region: v.Region,
		Logical: v.Logical, Source: sourceOf(v)}
}

// grownSpec describes a replica after it was made as large as its volume. A replica that was adopted by volume force
// keeps its own lineage.
func grownSpec(v *catalog.Volume, p catalog.Place, rep peer.FencedReplica) peer.Spec {
	spec := specOf(v, p)
	spec.Source = rep.Spec.Source
	if !rep.Spec.Lineage.IsZero() {
		spec.Lineage = rep.Spec.Lineage
	}
	return spec
}
