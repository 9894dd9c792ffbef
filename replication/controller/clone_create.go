package controller

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/event"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
	placing "github.com/pmsapp/pmsapp/replication/placement"
)

// A clone is a volume that begins as a snapshot of another volume, its source. Its replicas are made in pools that have
// the complete snapshot. Each replica reads a chunk from the snapshot in its own pool until that chunk is first written
// (copy-on-write). See "Clones" in DESIGN.md.

// CloneVolume creates a volume that begins as a snapshot. One Reply answers it. The request is idempotent: it may be
// repeated with the same ids.
type CloneVolume struct {
	Request uint64
	// Volume has all fields except Replicas, InSync, Version and LastServed. Its Source names the snapshot, and its
	// Size is at least that of the snapshot. The caller makes ID and Lineage once for each clone that it wants.
	Volume   catalog.Volume
	Settings []catalog.Body // as in CreateVolume
	// Replicas is how many replicas the clone is to have, 1 to 3. If fewer can be made at once, the clone is served
	// with these, and the leader adds the others later.
	Replicas int
	Now      time.Time                // the time of the wall clock; Controller sets it
	Space    []Space                  // the free space of the pools at present
	Limits   []catalog.ProvisionLimit // how much space each pool may provision
	Tree     catalog.StagedTreeRef    // the file tree of the clone of a share
}

func (ev CloneVolume) apply(c *Core) { c.cloneVolume(ev) }

// CloneVolume makes a clone of a snapshot. Controller sets Request and Now. After an error that is not a refusal, the
// call may be repeated with the same ids, here or at a new leader.
func (r *Controller) CloneVolume(ctx context.Context, req CloneVolume) (catalog.Volume, error) {
	reply, err := r.submitRequest(ctx, func(id uint64) Event {
		req.Request, req.Now = id, time.Now().UTC()
		return req
	})
	if err != nil {
		return catalog.Volume{}, err
	}
	return reply.Volume, nil
}

// cloneVolume begins to make the replicas of a clone for an admin.
func (c *Core) cloneVolume(ev CloneVolume) {
	err := c.mayCreate(&CreateVolume{Volume: ev.Volume, Replicas: ev.Replicas})
	if tv := c.byID[ev.Volume.ID]; err == nil && tv != nil { // a repeated request
		c.emit(Reply{Request: ev.Request, Volume: *tv})
		return
	}
	ev.Volume.Wanted = ev.Replicas
	var places []catalog.Place
	if err == nil {
		places, err = c.placesForClone(&ev)
	}
	if err == nil {
		v := ev.Volume
		v.Replicas = places
		if v.Share { // The dry run must not load the file tree, which can take seconds.
			v.Source = nil
		}
		err = c.view.DryRun(catalog.CreateVolume{Epoch: c.current.epoch, Volume: v, Limits: ev.Limits}, ev.Now)
	}
	if err != nil {
		c.emit(Reply{Request: ev.Request, Err: err})
		return
	}
	c.makeReplicas(&volumeCreation{request: ev.Request, volume: ev.Volume, settings: ev.Settings, limits: ev.Limits,
		tree: ev.Tree}, places)
}

// placesForClone chooses the places for a clone: pools that have its complete source. It does not matter how full they
// are, because the new replicas take hardly any space. It may return fewer places than were requested.
func (c *Core) placesForClone(ev *CloneVolume) ([]catalog.Place, error) {
	src := ev.Volume.Source
	switch {
	case src == nil:
		return nil, fmt.Errorf("%w: a clone needs a snapshot", ErrInvalid)
	// Wait while replicas from an earlier attempt at this clone, or the parent volume, are being deleted.
	case c.isDeletingReplicaOf(ev.Volume.ID) || c.isBeingDeleted(src.Volume):
		return nil, ErrBusy
	}
	x, isKnown := snapshotIn(c.view, src.Volume, src.Snapshot)
	if !isKnown || x.Hidden {
		return nil, catalog.ErrNoSnapshot
	}
	anywhere := ev.Volume // the clone begins in the source's pools, and moves to its own class later
	anywhere.Class = ""
	places, e := c.place(placing.NewReplicas{Volume: &anywhere, Count: ev.Replicas, Size: c.sourcesOf(&anywhere),
		Fit: placing.AtSource}, ev.Space)
	switch {
	case len(places) < ev.Replicas && e.countOverProvisioned() > 0:
		return nil, e.because("%w", ErrOverProvisioned)
	case len(places) > 0:
		return places, nil
	case len(e.Refused) == 0:
		return nil, e.because("%w: no node has the whole snapshot %s", ErrNoPlace, x.Name)
	}
	return nil, e.because("%w: of the nodes that have the whole snapshot %s, %s", ErrNoPlace, x.Name,
		c.describeRefusals(e.Refused))
}

// cloneReplicasCreated is called when each node that was to make a replica of a clone has answered. The clone begins
// with the replicas that exist. If there are none, the creation has failed.
func (c *Core) cloneReplicasCreated(m *volumeCreation) {
	if len(m.made) == 0 {
		return
	}
	v := &m.volume
	v.Replicas = slices.DeleteFunc(slices.Clone(v.Replicas), func(p catalog.Place) bool {
		return !slices.Contains(m.made, p)
	})
	v.InSync, m.err = slices.Clone(v.Replicas), nil
}

// cloneOriginArgs returns the event arguments that name the source snapshot of a clone, if the volume is one.
func (c *Core) cloneOriginArgs(tv *catalog.Volume) event.Args {
	if tv.Source == nil {
		return event.Args{}
	}
	x, _ := snapshotIn(c.view, tv.Source.Volume, tv.Source.Snapshot)
	return event.Args{Snapshot: x.Name, Parent: c.volumeName(tv.Source.Volume)}
}

// isUnusedClone tells whether a replica that the catalog does not list was made for a clone, and never written to. Such
// a replica is left over if a leader died before it could add the clone to the catalog, or never learned that the
// replica was made. It must be deleted, because otherwise its pool would keep the source snapshot for it. Deleting it
// loses nothing, since all its data is that of the snapshot. After a restore of the catalog the result is always false,
// because the backup may not list a clone that does exist.
func (c *Core) isUnusedClone(rep peer.FencedReplica) bool {
	return c.view.Base == 0 && !rep.Foreign && !rep.Spec.Source.IsZero() && rep.Seq == 0 && rep.Active == 0
}

// isDeletingReplicaOf tells whether some node is deleting a replica of a volume.
func (c *Core) isDeletingReplicaOf(v ids.Volume) bool {
	for _, cmd := range c.current.commands {
		if cmd.kind == peer.Delete && cmd.volume == v {
			return true
		}
	}
	return false
}

// Deleting what clones read.

// cloneSourceIDs returns the ids of all snapshots that are the source of a clone, even of one in the trash, or nil if
// there are none.
func cloneSourceIDs(v *catalog.View) (read map[ids.ID]bool) {
	for _, list := range [][]catalog.Volume{v.Volumes, v.Trashed} {
		for i := range list {
			if src := list[i].Source; src != nil {
				if read == nil {
					read = make(map[ids.ID]bool)
				}
				read[src.Snapshot] = true
			}
		}
	}
	return read
}

// hasClones tells whether clones read snapshots of a volume, or are about to.
func (c *Core) hasClones(v ids.Volume) bool {
	return c.view.HasClones(v) || slices.ContainsFunc(c.current.creating, func(m *volumeCreation) bool {
		return m.volume.Source != nil && m.volume.Source.Volume == v
	})
}

// isBeingDeleted tells whether an admin's deletion of a volume is under way.
func (c *Core) isBeingDeleted(v ids.Volume) bool {
	return slices.ContainsFunc(c.current.deleting, func(d *volumeDeletion) bool { return d.v.id == v })
}

// volumeHidden is called when the catalog has hidden a volume instead of deleting it, because clones read its
// snapshots. The volume is served as before, so that its replicas are still resynced and scrubbed.
func (c *Core) volumeHidden(d *volumeDeletion) {
	c.current.deleting = slices.DeleteFunc(c.current.deleting, func(x *volumeDeletion) bool { return x == d })
	c.logEvent(event.VolumeDeleted, d.v.id, ids.Node{}, event.Args{Case: event.ForClones, Volume: d.name})
	c.emit(Reply{Request: d.request})
	switch {
	case d.unserved:
		d.v.stage, d.v.state = idle, TakingOver
		c.recheckAll()
	case !d.hides: // the volume had no clone when the deletion began, so its mirror was drained
		c.reopenVolume(d.v, "it was to be deleted, and is kept for its clones")
	}
}

// purgeHidden finally deletes a purged volume that was kept for its clones, once the last clone is gone. Nobody uses
// the volume, so there is no I/O to finish.
func (c *Core) purgeHidden(v *vol, tv *catalog.Volume) {
	if v.stage == proposed || v.stage == opening || c.hasClones(tv.ID) || !v.clone.next.due(c.now,
		c.current.clones.dueBy) {
		return
	}
	name := tv.Name
	c.proposeAttempt(&v.clone.next, catalog.DeleteVolume{Epoch: c.current.epoch, Volume: tv.ID, Version: tv.Version},
		func(d Decided) {
			c.current.clones.dueNow()
			if c.byID[v.id] == nil {
				c.logEvent(event.VolumePurged, v.id, ids.Node{}, event.Args{Case: event.ForClones, Volume: name})
			}
		})
}
