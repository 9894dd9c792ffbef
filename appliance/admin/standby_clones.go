package admin

import (
	"context"
	"slices"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/backup/standby"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// This file lets people and hypervisors use a recovery point without promoting it.

// fromRecoveryPoint rewrites the request for a clone of a standby volume, which may name the volume as the primary
// does, and a recovery point in place of a snapshot. The volume's present bytes may be half of a run, so without a
// snapshot the newest point is cloned. The result x is zero if the source is no standby volume.
func (b *Backend) fromRecoveryPoint(c *api.NewClone) (x catalog.Snapshot, err error) {
	st := b.Cluster.State()
	v, unknown := b.VolumeNamed(c.Source)
	isStandbyOf := func(o catalog.Volume) bool { return o.Standby != nil && o.Standby.Name == c.Source }
	if v.Standby == nil && unknown == nil && c.Snapshot != "" { // It may have been promoted from the named point.
		if x, err := standby.SnapshotAt(st, v.ID.String(), c.Snapshot); err == nil {
			c.Snapshot = x.ID.String()
		}
	}
	if v.Standby == nil && (unknown == nil || !slices.ContainsFunc(st.VolumesByName(), isStandbyOf)) {
		return x, nil
	}
	if x, err = standby.SnapshotAt(st, c.Source, c.Snapshot); err != nil && unknown == nil && c.Snapshot != "" {
		x, err = st.SnapshotOf(v.ID, c.Snapshot) // a snapshot from this site's time as the primary
	}
	if err != nil {
		return x, err
	}
	if x.Files != nil && (c.Export != nil || len(c.Hosts) > 0 || c.SameHosts) {
		return x, api.Errorf(api.ErrInvalid, "export the clone with pmsapp share export",
			"%.130s is a share, and hosts cannot get it as a LUN", c.Source)
	}
	c.Source, c.Snapshot = x.Volume.String(), x.ID.String()
	return x, nil
}

// makeShareOfClone gives the clone of a share's snapshot its files, unless an earlier attempt has done so.
func (b *Backend) makeShareOfClone(ctx context.Context, id ids.Volume, x catalog.Snapshot) error {
	v := b.WhenServed(ctx, catalog.Volume{ID: id})
	if v.Share {
		return nil
	}
	if err := b.standby.MakeShare(ctx, v, x, ids.ID{}); err != nil {
		return api.Errorf(api.ErrConflict, "delete it, and try again", "%s was created, but has no files: %v", v.Name,
			err)
	}
	b.AwaitShareOpen(ctx, v.Name)
	return nil
}

// GuestRun lists the guests in a run of a repository, or in a recovery point.
func (b *Backend) GuestRun(ctx context.Context, q api.GuestRunQuery) (api.GuestRun, error) {
	if st := b.Cluster.State(); standby.IsRepository(st, q.Repository) {
		return standby.GuestRun(st, q)
	}
	return b.Calls.GuestRun(ctx, q)
}

// GuestPart reads a part of a guest's disk from a repository, or from a recovery point.
func (b *Backend) GuestPart(ctx context.Context, q api.GuestPartQuery) (api.SnapshotPart, error) {
	if standby.IsRepository(b.Cluster.State(), q.Repository) {
		return b.standby.GuestPart(ctx, q)
	}
	return b.Calls.GuestPart(ctx, q)
}

// RestoreGuestDisk begins to restore the disk of a guest as a new volume, or tries that again. A disk from a recovery
// point is a clone, and so is complete at once.
func (b *Backend) RestoreGuestDisk(ctx context.Context, request string, r api.RestoreGuestDisk) error {
	st := b.Cluster.State()
	if !standby.IsRepository(st, r.Repository) {
		return b.Calls.RestoreGuestDisk(ctx, request, r)
	}
	x, err := standby.SnapshotAt(st, r.Volume, r.Run)
	switch there, exists := st.VolumeNamed(r.As); {
	case err != nil || exists && there.RestoredFrom == x.ID:
		return err
	case x.Files != nil:
		return api.Errorf(api.ErrInvalid.In("volume"), "", "%.130s is a share, and no disk", r.Volume)
	case r.As == r.Volume && st.Volumes[x.Volume].Standby != nil: // the clone would take the name from the promotion
		return api.Errorf(api.ErrConflict.In("as"), "run pmsapp standby promote first, or restore the guest under "+
			"another id", "this site is still the standby of %.130s", r.Volume)
	}
	_, err = b.createCloneVolume(ctx, request, st.Volumes[x.Volume],
		api.NewClone{Name: r.As, Snapshot: x.ID.String(), Replicas: r.Replicas, Class: r.Class, OverSubscribe: true},
		r.Scratch)
	return err
}
