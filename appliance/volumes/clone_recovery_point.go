package volumes

import (
	"context"
	"slices"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/volumes/lookup"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/controller"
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
		if x, err := lookup.SnapshotAtPoint(st, v.ID.String(), c.Snapshot); err == nil {
			c.Snapshot = x.ID.String()
		}
	}
	if v.Standby == nil && (unknown == nil || !slices.ContainsFunc(st.VolumesByName(), isStandbyOf)) {
		return x, nil
	}
	if x, err = lookup.SnapshotAtPoint(st, c.Source, c.Snapshot); err != nil && unknown == nil && c.Snapshot != "" {
		x, err = st.SnapshotOf(v.ID, c.Snapshot) // a snapshot from this site's time as the primary
	}
	if err != nil && c.Snapshot == api.LatestSnapshot {
		x, err = lookup.SnapshotAtPoint(st, c.Source, "")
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
	if err := b.Trees.MakeShare(ctx, v, x, ids.ID{}); err != nil {
		return api.Errorf(api.ErrConflict, "delete it, and try again", "%s was created, but has no files: %v", v.Name,
			err)
	}
	b.Shares.AwaitShareOpen(ctx, v.Name)
	return nil
}

// CreateStandbyClone creates the standby volume v of a clone at the primary site.
func (b *Backend) CreateStandbyClone(ctx context.Context, v catalog.Volume, size int64, replicas int) error {
	v.Size, v.Padding = catalog.PaddedSize(size)
	v.Lineage, v.Region = b.idsOfClone(v.Name+" "+v.Source.Snapshot.String()).lineage, regionSizeFor(size)

	request := controller.CloneVolume{Volume: v, Replicas: replicas, Limits: b.Storage.LimitsNow(ctx, true)}
	err := b.placeWithRetry(ctx, v.Size, true, func(space []controller.Space) error {
		request.Space = space
		_, err := b.Controller.CloneVolume(ctx, request)
		return err
	})
	if err == nil {
		b.AwaitServed(ctx, v.ID)
	}

	return err
}
