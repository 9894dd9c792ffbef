package jobs

import (
	"context"
	"slices"

	"github.com/pmsapp/pmsapp/appliance/backup/plan"
	"github.com/pmsapp/pmsapp/appliance/backup/repository"
	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// Small backups are batched into one write session of kopia. Each session adds index objects to the repository, and
// lists all index objects that were added that day. So with one session for each backup, the cost of a run would grow
// with the square of its volumes.
const (
	// smallBackup is how many bytes a backup may read at most to join a batch, and smallSession is how many bytes the
	// whole batch may read.
	smallBackup, smallSession = 16 << 20, 64 << 20
	// maxBatchSize is the maximum number of backups in one batch, each of which keeps its snapshot open.
	maxBatchSize = 128
)

// backUpSmall saves the wanted backup (the parameter want) in one batch with other backups of its run, if they have few
// changes. It reports whether the wanted backup was saved. A batch has no checkpoints, so batches are not used with a
// bandwidth limit, or after a backup of the run has failed.
func (w *worker) backUpSmall(ctx context.Context, want catalog.WantedBackup, l *listing) (isDone bool, _ error) {
	st, r := w.currentState()
	others := plan.Batchable(r, want, w.clock().Now)
	hasFailed := func(o catalog.WantedBackup) bool { return o.Run == want.Run && o.Failure.Count > 0 }
	if len(others) == 0 || want.Redo != "" || want.Offset > 0 || r.Limit > 0 ||
		slices.ContainsFunc(r.Wanted, hasFailed) {
		return false, nil
	}
	var jobs []repository.ImageJob
	var sources []repository.Source
	var total int64
	asking, cancel := context.WithTimeout(ctx, unchangedTimeout)
	defer cancel()
	for _, o := range append([]catalog.WantedBackup{want}, others...) {
		base, _ := plan.BaseOf(st, r, o, l.Listing)
		if src, n := w.openSmall(asking, o, base.Snapshot, l); src != nil {
			defer src.Close()
			jobs = append(jobs, repository.ImageJob{Backup: w.describeBackup(o, src.Snapshot, l), Base: base.ID})
			sources, total = append(sources, src), total+n
		}
		if len(jobs) == 0 || len(jobs) == maxBatchSize || total >= smallSession || asking.Err() != nil {
			break
		}
	}
	if len(jobs) < 2 {
		return false, nil
	}
	made, err := w.child.WriteSmall(jobs, sources)
	if err != nil {
		return false, err
	}
	return w.recordAll(ctx, made, want, l)
}

// openSmall opens the snapshot of a backup, and returns how many bytes the backup reads. It returns nil unless that
// amount is known to be small. base is the snapshot of the base backup, or zero for a full backup.
func (w *worker) openSmall(ctx context.Context, o catalog.WantedBackup, base ids.ID, l *listing) (_ *snapshotSource,
	n int64) {
	st, _ := w.currentState()
	x, err := st.SnapshotOf(o.Volume, o.Snapshot.String())
	if _, isMade := plan.AlreadySaved(o, l.Listing); isMade || err != nil || w.considered[x.ID] ||
		st.Volumes[o.Volume].Share {
		return nil, 0
	}
	w.considered[x.ID] = true
	dev, err := w.cfg.OpenSnapshot(x)
	if err != nil {
		return nil, 0
	}
	count := func(changed block.Extent) error {
		if n += repository.MaxBytesRead(changed); n > smallBackup {
			return errChanged
		}
		return nil
	}
	if base.IsZero() {
		err = dev.Data(ctx, 0, x.VisibleSize(), count)
	} else {
		err = dev.Changed(ctx, base, 0, x.VisibleSize(), count)
	}
	if err != nil {
		dev.Close()
		return nil, 0
	}
	return &snapshotSource{Snapshot: x, dev: dev, pace: w.cfg.Pace}, n
}
