package jobs

import (
	"context"
	"errors"
	"time"

	"github.com/pmsapp/pmsapp/appliance/backup/plan"
	"github.com/pmsapp/pmsapp/appliance/backup/repository"
	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// unchangedTimeout is how long it may take to find out that a snapshot is unchanged. After that, its backup gets a job
// of its own.
const unchangedTimeout = 10 * time.Second

// backUpUnchanged saves in one batch all backups of a run whose volumes have not changed, and reports whether the
// backup in the parameter want is among them. It scans each run only once. A volume that has changed, or may have, is
// left to a later backup job.
func (w *worker) backUpUnchanged(ctx context.Context, want catalog.WantedBackup, l *listing) (isDone bool, _ error) {
	st, r := w.currentState()
	alike := plan.Batchable(r, want, w.clock().Now)
	// A backup that has failed is retried outside any batch.
	if len(alike) < 2 || w.scannedRun == want.Run || want.Failure.Count > 0 {
		return false, nil
	}
	w.scannedRun = want.Run
	var jobs []repository.ImageJob
	for _, o := range alike {
		base, hasBase := plan.BaseOf(st, r, o, l.Listing)
		x, err := st.SnapshotOf(o.Volume, o.Snapshot.String())
		if _, isMade := plan.AlreadySaved(o, l.Listing); hasBase && !isMade && err == nil &&
			!st.Volumes[o.Volume].Share &&
			w.isUnchanged(ctx, x, base.Snapshot) {
			jobs = append(jobs, repository.ImageJob{Backup: w.describeBackup(o, x, l), Base: base.ID})
		}
	}
	if len(jobs) == 0 {
		return false, nil
	}
	made, err := w.child.SaveUnchanged(jobs)
	if err != nil {
		return false, err
	}
	return w.recordAll(ctx, made, want, l)
}

// recordAll commits to the catalog that the backups of a batch were saved. It reports whether the backup in the
// parameter want is one of them.
func (w *worker) recordAll(ctx context.Context, made []repository.Backup, want catalog.WantedBackup, l *listing) (
	isDone bool, err error) {
	for i := 0; err == nil && i < len(made); i++ {
		b := made[i]
		l.add(b)
		isDone = isDone || b.Snapshot == want.Snapshot
		saved := catalog.BackupSaved{RepositoryJob: w.task.catalogJob(), Snapshot: b.Snapshot, Figures: statisticsOf(b,
			0)}
		if err = w.propose(ctx, saved); errors.Is(err, catalog.ErrNotWanted) {
			err = nil
		}
	}
	return isDone, err
}

var errChanged = errors.New("the snapshot differs")

// isUnchanged reports whether a snapshot is known to equal an earlier one.
func (w *worker) isUnchanged(ctx context.Context, x catalog.Snapshot, than ids.ID) bool {
	dev, err := w.cfg.OpenSnapshot(x)
	if err != nil {
		return false
	}
	defer dev.Close()
	ctx, cancel := context.WithTimeout(ctx, unchangedTimeout)
	defer cancel()
	return dev.Changed(ctx, than, 0, x.VisibleSize(), func(block.Extent) error { return errChanged }) == nil
}
