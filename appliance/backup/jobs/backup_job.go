package jobs

import (
	"context"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/appliance/backup/plan"
	"github.com/pmsapp/pmsapp/appliance/backup/repository"
	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

// backUp runs a backup for one time slice. It ends with a complete backup, or with a checkpoint.
func (w *worker) backUp(ctx context.Context, want catalog.WantedBackup) error {
	l, err := w.cachedListing()
	if err != nil {
		return err
	}
	saved := catalog.BackupSaved{RepositoryJob: w.task.catalogJob(), Snapshot: want.Snapshot}
	if made, ok := plan.AlreadySaved(want, l.Listing); ok {
		saved.Figures = statisticsOf(l.manifests[made.ID], 0)
		return w.propose(ctx, saved)
	}
	if isDone, err := w.backUpUnchanged(ctx, want, l); isDone || err != nil {
		return err
	}
	progress := catalog.BackupProgress{RepositoryJob: w.task.catalogJob(), Snapshot: want.Snapshot}
	if err := w.propose(ctx, progress); err != nil {
		return err
	}
	if isDone, err := w.backUpSmall(ctx, want, l); isDone || err != nil {
		return err
	}
	began := time.Now()
	b, err := w.writeBackup(ctx, want, l)
	if err != nil {
		return err
	}
	if b.Checkpoint {
		progress.Offset = max(b.Offset, 1)
		return w.propose(ctx, progress)
	}
	if want.Redo == "" {
		l.add(b)
	} else if b, saved.Differs, err = w.keepOneManifest(want, l, b); err != nil {
		return err
	}
	saved.Figures = statisticsOf(b, time.Since(began))
	return w.propose(ctx, saved)
}

// writeBackup tells the child process to store a snapshot in the repository.
func (w *worker) writeBackup(ctx context.Context, want catalog.WantedBackup, l *listing) (repository.Backup, error) {
	src, err := w.openSource(ctx, want.BackupID)
	if err != nil {
		return repository.Backup{}, err
	}
	defer src.Close()
	st, r := w.currentState()
	// A first backup and the monthly full backup read all data, and so last into office hours. Their reads are
	// therefore split into small steps, which guests hardly notice.
	if r.Last[want.Volume].Snapshot.IsZero() || want.Redo == catalog.RedoCompare {
		src.spread = w.cfg.Spread
	}
	job := repository.ImageJob{TimeSlice: w.cfg.timeSlice, Backup: w.describeBackup(want, src.Snapshot, l)}
	base, ok := plan.BaseOf(st, r, want, l.Listing)
	if ok {
		job.Base = base.ID
	}
	if st.Volumes[want.Volume].Share {
		return w.writeShare(ctx, job, src, base.BackupID)
	}
	return w.child.WriteImage(job, src)
}

// describeBackup returns the description that goes into the manifest of a wanted backup. x is its snapshot.
func (w *worker) describeBackup(want catalog.WantedBackup, x catalog.Snapshot, l *listing) repository.Backup {
	st, r := w.currentState()
	v, d := st.Volumes[want.Volume], plan.Describe(st, r, want, l.Listing)
	return repository.Backup{Cluster: w.clusterName(), Volume: v.ID, VolumeName: v.Name, Lineage: d.Lineage,
		Snapshot: d.Snapshot, Name: want.Name, Time: x.Time, Run: d.Run, Schedule: st.Schedules[d.Schedule].Name,
		ScheduleID: d.Schedule, Due: d.Time, Order: d.Order, Size: x.VisibleSize(), BlockSize: v.Logical,
		Frozen: x.IsFrozen()}
}

// keepOneManifest deletes one of the two manifests of a backup that was made again, and returns the other one.
func (w *worker) keepOneManifest(want catalog.WantedBackup, l *listing,
	again repository.Backup) (kept repository.Backup,
	differs bool, err error) {
	w.listing = nil
	all := manifestsOf(l.Backups, want.BackupID)
	if len(all) == 0 {
		return again, false, nil
	}
	kept, differs = chooseBetterBackup(want.Redo, l.manifests[all[0]], again)
	others := slices.DeleteFunc(append(all, again.ID), func(id string) bool { return id == kept.ID })
	return kept, differs, w.child.Delete(others...)
}

// chooseBetterBackup decides which of two backups of the same snapshot is kept: the first one, or the one that was made
// again. A repair always keeps the new backup. Otherwise the new one is kept only if its content differs and it has no
// unreadable ranges, because a backup with such ranges proves nothing about the first one. The result differs reports
// that the first backup was wrong although it had passed its check.
func chooseBetterBackup(why catalog.RedoReason, first, again repository.Backup) (kept repository.Backup, differs bool) {
	switch {
	case why == catalog.RedoRepair:
		return again, false
	case first.Content == again.Content || len(again.Unreadable) > 0:
		return first, false
	}
	return again, len(first.Unreadable) == 0
}

func statisticsOf(b repository.Backup, took time.Duration) catalog.BackupStats {
	return catalog.BackupStats{Size: b.Size, Changed: b.Read, Read: b.Read, Sent: b.Sent, Full: b.Base == "",
		Damaged: lengthOf(b.Unreadable), Seconds: int64(took.Round(time.Second).Seconds())}
}

func lengthOf(ranges []block.Extent) (n int64) {
	for _, x := range ranges {
		n += x.Len
	}
	return n
}
