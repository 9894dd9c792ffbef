package controller

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/event"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// replicaRequest is a request to add or remove a replica, by an admin or by the leader itself. A volume has one such
// request at a time. It is fulfilled when the catalog lists the change. If a replica is added, its data is copied after
// that.
type replicaRequest struct {
	request uint64 // the number of the admin's request; 0: the leader itself wants it
	why     string // catalog.WhyAsked or a similar constant
	tries   int    // counts the proposals with an unknown outcome or an outdated version

	// If the field place is set, a replica is to be added there. If the field instead is set, too, it names the node
	// whose replica is removed when the new one is in sync.
	place   catalog.Place
	instead ids.Node
	limits  []catalog.ProvisionLimit

	// Before a kept replica is reinstated, it is told to keep its last state.
	hasLastState      bool // it has done so, or has no space for that
	lastStateFailures int

	// If the field place is zero, the field node names the node whose replica is to be removed. If the field stays is
	// set, too, the removal cancels a move: the removed replica is the move's destination, and stays names the node
	// whose replica it was meant to replace.
	node  ids.Node
	stays ids.Node
}

// replicaChange is what is under way to add, move or remove replicas of a volume.
type replicaChange struct {
	request *replicaRequest // nil: there is none
	// The task next runs the change's next action: a Raft proposal, or the deletion of an old replica on the node that
	// is to get a new one.
	next    retryTask
	retires ids.Node      // the member that the mirror was last told to remove
	retired time.Duration // when the mirror was told that
	loses   event.Args    // names the snapshots that are lost with the replica which is removed

	relocation *catalog.RelocateReplica // the last proposed relocation, until the catalog shows it
	// failedAdd counts the leader's own failed attempts to add a replica. failedDelete counts those to delete a former
	// replica that is in the way.
	failedAdd, failedDelete failureStreak
}

// replicaKey identifies a replica of a volume, or a place where one was.
type replicaKey struct {
	volume ids.Volume
	place  catalog.Place
}

const (
	// retireEvery is the interval at which the leader repeats its request that a mirror remove a member or stop a
	// resync.
	retireEvery = time.Second
	// maxRequestTries is how many times the proposal to add or remove a replica is retried after an unknown outcome or
	// a version conflict. Then the request fails with ErrBusy.
	maxRequestTries = 10
)

// addReplica handles an admin's request to add a replica to a volume.
func (c *Core) addReplica(ev AddReplica) {
	w, err := c.checkAddReplica(&ev)
	if err != nil || w == nil {
		c.emit(Reply{Request: ev.Request, Err: err})
		return
	}
	c.current.vols[ev.Volume].change.request = w
	c.current.places.dueNow()
}

// checkAddReplica validates an admin's request to add a replica, and chooses the node and pool for it. If the request
// was carried out before, it returns neither a replicaRequest nor an error.
func (c *Core) checkAddReplica(ev *AddReplica) (*replicaRequest, error) {
	tv, err := c.changeableVolume(ev.Volume)
	if err != nil {
		return nil, err
	}
	staying := len(tv.Replicas) - len(tv.Leaving)
	if l, ok := tv.LeaveOf(ev.Instead); ok {
		if !l.For.IsZero() && (ev.Node.IsZero() || ev.Node == l.For) {
			return nil, nil
		}
		return nil, fmt.Errorf("%w: the replica on node %s leaves already", ErrInProgress, c.nodeName(ev.Instead))
	}
	switch {
	case ev.Instead.IsZero() && (!ev.Node.IsZero() && hasPlaceOn(tv.Replicas, ev.Node) || ev.Replicas > 0 &&
		staying >= ev.Replicas):
		return nil, nil
	case !ev.Instead.IsZero() && !hasPlaceOn(tv.Replicas, ev.Instead):
		return nil, fmt.Errorf("%w: node %s has no replica of %s", ErrUnknownVolume, c.nodeName(ev.Instead), tv.Name)
	case ev.Instead.IsZero() && staying >= catalog.MaxReplicas:
		return nil, fmt.Errorf("%w: %s has %d replicas, no more are allowed", ErrInvalid, tv.Name, catalog.MaxReplicas)
	case len(tv.Replicas) > catalog.MaxReplicas:
		return nil, fmt.Errorf("%w: another replica of %s is on its way out", ErrInProgress, tv.Name)
	case !ev.Node.IsZero() && hasPlaceOn(tv.Replicas, ev.Node):
		return nil, fmt.Errorf("%w: node %s has a replica of %s", ErrInvalid, c.nodeName(ev.Node), tv.Name)
	case !ev.Node.IsZero() && c.beingCleaned(tv, ev.Node):
		return nil, fmt.Errorf("%w: the former replica of %s on node %s is not deleted yet", ErrInProgress, tv.Name,
			c.nodeName(ev.Node))
	}
	place, err := c.placeToAdd(tv, ev)
	if err != nil {
		return nil, err
	}
	return &replicaRequest{request: ev.Request, place: place, instead: ev.Instead, why: ev.Why, limits: ev.Limits}, nil
}

// changeableVolume finds a volume. The error says why its replicas or its size cannot be changed now (invariant 17).
func (c *Core) changeableVolume(id ids.Volume) (*catalog.Volume, error) {
	tv := c.byID[id]
	switch {
	case !c.hasTakenOver():
		return nil, ErrNotLeading
	case tv == nil:
		return nil, ErrUnknownVolume
	}
	switch v := c.current.vols[id]; {
	case v.isSuspended():
		return nil, v.notServed()
	case c.isHandingOver() || v.stage > open || v.change.request != nil || v.resize != nil:
		return nil, ErrBusy
	case v.stage < open:
		return nil, v.notServed()
	}
	return tv, nil
}

// removeReplica handles an admin's request to remove a replica from a volume.
func (c *Core) removeReplica(ev RemoveReplica) {
	tv, err := c.changeableVolume(ev.Volume)
	switch {
	case err != nil:
	// a repeated request
	case !hasPlaceOn(tv.Replicas, ev.Node) && hasPlaceOn(tv.Retired, ev.Node) || tv.Leaves(ev.Node):
		c.snapshots.discardDiverged(tv, ev.Node)
		c.emit(Reply{Request: ev.Request})
		return
	case !hasPlaceOn(tv.Replicas, ev.Node):
		err = ErrUnknownVolume
	case !slices.ContainsFunc(tv.InSync, func(p catalog.Place) bool { return p.Node != ev.Node && !tv.Leaves(p.Node) }):
		err = fmt.Errorf("%w: %s", ErrLast, tv.Name)
	case c.snapshots.mayRemove(tv, ev.Node, ev.Why, removalPlanned) != nil:
		err = c.snapshots.mayRemove(tv, ev.Node, ev.Why, removalPlanned)
	default:
		c.snapshots.discardDiverged(tv, ev.Node)
		c.current.vols[ev.Volume].change.request = &replicaRequest{request: ev.Request, node: ev.Node, why: ev.Why}
		c.current.places.dueNow()
		return
	}
	c.emit(Reply{Request: ev.Request, Err: err})
}

// driveReplicas does the next step for all replicas that are added or removed, and for volumes that are made larger.
func (c *Core) driveReplicas() {
	cur := c.current
	if c.isHandingOver() {
		return
	}
	volumes, isFull := cur.places.beginAny(c.common)
	if volumes == nil {
		return
	}
	c.planMoves(volumes, isFull)
	for tv := range volumes {
		for _, p := range tv.Retired {
			c.cleanPlace(tv, p)
		}
		v := cur.vols[tv.ID]
		c.recallAllDiverged(v, tv)
		c.deleteDuplicates(tv, v)
		c.updateMirrorSize(v, tv)
		c.updateMirrorDurability(v, tv)
		if v.stage == open && v.resize != nil {
			c.driveResize(v, tv)
			continue
		}
		if v.stage == open && !v.change.next.busy &&
			(v.change.request != nil || len(tv.Leaving) > 0 || len(tv.InSync) < len(tv.Replicas)) {
			c.driveReplicaChange(v, tv)
		}
	}
	c.wakeAt(cur.places.at)
}

// driveReplicaChange starts the next change to the replicas of a volume. In order of priority, it fixes a misplaced
// replica, proposes the pending request to add or remove a replica, or removes a replica that is listed as leaving.
func (c *Core) driveReplicaChange(v *vol, tv *catalog.Volume) {
	ch := &v.change
	if !ch.next.due(c.now, c.current.places.dueBy) || c.fixMisplaced(v, tv) {
		return
	}
	if ch.request != nil {
		if c.proposeRequest(v, tv); ch.request != nil {
			return
		}
	}
	for _, l := range tv.Leaving {
		if tv.Leaves(l.Node) && c.driveReplicaRemoval(v, tv, l) {
			return
		}
	}
}

// proposeRequest proposes the change that a request asks for, unless the view shows that it was made, or it is not
// needed any more.
func (c *Core) proposeRequest(v *vol, tv *catalog.Volume) {
	w := v.change.request
	switch {
	case w.place.Pool.IsZero():
		isBack := w.why == catalog.WhyLost && c.fencedPool(placeOf(tv, w.node)) != nil
		l, leaves := tv.LeaveOf(w.stays)
		isNeeded := !w.stays.IsZero() && (!leaves || l.For != w.node) // the replica that was to stay is gone
		if !hasPlaceOn(tv.Replicas, w.node) || tv.Leaves(w.node) || isBack || isNeeded {
			c.endRequest(v, nil)
			return
		}
		c.proposeChange(v, w,
			catalog.RetireReplica{Epoch: c.current.epoch, Volume: v.id, Version: tv.Version, Node: w.node,
				Why: w.why})
	case slices.Contains(tv.Replicas, w.place):
		c.endRequest(v, nil)
	case c.fencedPool(w.place) == nil:
		c.endRequest(v, fmt.Errorf("%w: node %s went offline", ErrNoPlace, c.nodeName(w.place.Node)))
	case c.isGivenUp(w.place):
		c.endRequest(v, fmt.Errorf("%w: the pool of node %s is being emptied now", ErrNoPlace,
			c.nodeName(w.place.Node)))
	default:
		c.proposeAddition(v, tv)
	}
}

// proposeAddition proposes the replica that a request asks for, once its node has no other one of the volume.
func (c *Core) proposeAddition(v *vol, tv *catalog.Volume) {
	w := v.change.request
	add := catalog.AddReplica{Epoch: c.current.epoch, Volume: v.id, Version: tv.Version, Place: w.place,
		Instead: w.instead, Why: w.why, Limits: w.limits}

	if c.mayReinstate(tv, w.place) {
		c.reinstate(v, tv, add)
	} else if !c.clearPlace(v, tv) {
		c.proposeChange(v, w, add)
	}
}

// clearPlace prepares a node for a new replica of a volume. If the node has an old replica of that volume which the
// catalog does not list, clearPlace deletes it, so that it is never mistaken for the new one. It returns false if there
// is no such replica.
func (c *Core) clearPlace(v *vol, tv *catalog.Volume) (begun bool) {
	w := v.change.request
	n := c.current.nodes[w.place.Node]
	for _, id := range n.listed {
		rep, there := n.pools[id].replicas[v.id]
		if !there || n.pools[id].Busy {
			continue
		}
		if !rep.Foreign && rep.Spec.Lineage != tv.Lineage {
			c.endRequest(v, fmt.Errorf("%w: node %s holds a replica of %s of another lineage", ErrInvalid,
				c.nodeName(n.id), tv.Name))
			return true
		}
		at := catalog.Place{Node: n.id, Pool: id}
		if c.isDeleting(at, v.id) {
			c.current.places.dueBy(c.now + retireEvery)
		} else {
			c.eraseAttempt(&v.change.next, surplusAt(at, v.id), func(ev CommandDone) {
				c.placeCleared(v, w, ev.Err)
			})
		}
		return true
	}
	return false
}

// placeCleared is called when the deletion by clearPlace has ended. If it has failed, the request has failed, too.
func (c *Core) placeCleared(v *vol, w *replicaRequest, err error) {
	if v.change.request == w && err != nil {
		c.endRequest(v, fmt.Errorf("delete what is left of an old replica on node %s: %w", c.nodeName(w.place.Node),
			err))
	}
	c.current.places.dueNow()
}

// endRequest ends a request, with or without success, and answers the admin if there is one.
func (c *Core) endRequest(v *vol, err error) {
	w := v.change.request
	v.change.request = nil
	c.current.places.dueFor(c.common, v.id)
	if w.request == 0 && err != nil { // the leader will try it again later
		v.change.next.pause.increase(c.now, resyncMin, resyncMax)
	}
	if err == nil {
		v.change.failedAdd = failureStreak{}
	} else if w.request == 0 && !w.place.Pool.IsZero() {
		c.noteSyncFailure(&v.change.failedAdd, c.byID[v.id], w.place.Node, c.now, err)
	}
	if w.request != 0 {
		c.emit(Reply{Request: w.request, Err: err})
	}
}

// proposeChange proposes the catalog command p, which changes a volume's replicas. The parameter w is the request that
// the command fulfils. It is nil if there is no request, as when a leaving replica is dropped or a misplaced one is
// relocated.
func (c *Core) proposeChange(v *vol, w *replicaRequest, p catalog.Body) {
	c.proposeAttempt(&v.change.next, p, func(d Decided) { c.changeDecided(v, w, p, d.Err) })
}

// changeDecided is called with the outcome of proposeChange. It ends the request w, unless the step has to be proposed
// again. If the volume has another request by now, that one is not touched.
func (c *Core) changeDecided(v *vol, w *replicaRequest, p catalog.Body, err error) {
	what := resultOf(err)
	if what == applied {
		c.logReplicaChange(v, p)
	}
	if _, isReinstatement := p.(catalog.Batch); isReinstatement {
		c.snapshots.refreshVolume(v.id)
	}
	if w == nil || v.change.request != w {
		return
	}
	var rej *catalog.Rejection
	switch {
	case what == unknown || what == outdated:
		if w.tries++; w.tries <= maxRequestTries {
			return // after a pause, the view shows what is still to be done
		}
		err = fmt.Errorf("%w: %w", ErrBusy, err)
	case errors.As(err, &rej) && rej.Why == catalog.LastMember:
		err = fmt.Errorf("%w: %w", ErrLast, err)
	}
	c.endRequest(v, err)
}

// logReplicaChange writes an event about a change that the catalog has applied.
func (c *Core) logReplicaChange(v *vol, p catalog.Body) {
	switch p := p.(type) {
	case catalog.AddReplica:
		var a event.Args
		if !p.Instead.IsZero() {
			a.From = c.nodeName(p.Instead)
		}
		c.logEvent(event.ReplicaAdded, v.id, p.Place.Node, a)
	case catalog.RetireReplica:
		c.logEvent(event.ReplicaLeaves, v.id, p.Node, event.Args{})
	case catalog.DropReplica:
		c.logEvent(event.ReplicaRemoved, v.id, p.Node, v.change.loses)
	}
}

// volumeName returns the name of a volume, even if it is in the trash, or the id if the catalog does not list it.
func (c *common) volumeName(id ids.Volume) string {
	if tv := c.byID[id]; tv != nil {
		return tv.Name
	}
	for _, tv := range c.view.Trashed {
		if tv.ID == id {
			return tv.Name
		}
	}
	return id.String()
}

// driveReplicaRemoval does the next step for a replica that is to be removed now. First the mirror removes it from the
// in-sync set, and then the catalog removes it from the volume. It returns whether a command was proposed.
func (c *Core) driveReplicaRemoval(v *vol, tv *catalog.Volume, l catalog.LeavingReplica) bool {
	ch := &v.change
	switch p := placeOf(tv, l.Node); {
	case c.snapshots.needsRescue(tv, p):
		return c.rescueLeaving(v, tv, p)
	case c.mayHaveUnlistedSnapshots(tv, p):
		return false // when its snapshots are listed, this is tried again
	}
	if err := c.snapshots.mayRemove(tv, l.Node, l.Why, removalDue); err != nil {
		c.logOnlyCopy(tv, l.Node, err)
		return false
	}
	if hasPlaceOn(tv.InSync, l.Node) && c.snapshots.isReceiving(tv, l.For) { // its replacement is not whole yet
		c.current.places.dueBy(c.now + retireEvery)
		return false
	}
	if hasPlaceOn(tv.InSync, l.Node) { // only the mirror may remove a member (invariant 2)
		if ch.retires != l.Node || c.now >= ch.retired+retireEvery {
			ch.retires, ch.retired = l.Node, c.now
			c.noteLeavingBlocks(tv, placeOf(tv, l.Node))
			set := make([]ids.Node, len(tv.InSync))
			for i, p := range tv.InSync {
				set[i] = p.Node
			}
			c.emit(RetireMember{Volume: v.id, Node: l.Node, Set: set})
		}
		c.current.places.dueBy(ch.retired + retireEvery)
		return false
	}
	if slices.Contains(v.uses, l.Node) {
		return false // the mirror does not know of the removal yet, and may still read from the member
	}
	if rs := v.resyncOf(l.Node); rs != nil && rs.running {
		c.emit(StopResync{Volume: v.id, Node: l.Node})
		c.current.places.dueBy(c.now + retireEvery)
		return false
	}
	c.noteExamined(tv, placeOf(tv, l.Node))
	c.noteLeavingBlocks(tv, placeOf(tv, l.Node))
	ch.loses = c.snapshots.lostSnapshotArgs(tv, l.Node)
	c.proposeChange(v, nil,
		catalog.DropReplica{Epoch: c.current.epoch, Volume: v.id, Version: tv.Version, Node: l.Node})
	return true
}

// mayHaveUnlistedSnapshots tells whether the replica at p is from another history of the volume, and may have snapshots
// that the catalog does not list yet. That happens after a restore of the catalog.
func (c *Core) mayHaveUnlistedSnapshots(tv *catalog.Volume, p catalog.Place) bool {
	kind, rep, _ := c.assessReplica(tv, p)
	isWhole := !rep.Spec.Volume.IsZero() && !rep.Foreign
	return kind == foreign && isWhole && !c.snapshots.isAligned(tv.ID, p)
}

// cleanPlace deletes the files of a replica that was removed, as soon as its node can be reached. Then it removes the
// place from the catalog. The place is removed only after the node has confirmed, under this epoch, that the replica is
// gone: either its answer to the fence did not list the replica, or the deletion has succeeded.
func (c *Core) cleanPlace(tv *catalog.Volume, p catalog.Place) {
	pl := c.fencedPool(p)
	if pl == nil {
		c.forgetSuperseded(tv.ID, p)
		return
	}
	key := replicaKey{tv.ID, p}
	k := c.current.cleaning[key]
	if k == nil {
		k = &retryTask{longest: resyncMax}
		c.current.cleaning[key] = k
	}
	if !k.due(c.now, c.current.places.dueBy) || c.isDeleting(p, tv.ID) || c.isCrowdedOut(tv, p) {
		return
	}
	if c.snapshots.needsRescue(tv, p) {
		c.rescueFormerReplica(k, tv, p)
		return
	}
	if c.hasLostSnapshots(tv, p) && c.isServed(tv.ID) {
		c.recallReplica(k, tv, p)
		return
	}
	if c.blocksListedReplica(tv, p) {
		c.supersedeKept(k, tv, p)
		return
	}
	if _, there := pl.replicas[tv.ID]; there {
		if c.mayErase(surplusAt(p, tv.ID)) != nil {
			return // all volumes are checked again when a member returns
		}

		c.eraseAttempt(k, surplusAt(p, tv.ID), func(ev CommandDone) {
			if v := c.current.vols[tv.ID]; v != nil && ev.Err == nil {
				v.change.failedDelete = failureStreak{}
			} else if v != nil && tv.MissingReplicas() > 0 {
				c.noteSyncFailure(&v.change.failedDelete, tv, p.Node, c.now, ev.Err)
			}
			c.current.places.dueFor(c.common, tv.ID)
			if v := c.current.vols[tv.ID]; v != nil && v.stage == open {
				c.current.judge.dueSoon(c.common)
			} else {
				c.current.judge.dueNow()
			}
		})
		return
	}
	c.forgetSuperseded(tv.ID, p)
	name := tv.Name
	c.proposeAttempt(k, catalog.ForgetReplica{Epoch: c.current.epoch, Volume: tv.ID, Place: p}, func(d Decided) {
		if d.Err == nil {
			delete(c.current.cleaning, key)
			delete(c.snapshots.absences, key)
			c.logEvent(event.ReplicaDeleted, tv.ID, p.Node, event.Args{Volume: name})
		}
	})
}

// isLeaving tells whether an out-of-sync replica needs no resync because it is to be removed. If it is being replaced
// by another replica, the result is true only while that replacement is in sync or reachable.
func (c *Core) isLeaving(tv *catalog.Volume, n ids.Node) bool {
	l, ok := tv.LeaveOf(n)
	if !ok {
		return false
	}
	if l.For.IsZero() {
		return true
	}
	return hasPlaceOn(tv.InSync, l.For) || c.fencedPool(placeOf(tv, l.For)) != nil
}
