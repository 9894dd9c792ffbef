package controller

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/event"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/mirror"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// If all in-sync replicas of a volume are lost or out of reach, an admin may force the volume to resume from another
// replica. The writes that this replica lacks are lost. There is no other way to accept such a loss. See "Force" in
// DESIGN.md.

// pendingForce is a ForceVolume whose command is proposed.
type pendingForce struct {
	request uint64      // the number of the admin's request
	volume  ids.Volume  // the volume that is forced
	lineage ids.Lineage // the volume's new lineage: if the catalog has it, the command was applied
}

// ForceCandidate describes a replica that an admin could choose for volume force.
type ForceCandidate struct {
	Place  catalog.Place
	InSync bool                 // it is in sync according to the catalog, or to the backup if Restored
	Fenced bool                 // the replica obeys this leader alone: nobody else can serve it
	Epoch  peer.Epoch           // the newest epoch that its pool had accepted before the present one; 0: not known
	Seq    peer.Seq             // the highest sequence number that it ever recorded; 0: not known
	Behind catalog.StaleReplica // what it may lack if it is not InSync; zero: not known
	Size   int64                // bytes; 0: not known. If the volume is larger, the rest will read as zeros
	Active int                  // the number of regions that may differ from other replicas
	// Reverted says that the replica's disk was put back to an earlier state. Its pool does not know the epoch under
	// which the replica was last served, or the replica is misplaced, or it is behind its progress mark.
	Reverted bool
	Why      string // why the volume cannot go on with the replica; empty if it can
	// FormerLineage says that the replica is unchanged since an earlier force has chosen another one.
	FormerLineage bool
	Rollback      RollbackOutcome

	// Restored says that the catalog was restored from a backup, so it does not know what happened to the volume
	// since. The fields below are set only if Restored is true. They come from what the replicas have recorded about
	// each other.
	Restored     bool
	OtherLineage bool            // the replica's lineage is not the one in the backup, but an older or a newer one
	Silent       bool            // it has not reported its record of the other replicas
	Lacks        bool            // another replica has writes that this one lacks
	DisputedBy   []catalog.Place // replicas that have this one on record as not in sync
	InSyncWith   []catalog.Place // replicas that were in sync with this one to the end
	Missing      []catalog.Place // replicas that this one has on record as in sync, but that were not found
	Absent       []catalog.Place // replicas that this one has on record as not in sync
}

// Complete tells whether the replica is consistent, which means that all its content is from a single moment: the
// present, the moment at which it left the in-sync set, or the moment to which its disk was reverted. After a restore
// of the catalog, a replica that another one has recorded as out of sync does not count as complete.
func (k *ForceCandidate) Complete() bool {
	return !k.mayLackOldWrites() && k.Rollback != RollbackHalfDone
}

// IsUnfinishedCopy tells whether the catalog knows that the replica was never in sync, or that its resync has begun.
func (k *ForceCandidate) IsUnfinishedCopy() bool {
	if k.Restored && k.Behind.Pool.IsZero() {
		return false
	}

	return !k.InSync && !k.Behind.Complete()
}

// mayLackOldWrites tells whether the replica may lack writes that are older than its newest one.
func (k *ForceCandidate) mayLackOldWrites() bool {
	return k.IsUnfinishedCopy() || k.Lacks || k.Silent || len(k.DisputedBy) > 0
}

// checkUnmixed returns ErrIncomplete if the catalog shows that a replica may have blocks of different moments.
func (c *Core) checkUnmixed(k ForceCandidate) error {
	node := c.nodeName(k.Place.Node)

	switch {
	case k.IsUnfinishedCopy():
		return fmt.Errorf("%w: the replica on node %s", ErrIncomplete, node)
	case k.Rollback == RollbackHalfDone:
		return fmt.Errorf("%w: the replica on node %s may be half rolled back", ErrIncomplete, node)
	}

	return nil
}

// ForceCandidates describes the replicas of a volume. The error says why the volume cannot be forced now:
// ErrNotLeading, ErrUnknownVolume, ErrBusy, ErrEarly or ErrServed.
func (c *Core) ForceCandidates(id ids.Volume) ([]ForceCandidate, error) {
	tv, err := c.mayForce(id)
	if tv == nil {
		return nil, err
	}
	if tv.Foreign {
		return c.restoredCandidates(tv), err
	}
	var out []ForceCandidate
	for _, listed := range tv.Replicas {
		k := c.listedCandidate(tv, listed)
		tv, p := c.asRelocated(tv, listed)
		last := tv.LastServed
		if !k.InSync {
			last = k.Behind.Epoch
		}
		rep, why := c.checkAdoptable(tv, p, listed)
		if pl := c.fencedPool(p); pl != nil {
			k.Fenced, k.Seq, k.Size, k.Active = true, rep.Seq, rep.Spec.Size, rep.Active
			k.Reverted = p != listed || last != 0 && last != c.current.epoch && !peer.ContainsEpoch(pl.Accepted, last)
			k.Reverted = k.Reverted || (why == "" && c.hasCurrentReport(tv, p) && isBehindMark(tv, p, rep))
			if n := len(pl.Accepted); n > 0 {
				k.Epoch = pl.Accepted[n-1].Hi
			}
		}
		k.Why, k.FormerLineage = why, why == "" && !tv.Owns(p.Pool, rep.Spec.Lineage)
		out = append(out, k)
	}
	return out, err
}

// listedCandidate returns what the catalog knows of the replica that it lists at a place.
func (c *Core) listedCandidate(tv *catalog.Volume, listed catalog.Place) ForceCandidate {
	k := ForceCandidate{InSync: hasPlaceOn(tv.InSync, listed.Node), Rollback: c.rollbackOutcome(tv, listed.Pool)}
	k.Behind, _ = tv.StaleReplicaIn(listed.Pool)
	_, k.Place = c.asRelocated(tv, listed)

	return k
}

// mayForce finds a volume. The error says why it cannot be forced now.
func (c *Core) mayForce(id ids.Volume) (*catalog.Volume, error) {
	if !c.hasTakenOver() {
		return nil, ErrNotLeading
	}
	tv := c.byID[id]
	if tv == nil {
		return nil, ErrUnknownVolume
	}
	switch v := c.current.vols[id]; {
	case c.isForcing(id):
		return tv, fmt.Errorf("%w: volume %s is being forced", ErrBusy, tv.Name)
	case v.stage == ended:
		return tv, fmt.Errorf("%w: volume %s: %s", ErrEarly, tv.Name, v.reason)
	case v.stage == open && c.allMembersUnreachable(tv):
	case v.stage > idle:
		return tv, fmt.Errorf("%w: volume %s", ErrServed, tv.Name)
	case v.awaitsRecords(c.now):
		return tv, fmt.Errorf("%w: volume %s: its replicas are being asked what they know of each other", ErrEarly,
			tv.Name)
	case tv.Foreign && c.isStillFencing():
		return tv, fmt.Errorf("%w: volume %s: nodes are being fenced that may have its replicas", ErrEarly, tv.Name)
	case c.isHandingOver() || v.adopt.busy || v.state != Waits && v.state != NeedsForce:
		return tv, fmt.Errorf("%w: volume %s: %s", ErrEarly, tv.Name, v.reason)
	}
	return tv, nil
}

// forceGrace is the longest time after a take-over for which a force of a restored volume is refused. Nodes and pools
// with a better replica may still appear in that time.
const forceGrace = 5 * time.Second

// isStillFencing tells whether the leader is still waiting to fence some node or pool after its take-over. Meanwhile
// volume force of a restored volume is refused, because that node or pool may have a newer replica.
func (c *Core) isStillFencing() bool {
	return c.now < c.current.began+forceGrace && slices.ContainsFunc(c.current.order, func(n *node) bool {
		whole := n.up && !slices.ContainsFunc(n.expect, func(p ids.Pool) bool {
			return n.pools[p] == nil || n.pools[p].Busy
		})
		return !whole && c.now < c.current.fenceDeadline(ids.Volume{}, n.id)
	})
}

// allMembersUnreachable tells whether all in-sync members of a volume have been unreachable past their fenceDeadline. A
// reachable member that has restarted is ignored, because it may have lost writes that it had only in memory. The
// result can be true while the volume's mirror is open: the mirror is then holding hosts' I/O, or has had no I/O.
func (c *Core) allMembersUnreachable(tv *catalog.Volume) bool {
	away := false
	for _, p := range tv.InSync {
		if pl := c.fencedPool(p); pl != nil && !c.isMisplaced(tv, p) {
			if !isRestarted(tv, p.Pool, pl.replicas[tv.ID].Incarnation) {
				return false
			}
			continue
		}
		if c.now < c.current.fenceDeadline(tv.ID, p.Node) {
			return false
		}
		away = true
	}
	return away
}

// checkAdoptable returns the reason why volume force cannot choose a replica, or "" if it can. A replica that is stale,
// or smaller than the volume, may be chosen: that is what force is for. The parameter p is the replica's actual place,
// and the parameter listed is its place in the catalog.
func (c *Core) checkAdoptable(tv *catalog.Volume, p, listed catalog.Place) (peer.FencedReplica, string) {
	k, rep, why := c.assessReplica(tv, p)
	switch {
	case k == unfenced:
		return rep, "its node or pool cannot be reached"
	case k == foreign && !c.isAdoptableFormer(tv, p, rep):
		return rep, why
	case p != listed && !c.mayRelocate(p):
		return rep, "it is in a pool that was removed: add that again with pmsapp pool add"
	}
	return rep, ""
}

// isAdoptableFormer tells whether volume force may choose a replica of a former lineage that still waits for its
// resync. If the members are lost meanwhile, it is the last copy.
func (c *Core) isAdoptableFormer(tv *catalog.Volume, p catalog.Place, rep peer.FencedReplica) bool {
	b, isBehind := tv.StaleReplicaIn(p.Pool)

	return isBehind && !b.Synced && c.canRejoin(tv, p) && rep.Spec.Size <= tv.Size
}

// forceVolume handles an admin's request to resume a volume from one chosen replica.
func (c *Core) forceVolume(ev ForceVolume) {
	reply := func(err error) { c.emit(Reply{Request: ev.Request, Err: err}) }
	tv, err := c.mayForce(ev.Volume)
	switch {
	case tv != nil && tv.Lineage == ev.Lineage: // a repeated request
		reply(nil)
		return
	case err != nil:
		reply(err)
		return
	case ev.Lineage.IsZero():
		reply(fmt.Errorf("%w: a lineage is needed", ErrInvalid))
		return
	case ev.OnlyIfAgreed && !c.replicasAgree(tv):
		reply(fmt.Errorf("%w: the replicas of %s do not all answer and agree", ErrUnusable, tv.Name))
		return
	case tv.Foreign:
		if err := c.forceRestored(tv, ev); err != nil {
			reply(err)
		}
		return
	}
	for _, listed := range tv.Replicas {
		k := c.listedCandidate(tv, listed)
		tv, p := c.asRelocated(tv, listed)
		if p.Node != ev.Node || !ev.Pool.IsZero() && p.Pool != ev.Pool {
			continue
		}
		rep, why := c.checkAdoptable(tv, p, listed)
		if why != "" {
			reply(fmt.Errorf("%w: the replica on node %s: %s", ErrUnusable, c.nodeName(p.Node), why))
			return
		}
		if err := c.checkUnmixed(k); err != nil && !ev.Incomplete {
			reply(err)
			return
		}
		c.closeToForce(c.current.vols[tv.ID])
		f := catalog.ForceVolume{Epoch: c.current.epoch, Volume: tv.ID, Version: tv.Version, Place: p,
			From: rep.Spec.Lineage, Lineage: ev.Lineage, Incomplete: ev.Incomplete, Short: rep.Spec.Size < tv.Size,
			NextIntentSeq: nextSeqAtForce(k, rep),
			FormerLineage: !tv.Owns(p.Pool, rep.Spec.Lineage)}
		if p != listed {
			f.Listed = listed.Pool
		}
		c.proposeForce(ev, f)
		return
	}
	reply(ErrUnknownVolume)
}

// proposeForce proposes to force the volume. If the command is applied, the epoch ends, and endForcing answers the
// admin.
func (c *Core) proposeForce(ev ForceVolume, f catalog.ForceVolume) {
	f.Proof, f.Tree = ev.Proof, ev.Tree
	c.current.forcing = append(c.current.forcing, pendingForce{ev.Request, ev.Volume, ev.Lineage})
	propose := func() { c.propose(f, func(d Decided) { c.forceDecided(ev, d.Err) }) }

	tv := c.byID[ev.Volume]
	if !tv.Foreign || !tv.IsBeingOverwritten() || f.KeepContent {
		propose()
		return
	}

	// The former cluster may have finished the rollback or restore, and hosts may have written since. So the replica
	// keeps a last state before that work is repeated, which becomes a snapshot after the force (isLastState).
	point := ids.ID(ev.Lineage)
	copy(point[:], lastStatePrefix(f.From, f.Place.Pool))
	c.persistPoint(replicaKey{tv.ID, f.Place}, point, func() bool { return true }, func(err error) {
		if err != nil && !ev.Incomplete {
			c.forceDecided(ev, fmt.Errorf("no snapshot can keep the present content of %s (--incomplete accepts "+
				"that): %w", tv.Name, err))
			return
		}

		propose()
	})
}

// closeToForce closes the mirror of a volume, if it has one. Otherwise, if the members came back now, the mirror
// could acknowledge writes that the force then loses. No mirror is opened for the volume before the next epoch.
func (c *Core) closeToForce(v *vol) {
	if !v.hasMirror() {
		return
	}
	c.emit(CloseMirror{Volume: v.id, Cause: "the volume is being forced"})
	v.stage, v.state, v.reason = ended, Waits, "it is being forced"
	for _, rs := range v.resyncs {
		c.endResync(v, rs, mirror.ErrStopped)
	}
}

// isForcing tells whether a command that forces a volume is proposed.
func (c *Core) isForcing(id ids.Volume) bool {
	return slices.ContainsFunc(c.current.forcing, func(f pendingForce) bool { return f.volume == id })
}

// forceDecided is called with the outcome of the catalog command ForceVolume. It answers the admin if the command was
// rejected, or if its outcome is unknown.
func (c *Core) forceDecided(ev ForceVolume, err error) {
	for i, f := range c.current.forcing {
		if f.request != ev.Request {
			continue
		}
		c.current.forcing = append(c.current.forcing[:i:i], c.current.forcing[i+1:]...)
		if err == nil || errors.Is(err, catalog.ErrUnknown) {
			err = fmt.Errorf("%w: the outcome is not known", catalog.ErrUnknown)
		}
		c.emit(Reply{Request: ev.Request, Err: err})
		if v := c.current.vols[ev.Volume]; v != nil && v.stage == ended {
			c.endEpoch("a volume was closed to be forced, and was not")
		}
		return
	}
}

// endForcing is called when an epoch ends. It answers the admins who force volumes. A force that is applied always
// ends the epoch, so that the volume is fenced and judged again.
func (c *Core) endForcing(cur *epochState, err error) {
	isLogged := make(map[ids.Lineage]bool) // a request may be in the list twice
	for _, f := range cur.forcing {
		if tv := c.byID[f.volume]; tv != nil && tv.Lineage == f.lineage {
			if !isLogged[f.lineage] {
				isLogged[f.lineage] = true
				a := event.Args{Node: c.nodeName(tv.InSync[0].Node)}
				if tv.Adopted.NextIntentSeq != 0 {
					a.Case = event.Diverged
				}
				c.logEvent(event.VolumeForced, f.volume, ids.Node{}, a)
			}
			c.emit(Reply{Request: f.request})
			continue
		}
		c.emit(Reply{Request: f.request, Err: err})
	}
}

// growAdopted makes the replica to which a volume was forced as large as the volume, if it is smaller. It returns
// true while the volume cannot be served because of that.
func (c *Core) growAdopted(tv *catalog.Volume, v *vol, j *memberVerdicts) bool {
	i := slices.IndexFunc(tv.InSync, func(p catalog.Place) bool { return mayBeSmaller(tv, p) })
	if i < 0 || j.reps[i].Spec.Size >= tv.Size {
		return false
	}
	if v.adopt.due(c.now, c.current.judge.dueBy) {
		v.state, v.reason = TakingOver, "the replica that was adopted is made as large as the volume"
		p := tv.InSync[i]
		c.sendAttempt(&v.adopt, p, peer.Command{Kind: peer.Grow, Volume: v.id, Spec: grownSpec(tv, p, j.reps[i])},
			func(ev CommandDone) { c.adoptedGrown(v, p, ev.Err) })
	}
	return true
}

// adoptedGrown is called when the replica to which a volume was forced was made larger, or could not be.
func (c *Core) adoptedGrown(v *vol, p catalog.Place, err error) {
	tv := c.byID[v.id]
	switch {
	case tv == nil:
	case err != nil:
		v.state, v.reason = Waits, fmt.Sprintf("the replica that was adopted cannot be made as large as the volume: %v",
			err)
	default:
		c.noteSize(p, tv.ID, tv.Size)
	}
	c.current.judge.dueNow()
}
