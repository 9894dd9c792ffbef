package controller

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/event"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/mirror"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// FlattenVolume makes the replicas of a clone copy everything that they still read from its source. The copy is made
// in the background while the clone is served. When it is complete, the clone does not need its source any more. The
// Reply comes at once. If the volume reads no source, nothing is done.
type FlattenVolume struct {
	Request uint64
	Volume  ids.Volume
	Stop    bool // stop the copy instead; what was copied stays copied
}

// FlattenEnded says that a mirror's flatten of a clone has finished, has failed or was stopped.
type FlattenEnded struct {
	Volume ids.Volume
	Epoch  peer.Epoch
	Status mirror.FlattenStatus
	Err    error
}

func (ev FlattenVolume) apply(c *Core) { c.flattenVolume(ev) }
func (ev FlattenEnded) apply(c *Core)  { c.flattenEnded(ev) }

// FlattenVolume makes a clone independent of its source. Controller sets Request.
func (r *Controller) FlattenVolume(ctx context.Context, req FlattenVolume) error {
	_, err := r.submitRequest(ctx, func(id uint64) Event { req.Request = id; return req })
	return err
}

// flatten tells the mirror of a clone to start or stop copying the data that the clone shares with its source. The lock
// of Controller is held.
func (r *Controller) flatten(e Flatten) {
	r.callMirror(e.Volume, func(m Mirror) {
		if e.Stop {
			m.StopFlatten()
		} else if err := m.StartFlatten(); err != nil {
			r.step(FlattenEnded{Volume: e.Volume, Epoch: e.Epoch, Err: err})
		}
	})
}

// cloneState is the state of the flatten of a clone. Its field next is also used to retry the deletion of a hidden
// volume.
type cloneState struct {
	running          bool // the mirror makes the replicas copy what they read from the source
	detachesInFlight int  // replicas that were told to forget their source, and have not answered
	detachSent       bool // DetachSource was sent since the last flatten, and since the last replica has joined
	// While the outcome of an EndSource is unknown, ending is the volume's version in that command. Otherwise it is 0.
	ending       uint64
	next         retryTask  // the next flatten, or the proposal that ends the source
	spaceWait    spaceWait  // the next flatten waits for space
	err          string     // why the last flatten has failed; empty: it has not
	scrubWholeOn []ids.Node // the nodes in the last ScrubWhole effect that the mirror was sent
}

// isEnding tells whether an EndSource may still be applied. Meanwhile no new replica of the clone may be created that
// reads from the source snapshot. Once the volume's version differs from the one in the EndSource, the command either
// was applied or will be rejected.
func (k *cloneState) isEnding(tv *catalog.Volume) bool { return k.ending == tv.Version }

// maxFlattens is how many clones are flattened at the same time.
const maxFlattens = 2

// flattenVolume handles an admin's request to flatten a clone. The leader remembers it until the clone is flattened.
func (c *Core) flattenVolume(ev FlattenVolume) {
	reply := Reply{Request: ev.Request}
	tv := c.byID[ev.Volume]
	switch {
	case !c.hasTakenOver():
		reply.Err = ErrNotLeading
	// A hidden volume may be flattened while clones read it, because that makes their chain shorter.
	case tv == nil || tv.Hidden != nil && !c.view.HasClones(tv.ID):
		reply.Err = ErrUnknownVolume
	case tv.Source == nil:
	case c.current.vols[tv.ID].stage != open:
		reply.Err = c.current.vols[tv.ID].notServed()
	case ev.Stop:
		delete(c.autoMoves.flatten, tv.ID)
		if c.current.vols[tv.ID].clone.running {
			c.emit(Flatten{Volume: tv.ID, Epoch: c.current.epoch, Stop: true})
		}
	default:
		c.autoMoves.flatten[tv.ID] = true
		k := &c.current.vols[tv.ID].clone
		k.next.pause, k.spaceWait = backoff{}, spaceWait{}
		c.current.clones.dueNow()
	}
	c.emit(reply)
}

// driveClones does the next step for all clones that are to be flattened, or that do not need their source any more. It
// also deletes volumes that were only kept for their clones.
func (c *Core) driveClones() {
	cur := c.current
	if c.isHandingOver() || !cur.clones.begin(c.common) {
		return
	}
	running := 0
	for _, v := range cur.list {
		if v.clone.running {
			running++
		}
	}
	for i := range c.view.Volumes {
		tv := &c.view.Volumes[i]
		v := cur.vols[tv.ID]
		switch {
		case tv.Hidden != nil && tv.Hidden.Purged && !c.hasClones(tv.ID):
			c.purgeHidden(v, tv)
		case v.stage == open && c.driveClone(v, tv, running < maxFlattens):
			running++
		}
	}
	c.wakeAt(cur.clones.at)
}

// linkedReplicas lists the replicas of a volume that read a source. isSure is false if there may be others, because a
// node or a pool is offline, or a replica has to be recreated.
func (c *Core) linkedReplicas(tv *catalog.Volume) (out []catalog.Place, isSure bool) {
	isSure = true
	for _, p := range tv.Replicas {
		rep, isFound := c.current.replicaAt(p, tv.ID)
		if !rep.Spec.Source.IsZero() {
			out = append(out, p)
		}
		isSure = isSure && isFound && !rep.Foreign && tv.Owns(p.Pool, rep.Spec.Lineage)
	}
	return out, isSure
}

// driveClone takes the next action that makes a clone independent: it flattens the clone, detaches its replicas from
// the source snapshot, or removes the source from the clone's catalog entry. It returns true if it has started a
// flatten. It starts none unless the parameter mayBegin is true.
func (c *Core) driveClone(v *vol, tv *catalog.Volume, mayBegin bool) (begun bool) {
	k := &v.clone
	linked, isSure := c.linkedReplicas(tv)
	if tv.Source == nil && len(linked) == 0 {
		delete(c.autoMoves.flatten, tv.ID)
		return false
	}
	c.scrubWhole(v, tv, linked)
	members := slices.DeleteFunc(slices.Clone(linked), func(p catalog.Place) bool {
		return !slices.Contains(tv.InSync, p)
	})
	switch {
	case k.running || k.detachesInFlight > 0 || k.next.busy:
	case len(linked) == 0 || k.isEnding(tv):
		if (isSure && !v.isResyncing() || k.isEnding(tv)) && k.next.due(c.now, c.current.clones.dueBy) {
			c.endSource(v, tv)
		}
	case len(members) == 0: // only out-of-sync replicas still read the source: they are flattened once in sync
	// Try to detach first: a former leader may have finished the flatten, or hosts may have overwritten every chunk.
	case !k.detachSent:
		k.detachSent = true
		for _, p := range members {
			c.sendDetachSource(v, p)
		}
	case !c.autoMoves.flatten[tv.ID] && !c.hasUnknownSource(tv, linked):
	case mayBegin && k.next.due(c.now, c.current.clones.dueBy) && c.hasSpaceAgain(&k.spaceWait, c.current.clones.dueBy):
		k.running, k.err = true, ""
		c.emit(Flatten{Volume: v.id, Epoch: c.current.epoch})
		return true
	}
	return false
}

// hasUnknownSource tells whether a replica of the clone reads a source snapshot that the catalog does not list. Nobody
// would ever free such a snapshot, so the clone has to be flattened. After a restore of the catalog, the snapshot may
// still be found on the parent's replicas and be listed again. So if the parent exists, the result is false until the
// catalog has recorded which snapshots the parent's replicas keep.
func (c *Core) hasUnknownSource(tv *catalog.Volume, linked []catalog.Place) bool {
	return slices.ContainsFunc(linked, func(p catalog.Place) bool {
		rep, _ := c.current.replicaAt(p, tv.ID)
		src := rep.Spec.Source
		parent := c.byID[src.Volume]
		_, isListed := snapshotIn(c.view, src.Volume, src.Point)
		if tv.Source == nil || parent == nil || isListed {
			return tv.Source == nil || parent == nil
		}
		isKnown := c.isServed(parent.ID) && !slices.ContainsFunc(parent.Replicas, func(q catalog.Place) bool {
			return !c.snapshots.isAligned(parent.ID, q)
		})
		if !isKnown {
			c.current.clones.dueBy(c.now + resyncMax)
		}
		return isKnown
	})
}

// sendDetachSource tells a member of a clone to detach from its source snapshot. The member refuses if it still reads
// some bytes from the snapshot. The answer is ignored if the member has left the in-sync set by then, because the
// replica may have been recreated since.
func (c *Core) sendDetachSource(v *vol, p catalog.Place) {
	v.clone.detachesInFlight++
	c.send(p, peer.Command{Kind: peer.DetachSource, Volume: v.id}, func(ev CommandDone) {
		v.clone.detachesInFlight--
		c.current.clones.dueNow()
		tv := c.byID[v.id]
		isMember := tv != nil && slices.Contains(tv.InSync, p) && v.resyncOf(p.Node) == nil
		if rep, isFound := c.current.replicaAt(p, v.id); ev.Err == nil && isFound && isMember {
			rep.Spec.Source = peer.CloneSource{}
			c.fencedPool(p).put(rep)
			if linked, _ := c.linkedReplicas(tv); len(linked) == 0 {
				v.clone.next.pause = backoff{} // That pause was for another flatten, and none is needed.
			}
		}
	})
}

// flattenEnded is called when a mirror has ended a flatten. The replicas are then told to detach from the source
// snapshot. If one of them still reads from it, the flatten is repeated after a pause.
func (c *Core) flattenEnded(ev FlattenEnded) {
	v := c.volumeOfMirror(ev.Volume, ev.Epoch)
	if v == nil || !v.clone.running {
		return
	}
	k := &v.clone
	k.running, k.detachSent, k.err = false, false, ""
	switch {
	case errors.Is(ev.Err, mirror.ErrStopped):
	case ev.Err != nil:
		k.err = ev.Err.Error()
	case ev.Status.Left > 0:
		k.err = fmt.Sprintf("no replica can read some of the snapshot, in %d KiB of the volume; the rest is copied",
			ev.Status.Left>>10)
	}
	switch tv := c.byID[v.id]; {
	case errors.Is(ev.Err, peer.ErrNoSpace) && tv != nil:
		k.spaceWait.begin(c.now, poolsOf(tv.InSync), 0) // what it has copied stays, so any space helps
	case ev.Err != nil:
		k.next.pause.increase(c.now, resyncMin, resyncMax)
	default:
		k.next.pause.increase(c.now, resyncMin, maxCopyBackoff)
	}
	c.current.clones.dueNow()
}

// endSource makes the catalog record that no replica of a clone reads its source any more.
func (c *Core) endSource(v *vol, tv *catalog.Volume) {
	k, was := &v.clone, c.cloneOriginArgs(tv)
	k.ending = tv.Version
	c.proposeAttempt(&k.next, catalog.EndSource{Epoch: c.current.epoch, Volume: v.id, Version: tv.Version},
		func(d Decided) {
			if resultOf(d.Err) != unknown { // otherwise it is proposed again, until the outcome is known
				k.ending = 0
			}
			c.current.clones.dueNow()
			c.current.resync.dueNow()
			if d.Err == nil {
				delete(c.autoMoves.flatten, v.id)
				c.logEvent(event.VolumeFlattened, v.id, ids.Node{}, was)
			}
		})
}

// scrubWhole tells the mirror of a clone on which nodes a scrub also has to read the data that the clone shares with
// its source. Usually the parent's scrub checks that data, but on these nodes the parent has no replica in the pool any
// more.
func (c *Core) scrubWhole(v *vol, tv *catalog.Volume, linked []catalog.Place) {
	var nodes []ids.Node
	parent, _ := c.sourceFor(tv)
	for _, p := range linked {
		if parent == nil || !slices.Contains(parent.Replicas, p) {
			nodes = append(nodes, p.Node)
		}
	}
	if !slices.Equal(nodes, v.clone.scrubWholeOn) {
		v.clone.scrubWholeOn = nodes
		c.emit(ScrubWhole{Volume: v.id, Nodes: nodes})
	}
}

// flattenStatus returns the progress of a flatten, as far as Core knows it, and why the last one has failed.
func (c *Core) flattenStatus(v *vol, tv *catalog.Volume) (st *mirror.FlattenStatus, err string) {
	if v.clone.running || c.autoMoves.flatten[tv.ID] {
		st = &mirror.FlattenStatus{Total: tv.Size}
	}
	return st, v.clone.err
}
