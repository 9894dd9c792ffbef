package extensions

import (
	"context"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/backup"
	"github.com/pmsapp/pmsapp/appliance/base/subject"
	"github.com/pmsapp/pmsapp/appliance/standby"
	"github.com/pmsapp/pmsapp/appliance/volumes"
	"github.com/pmsapp/pmsapp/appliance/volumes/lookup"
	"github.com/pmsapp/pmsapp/cluster"
)

// guestRestore lets hypervisors restore guests from a recovery point of the standby as they do from a repository.
type guestRestore struct {
	cluster *cluster.Cluster
	backups *backup.Calls
	standby *standby.Manager
	volumes *volumes.Backend
}

// Register implements subject.Subject.
func (g guestRestore) Register(r *subject.Registry) {
	r.AddCalls(
		api.Bind(api.GetGuestRunEndpoint, g.GuestRun),
		api.Bind(api.RestoreGuestDiskEndpoint,
			func(ctx context.Context, in api.Input[api.None, api.RestoreGuestDisk]) error {
				return g.RestoreGuestDisk(ctx, in.Request, in.Body)
			}),
		api.Bind(api.GetGuestPartEndpoint, g.GuestPart),
	)
}

// GuestRun lists the guests in a run of a repository, or in a recovery point.
func (g guestRestore) GuestRun(ctx context.Context, q api.GuestRunQuery) (api.GuestRun, error) {
	if st := g.cluster.State(); standby.IsRepository(st, q.Repository) {
		return standby.GuestRun(st, q)
	}
	return g.backups.GuestRun(ctx, q)
}

// GuestPart reads a part of a guest's disk from a repository, or from a recovery point.
func (g guestRestore) GuestPart(ctx context.Context, q api.GuestPartQuery) (api.SnapshotPart, error) {
	if standby.IsRepository(g.cluster.State(), q.Repository) {
		return g.standby.GuestPart(ctx, q)
	}
	return g.backups.GuestPart(ctx, q)
}

// RestoreGuestDisk begins to restore the disk of a guest as a new volume, or tries that again. A disk from a recovery
// point is a clone, and so is complete at once.
func (g guestRestore) RestoreGuestDisk(ctx context.Context, request string, r api.RestoreGuestDisk) error {
	st := g.cluster.State()
	if !standby.IsRepository(st, r.Repository) {
		return g.backups.RestoreGuestDisk(ctx, request, r)
	}
	x, err := lookup.SnapshotAtPoint(st, r.Volume, r.Run)
	switch there, exists := st.VolumeNamed(r.As); {
	case err != nil || exists && there.RestoredFrom == x.ID:
		return err
	case x.Files != nil:
		return api.Errorf(api.ErrInvalid.In("volume"), "", "%.130s is a share, and no disk", r.Volume)
	case r.As == r.Volume && st.Volumes[x.Volume].Standby != nil: // the clone would take the name from the promotion
		return api.Errorf(api.ErrConflict.In("as"), "run pmsapp standby promote first, or restore the guest under "+
			"another id", "this site is still the standby of %.130s", r.Volume)
	}
	_, err = g.volumes.CreateCloneVolume(ctx, request, st.Volumes[x.Volume],
		api.NewClone{Name: r.As, Snapshot: x.ID.String(), Replicas: r.Replicas, Class: r.Class, OverSubscribe: true},
		r.Scratch)
	return err
}
