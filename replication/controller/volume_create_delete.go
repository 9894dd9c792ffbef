package controller

import (
	"fmt"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/event"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// volumeCreation is a volume that is being created. Its replicas are made first, and then the volume is added to the
// catalog (invariant 15).
type volumeCreation struct {
	request  uint64 // the number of the admin's request, which waits for the Reply
	volume   catalog.Volume
	settings []catalog.Body
	limits   []catalog.ProvisionLimit
	tree     catalog.StagedTreeRef
	waiting  int             // how many nodes have not yet answered the command to make a replica
	made     []catalog.Place // replicas that exist
	err      error           // why the first replica that failed could not be made
	commit   retryTask       // the proposal of CreateVolume, which is made when all replicas exist
}

// volumeDeletion is a volume that is being deleted. Its mirror finishes all I/O first, and then the volume is removed
// from the catalog (invariant 17).
type volumeDeletion struct {
	request uint64 // the number of the admin's request, which waits for the Reply
	v       *vol
	name    string
	version uint64        // the volume's version when it was first proposed: it is rejected if that has changed
	keep    time.Duration // how long the volume stays in the trash
	until   time.Duration // when the deletion is given up if the mirror has not finished its I/O
	commit  retryTask     // the proposal of DeleteVolume
	drained bool          // no I/O is under way: the mirror has finished it, or there was no mirror
	// The field unserved says that the volume has no mirror in this epoch, so there is no I/O to finish. If the volume
	// is not deleted after all, what the fence found out about its replicas is still true.
	unserved bool
	// The field hides says that clones read snapshots of the volume. So the catalog only hides the volume, and its
	// mirror keeps running.
	hides bool
	// isUnsure says that a proposal may have been applied without the leader's knowledge. Somebody may have restored
	// the volume since. So the deletion is proposed again only with the same version of the volume. With a newer
	// version it would delete the restored volume, too.
	isUnsure bool
}

// createVolume begins to make the replicas of a volume for an admin.
func (c *Core) createVolume(ev CreateVolume) {
	v := ev.Volume
	if err := c.mayCreate(&ev); err != nil {
		c.emit(Reply{Request: ev.Request, Err: err})
		return
	}
	if tv := c.byID[v.ID]; tv != nil { // a repeated request
		c.emit(Reply{Request: ev.Request, Volume: *tv})
		return
	}
	places, err := c.placesForNew(&ev)
	if err != nil {
		c.emit(Reply{Request: ev.Request, Err: err})
		return
	}

	v.Wanted = 0 // The catalog counts the replicas, unless some are missing.
	if len(places) < ev.Replicas {
		v.Wanted = ev.Replicas
	}

	c.makeReplicas(&volumeCreation{request: ev.Request, volume: v, settings: ev.Settings, limits: ev.Limits}, places)
}

// makeReplicas has the nodes make the replicas of a new volume.
func (c *Core) makeReplicas(m *volumeCreation, places []catalog.Place) {
	v := &m.volume
	v.Replicas, v.InSync, m.waiting = places, slices.Clone(places), len(places)
	c.current.creating = append(c.current.creating, m)
	for _, p := range places {
		c.send(p, peer.Command{Kind: peer.Create, Volume: v.ID, Spec: specOf(v, p)}, func(ev CommandDone) {
			c.replicaCreateDone(m, p, ev.Err)
		})
	}
}

// mayCreate validates a request to create a volume, before any replica is made. If ev.Replicas is 0, it sets it to the
// number of nodes in ev.On.
func (c *Core) mayCreate(ev *CreateVolume) error {
	v := &ev.Volume
	copies := ev.Replicas
	if copies == 0 {
		copies = len(ev.On)
	}
	switch {
	case !c.hasTakenOver():
		return ErrNotLeading
	case c.isHandingOver() || c.isCreating(v.ID):
		return ErrBusy
	case v.ID.IsZero() || v.Lineage.IsZero() || v.Size <= 0:
		return fmt.Errorf("%w: a volume needs an id, a lineage and a size", ErrInvalid)
	case copies < 1 || copies > catalog.MaxReplicas || len(ev.On) > 0 && len(ev.On) != copies:
		return fmt.Errorf("%w: a volume has 1 to %d replicas, on as many nodes", ErrInvalid, catalog.MaxReplicas)
	}
	ev.Replicas = copies
	return nil
}

// replicaCreateDone notes that a replica exists, or that it could not be made. When all replicas exist, the volume is
// proposed.
func (c *Core) replicaCreateDone(m *volumeCreation, p catalog.Place, err error) {
	m.waiting--
	if err == nil {
		c.noteReplicaCreated(p, specOf(&m.volume, p))
		m.made = append(m.made, p)
	} else if m.err == nil {
		m.err = fmt.Errorf("create the replica on node %s: %w", c.nodeName(p.Node), err)
	}
	if m.waiting == 0 && m.volume.Source != nil {
		c.cloneReplicasCreated(m)
	}
	switch {
	case m.waiting > 0:
	case m.err != nil: // the volume was never proposed, so the catalog cannot have it
		c.abortCreation(m, m.err)
	case slices.ContainsFunc(m.volume.Replicas, c.refusesNewReplicas): // an admin may remove the pool soon
		c.abortCreation(m, fmt.Errorf("%w: a pool that was chosen is being emptied now", ErrNoPlace))
	default:
		c.proposeCreation(m)
	}
}

// proposeCreation proposes the catalog command that adds the new volume, whose replicas exist by now.
func (c *Core) proposeCreation(m *volumeCreation) {
	var create catalog.Body = catalog.CreateVolume{Epoch: c.current.epoch, Volume: m.volume, Limits: m.limits,
		Tree: m.tree}
	if len(m.settings) > 0 {
		create = append(catalog.Batch{create}, m.settings...)
	}
	c.proposeAttempt(&m.commit, create, func(ev Decided) { c.creationDecided(m, ev.Err) })
}

// abortCreation deletes the replicas of a volume that certainly is not in the catalog, and answers the admin.
func (c *Core) abortCreation(m *volumeCreation, err error) {
	c.forgetCreation(m)
	for _, p := range m.made {
		c.deleteReplica(p, m.volume.ID)
	}
	c.emit(Reply{Request: m.request, Err: err})
}

// forgetCreation removes a creation from the list of those under way.
func (c *Core) forgetCreation(m *volumeCreation) {
	c.current.creating = slices.DeleteFunc(c.current.creating, func(x *volumeCreation) bool { return x == m })
}

// creationDecided is called with the outcome of a proposal to create a volume. If the outcome is unknown, the replicas
// stay, and the proposal is repeated. A rejection settles all earlier proposals too, because Raft decides in order. So
// if the catalog does not list the volume then, it never will, and the replicas are deleted.
func (c *Core) creationDecided(m *volumeCreation, err error) {
	if !slices.Contains(c.current.creating, m) || c.replyIfCreated(m) {
		return
	}
	if what := resultOf(err); what != applied && what != unknown {
		c.abortCreation(m, err)
	}
}

// replyIfCreated answers the admin if the view has the volume, no matter which proposal added it. This check must not
// wait until the next proposal is due. The volume may be moved to the trash before then. The leader would then take the
// creation for failed, and delete the replicas that the trash has to keep.
func (c *Core) replyIfCreated(m *volumeCreation) bool {
	tv := c.byID[m.volume.ID]
	if tv == nil {
		return false
	}
	c.forgetCreation(m)
	if tv.Source == nil && tv.MissingReplicas() > 0 { // No admin is about to choose the place.
		c.autoMoves.missing[tv.ID] = c.now - missingPause
	}

	a := c.cloneOriginArgs(tv)
	a.Count = int64(len(tv.Replicas))
	c.logEvent(event.VolumeCreated, tv.ID, ids.Node{}, a)
	c.emit(Reply{Request: m.request, Volume: *tv})
	return true
}

// deleteVolume begins a deletion for an admin. If the volume is served, its mirror first finishes all I/O. A volume
// that waits for replicas, which may never come back, has no I/O to finish.
func (c *Core) deleteVolume(ev DeleteVolume) {
	reply := Reply{Request: ev.Request}
	tv := c.byID[ev.Volume]
	switch {
	case !c.hasTakenOver():
		reply.Err = ErrNotLeading
	case tv == nil && (slices.Contains(c.view.Deleted, ev.Volume) || c.isInTrash(ev.Volume)): // a repeated request
	case tv == nil:
		reply.Err = ErrUnknownVolume
	case c.current.vols[ev.Volume].isSuspended():
		reply.Err = c.current.vols[ev.Volume].notServed()
	case tv.Hidden != nil: // a repeated request
	case c.isHandingOver() || c.current.vols[ev.Volume].stage > open || c.isBeingDeleted(ev.Volume):
		reply.Err = ErrBusy
	case c.current.vols[ev.Volume].isWaiting():
		v := c.current.vols[ev.Volume]
		v.stage, v.state, v.reason = ended, Draining, "it is being deleted" // so that it is not served meanwhile
		c.current.deleting = append(c.current.deleting, &volumeDeletion{request: ev.Request, v: v, name: tv.Name,
			version: tv.Version,
			keep:    ev.Keep, drained: true, unserved: true})
		return
	case c.current.vols[ev.Volume].stage < open:
		reply.Err = c.current.vols[ev.Volume].notServed()
	case c.refusesDeletion(tv, &ev) != nil: // do not interrupt the hosts' I/O for a deletion that would be refused
		reply.Err = c.refusesDeletion(tv, &ev)
	case c.view.HasClones(ev.Volume):
		c.current.deleting = append(c.current.deleting,
			&volumeDeletion{request: ev.Request, v: c.current.vols[ev.Volume], name: tv.Name,
				keep: ev.Keep, drained: true, hides: true})
		return
	case c.hasClones(ev.Volume): // its first clone is being made: whether to hide or delete it is open
		reply.Err = fmt.Errorf("%w: a clone of %s is being made", ErrBusy, tv.Name)
	default:
		v := c.current.vols[ev.Volume]
		v.stage, v.state, v.reason = draining, Draining, "it is being deleted"
		c.current.deleting = append(c.current.deleting, &volumeDeletion{
			request: ev.Request, v: v, name: tv.Name, version: tv.Version, keep: ev.Keep,
			until: c.now + c.cfg.DrainTimeout,
		})
		c.emit(DrainMirror{Volume: v.id})
		return
	}
	c.emit(reply)
}

// refusesDeletion returns the reason if the catalog would refuse the deletion now, or nil.
func (c *Core) refusesDeletion(tv *catalog.Volume, ev *DeleteVolume) error {
	return c.view.DryRun(catalog.DeleteVolume{Epoch: c.current.epoch, Volume: tv.ID, Version: tv.Version,
		Keep: int64(ev.Keep / time.Second)}, ev.Now)
}

// abortDeletion ends a deletion while the volume still exists, and answers the admin. If the volume's mirror was told
// to drain, the volume is reopened, because a drained mirror cannot resume I/O.
func (c *Core) abortDeletion(d *volumeDeletion, err error) {
	c.current.deleting = slices.DeleteFunc(c.current.deleting, func(x *volumeDeletion) bool { return x == d })
	c.emit(Reply{Request: d.request, Err: err})
	if d.hides {
		return // its mirror goes on
	}
	if d.unserved { // no mirror was stopped: the volume is judged again
		d.v.stage, d.v.state = idle, TakingOver
		c.recheckAll()
		return
	}
	c.reopenVolume(d.v, "the deletion of a volume was given up")
}

// proposeDeletion proposes to remove the volume from the catalog.
func (c *Core) proposeDeletion(d *volumeDeletion) {
	if tv := c.byID[d.v.id]; d.hides && !d.isUnsure {
		d.version = tv.Version // the mirror is open, so the set may have changed since the request
	}
	c.proposeAttempt(&d.commit, catalog.DeleteVolume{Epoch: c.current.epoch, Volume: d.v.id, Version: d.version,
		Keep: int64(d.keep / time.Second)}, func(ev Decided) { c.deletionDecided(d, ev) })
}

// deletionDecided is called with the outcome of a proposal to delete a volume. It answers the admin, unless the
// proposal has to be repeated because its outcome is unknown, or because a volume that is to be hidden has a new
// version.
func (c *Core) deletionDecided(d *volumeDeletion, ev Decided) {
	if !slices.Contains(c.current.deleting, d) || c.replyIfDeleted(d) {
		return
	}
	switch what := resultOf(ev.Err); {
	case what == applied && ev.Outcome.Index <= c.view.Index:
		c.abortDeletion(d, nil) // the volume was deleted, and somebody has restored it since
	case what == applied || what == unknown:
		d.isUnsure = true // driveAdmin proposes it again, or the view shows that it was applied
	case what == outdated && d.isUnsure:
		c.abortDeletion(d, fmt.Errorf("volume %s: %w", d.name, ErrUnsure))
	case what == outdated && d.hides: // driveAdmin proposes it again for the new version
	default:
		c.abortDeletion(d, ev.Err)
	}
}

// replyIfDeleted answers the admin if the view shows that the volume is deleted or hidden. adoptVolumes has closed the
// mirror of a deleted volume by then. sweepDeleted deletes the replicas later.
func (c *Core) replyIfDeleted(d *volumeDeletion) bool {
	switch tv := c.byID[d.v.id]; {
	case tv == nil:
		c.current.deleting = slices.DeleteFunc(c.current.deleting, func(x *volumeDeletion) bool { return x == d })
		a := event.Args{Volume: d.name}
		if c.isInTrash(d.v.id) {
			a.Case = event.InTrash
		}
		c.logEvent(event.VolumeDeleted, d.v.id, ids.Node{}, a)
		c.emit(Reply{Request: d.request})
	case tv.Hidden != nil:
		c.volumeHidden(d)
	default:
		return false
	}
	return true
}

// driveAdmin advances each creation and deletion of a volume, and the hand-over of the leadership, if there is one.
func (c *Core) driveAdmin() {
	cur := c.current
	for _, m := range slices.Clone(cur.creating) {
		if m.waiting == 0 && !c.replyIfCreated(m) && m.commit.due(c.now, c.wakeAt) {
			c.proposeCreation(m)
		}
	}
	for _, d := range slices.Clone(cur.deleting) {
		c.driveDeletion(d)
		if c.current != cur {
			return
		}
	}
	if cur.handOver != nil {
		c.driveHandOver(cur.handOver)
	}
}

// driveDeletion does the next step of a deletion. It gives the deletion up if the volume takes too long to finish its
// I/O.
func (c *Core) driveDeletion(d *volumeDeletion) {
	switch {
	case !d.drained && d.v.stage == draining && c.now >= d.until:
		c.abortDeletion(d, fmt.Errorf("%w: volume %s", ErrTimeout, d.v.id))
	case !d.drained && d.v.stage == draining:
		c.wakeAt(d.until)
	case d.drained && !c.replyIfDeleted(d) && d.commit.due(c.now, c.wakeAt):
		c.proposeDeletion(d)
	}
}

// mirrorDrained is called when a mirror has finished its I/O, or could not. It continues the deletion, move or
// hand-over for which the mirror was drained.
func (c *Core) mirrorDrained(ev MirrorDrained) {
	v := c.volumeOfMirror(ev.Volume, ev.Epoch)
	if v == nil || v.stage != draining {
		return
	}
	for _, d := range c.current.deleting {
		if d.v != v {
			continue
		}
		if ev.Err != nil {
			c.abortDeletion(d, fmt.Errorf("%w: %w", ErrTimeout, ev.Err))
			return
		}
		v.stage, d.drained = drained, true
	}
	if v.isMoving {
		c.drainedForMove(v)
		return
	}
	if c.isHandingOver() {
		c.drainedForHandOver(c.current.handOver, v, ev.Err)
	}
}

// failVolumeRequests is called when the mirror of a volume has ended. It answers each admin who waits for a change of
// the volume, because the change cannot be finished without the mirror. A deletion is given up, too, unless all I/O had
// already finished.
func (c *Core) failVolumeRequests(v *vol, err error) {
	if v.change.request != nil {
		c.endRequest(v, err)
	}
	if v.resize != nil {
		c.endResize(v, err)
	}
	c.current.deleting = slices.DeleteFunc(c.current.deleting, func(d *volumeDeletion) bool {
		if d.v != v || d.drained {
			return false
		}
		c.emit(Reply{Request: d.request, Err: err})
		return true
	})
}

// failAdminRequests answers all admins who wait when an epoch ends. Their requests may have been carried out already,
// or may be carried out later. The admins can repeat them.
func (c *Core) failAdminRequests(cur *epochState, why string) {
	err := fmt.Errorf("%w under epoch %d: %s; the outcome is not known", ErrNotLeading, cur.epoch, why)
	for _, m := range cur.creating {
		c.emit(Reply{Request: m.request, Err: err})
	}
	for _, d := range cur.deleting {
		c.emit(Reply{Request: d.request, Err: err})
	}
	for _, n := range cur.order {
		for _, id := range n.leaving {
			c.emit(Reply{Request: id, Err: err})
		}
	}
	c.endForcing(cur, err)
	for _, request := range cur.erasing {
		c.emit(Reply{Request: request, Err: err})
	}
	c.endSnapshots(err)
	for _, v := range cur.list {
		if w := v.change.request; w != nil && w.request != 0 {
			c.emit(Reply{Request: w.request, Err: err})
		}
		if v.resize != nil {
			c.emit(Reply{Request: v.resize.request, Err: err})
		}
	}
	if h := cur.handOver; h != nil && h.request != 0 {
		if h.step == handOverTransferring && !c.leading {
			err = nil
		}
		c.emit(Reply{Request: h.request, Err: err})
	}
}
