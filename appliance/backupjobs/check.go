package backupjobs

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/pmsapp/pmsapp/appliance/backupplan"
	"github.com/pmsapp/pmsapp/appliance/repository"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

// check checks backups, and records which of them have passed (invariant 37). The child is new.
func (w *worker) check(ctx context.Context, c backupplan.Check) error {
	l, err := w.list()
	if err != nil {
		return err
	}
	subjects, failed := subjectsOf(c, l)
	checked, err := w.child.Check(repository.CheckJob{Backups: slices.Sorted(maps.Keys(subjects)), From: c.From,
		To: c.To})
	if err != nil {
		return err
	}
	_, r := w.now()
	var pieces []string
	for _, d := range checked.Damage {
		failed, pieces = append(failed, subjects[d.Backup]), append(pieces, d.Pieces...)
		b := l.manifests[d.Backup]
		w.cfg.Log.Error("a backup is damaged", "repository", r.Name, "manifest", d.Backup, "volume", b.VolumeName,
			"backup", b.Name, "ranges", len(d.Ranges), "files", d.Files)
	}
	if err := w.mend(ctx, pieces); err != nil {
		// The damage is recorded all the same. The check of the next backup finds the pieces again.
		w.cfg.Log.Warn("damaged pieces are still in use", "repository", r.Name, "err", r.Secrets.Redact(err.Error()))
	}
	// A volume that is not served must not hold up the others. Its backup stays unchecked, and is tried again.
	var postponed error
	var compared []catalog.BackupID
	for _, id := range c.New {
		if b, _ := l.Of(id); !slices.Contains(failed, id) {
			isEqual, err := w.compare(ctx, id, b.ID)
			switch {
			case errors.Is(err, errSnapshot):
				postponed = err
				continue
			case err != nil:
				return err
			case !isEqual:
				w.cfg.Log.Error("a backup differs from its snapshot", "repository", r.Name, "manifest", b.ID)
				failed = append(failed, id)
			}
		}
		compared = append(compared, id)
	}
	if c.New = compared; postponed != nil && len(compared) == 0 {
		return postponed
	}
	return w.propose(ctx, c.Outcome(w.task.about(), failed))
}

// subjectsOf returns what a check looks at, by the ids of the manifests. A run counts as a backup of no volume. missing
// has the backups that the repository should have, and does not list.
func subjectsOf(c backupplan.Check, l *listing) (subjects map[string]catalog.BackupID, missing []catalog.BackupID) {
	listed := map[catalog.BackupID]string{}
	for _, b := range l.Backups {
		listed[b.BackupID] = b.ID
	}
	subjects = map[string]catalog.BackupID{}
	for _, id := range slices.Concat(c.New, c.Last) {
		if manifest, ok := listed[id]; ok {
			subjects[manifest] = id
		} else {
			missing = append(missing, id)
		}
	}
	if run, ok := l.NewestRun(); ok && c.All {
		subjects[run.ID] = catalog.BackupID{Snapshot: run.Run}
		for _, id := range run.Backups {
			if manifest, ok := listed[id]; ok { // a person may have deleted it
				subjects[manifest] = id
			}
		}
	}
	return subjects, missing
}

// compare tells whether samples of a backup equal its snapshot. If that was deleted, nothing speaks against it.
func (w *worker) compare(ctx context.Context, id catalog.BackupID, manifest string) (bool, error) {
	if !w.cfg.Cluster.State().HasSnapshot(id) {
		return true, nil
	}
	src, err := w.openSource(ctx, id)
	if err != nil {
		return false, err
	}
	defer src.Close()
	differing, err := w.child.Compare(manifest, src)
	if errors.Is(err, repository.ErrDamaged) {
		return false, nil
	}
	return len(differing) == 0, err
}

// mend makes the repository forget damaged pieces, so that the next backup stores them again. Only the writer may.
func (w *worker) mend(ctx context.Context, pieces []string) error {
	if _, r := w.now(); len(pieces) == 0 || r.MayWrite() != nil {
		return nil
	}
	if isWriter, err := w.claim(ctx); err != nil || !isWriter {
		return err
	}
	return w.child.Mend(pieces)
}
