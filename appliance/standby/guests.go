package standby

import (
	"context"
	"slices"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/volumes/lookup"
	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// IsRepository reports whether the name of a repository stands for the recovery points.
func IsRepository(st *catalog.State, name string) bool {
	_, err := st.RepositoryNamed(name)
	return name == api.StandbyRepository && err != nil
}

// GuestRun returns the guests that a recovery point has for one storage of the hypervisor, as if it were a run of
// backups. A promoted or cloned volume has the id of its "backup" in api.Volume.RestoredFrom.
func GuestRun(st *catalog.State, q api.GuestRunQuery) (api.GuestRun, error) {
	point, err := lookup.RecoveryPoint(st, q.Run)
	if err != nil {
		return api.GuestRun{}, err
	}
	s, err := siteAt(st, point)
	if err != nil {
		return api.GuestRun{}, err
	}
	asRun := func(x catalog.RecoveryPoint) api.BackupRun {
		return api.BackupRun{Name: x.Name, Time: x.Time, Volumes: len(x.Volumes)}
	}
	out := api.GuestRun{Repository: api.StandbyRepository, Run: asRun(point), Backups: map[string]api.Backup{},
		Notes: map[string]string{}, Guests: []api.Guest{}, RecoveryPoint: true, Promoted: lookup.IsPromoted(st)}
	for _, g := range s.Guests {
		if g.Prefix == q.Prefix {
			out.Guests = append(out.Guests, g)
		}
	}
	for _, x := range st.Pairing.Points {
		out.Runs = append(out.Runs, asRun(x))
	}
	for _, w := range point.Volumes {
		if x, has := st.SnapshotByID(w.Volume, w.Snapshot); has && x.Files == nil && strings.HasPrefix(w.Name,
			q.Prefix) {
			out.Backups[w.Name] = api.Backup{Repository: api.StandbyRepository, Volume: w.Name, Name: point.Name,
				VolumeID: w.Volume.String(), ID: x.ID.String(), Time: instantOf(x), Size: x.VisibleSize()}
		}
	}
	for _, b := range showPoint(st, point).Behind {
		if backup, has := out.Backups[b.Volume]; has && b.Unreadable > 0 {
			backup.Unreadable, out.Notes[b.Volume] = b.Unreadable, "it has zeros where the primary could not read it"
			out.Backups[b.Volume] = backup
		} else if has {
			out.Notes[b.Volume] = "it is older than the recovery point: " + b.Time.UTC().Format("2006-01-02 15:04 UTC")
		}
	}
	return out, nil
}

// GuestPart reads a range of a guest's disk at a recovery point.
func (m *Manager) GuestPart(ctx context.Context, q api.GuestPartQuery) (api.SnapshotPart, error) {
	st := m.state()
	id, _ := ids.Parse(q.Backup)
	for _, point := range st.Pairing.Points {
		for _, w := range point.Volumes {
			if w.Snapshot != id || !strings.HasPrefix(w.Name, q.Prefix) {
				continue
			}
			if x, has := st.SnapshotByID(w.Volume, id); has && x.Files == nil {
				return m.readPart(ctx, x, q)
			}
		}
	}
	return api.SnapshotPart{}, api.Errorf(api.ErrNotFound.In("backup"), "", "the storage has no backup %.40q", q.Backup)
}

func (m *Manager) readPart(ctx context.Context, x catalog.Snapshot, q api.GuestPartQuery) (api.SnapshotPart, error) {
	if size := uint64(x.VisibleSize()); q.Offset > size || q.Length > min(size-q.Offset, maxPart) {
		return api.SnapshotPart{}, api.Errorf(api.ErrInvalid, "1 MiB is the most",
			"%d bytes at offset %d cannot be read from a disk of %d bytes", q.Length, q.Offset, size)
	}
	d, err := m.cfg.Node.OpenSnapshot(ctx, x)
	if err != nil {
		return api.SnapshotPart{}, err
	}
	defer d.Close()
	skip := q.Offset % block.Align // snapshots are read in whole blocks
	b := block.Get(int((skip + q.Length + block.Align - 1) / block.Align * block.Align))
	defer block.Put(b)
	err = d.ReadAt(ctx, b, int64(q.Offset-skip))
	return api.SnapshotPart{Data: slices.Clone(b[skip : skip+q.Length])}, err
}
