package jobs

import (
	"context"
	"errors"

	"github.com/pmsapp/pmsapp/appliance/backup/jobs/child"
	"github.com/pmsapp/pmsapp/appliance/backup/jobs/imagecopy"
	"github.com/pmsapp/pmsapp/appliance/backup/repository"
	"github.com/pmsapp/pmsapp/internal/await"
	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/fault"
	"github.com/pmsapp/pmsapp/internal/panicguard"
)

var (
	errVolume = fault.New(fault.Conflict, "the volume cannot be written",
		"pmsapp status shows which nodes or disks are missing")
	errPoolFull = fault.New(fault.Conflict, "a pool of the volume is full",
		"the restore goes on by itself when there is space; or delete the volume")
	errBackupDamaged = fault.Named(string(repository.ErrDamaged), fault.Conflict, "the backup is corrupt",
		"repeat the restore with another backup, or with --incomplete to accept zeros there")
)

// restore fills a new volume from its backup, and then lets hosts use it (invariant 40).
func (j *Jobs) restore(ctx context.Context, t *task) {
	about := catalog.RestoreJob{Epoch: t.epoch, Volume: t.restores.ID, Lineage: t.restores.Lineage}
	var zeros int64
	err := panicguard.Call(j.cfg.Log, func() (err error) {
		zeros, err = j.restoreData(ctx, t, about)
		return err
	})
	if j.recordUsage(ctx, t, 1); err == nil {
		err = j.propose(ctx, catalog.RestoreDone{RestoreJob: about, Zeros: zeros})
	}
	if errors.Is(err, errPoolFull) {
		err = j.withSpaceHint(ctx, *t.restores, err)
	}
	if err != nil {
		j.recordFailure(ctx, t, err, func(cause catalog.FailureCause, text string) catalog.Body {
			return catalog.RestoreFailed{RestoreJob: about, Cause: cause, Text: text}
		})
	}
}

// restoreData writes all data of the backup that are missing, and flushes them. It returns how many bytes could not be
// read.
func (j *Jobs) restoreData(ctx context.Context, t *task, about catalog.RestoreJob) (zeros int64, err error) {
	v := t.restores
	var to block.Device
	if !await.Within(ctx, servedTimeout, func() bool { to = j.cfg.Mirror(v.ID); return to != nil }) {
		return 0, fault.Because(errVolume, "the leader does not serve %s", v.Name)
	}
	c, err := j.openRepository(ctx, t.location.readOnly(), child.Hooks{})
	if err != nil {
		return 0, err
	}
	defer c.Close()
	defer c.FlushTraffic()
	l, err := listRepository(c)
	if err != nil {
		return 0, err
	}
	b, ok := l.Of(v.Restoring.Backup)
	if !ok {
		return 0, repository.ErrNoBackup
	}
	if v.Share {
		return j.restoreShare(ctx, t, about, c, b.ID)
	}
	image, err := c.OpenImage(b.ID)
	if err != nil {
		return 0, err
	}
	g := v.Restoring
	lost, err := imagecopy.Copy(ctx, imagecopy.Config{From: image, To: to, Offset: g.Offset, Incomplete: g.Incomplete,
		Zeros: g.Zeros, Clear: g.Switched, Pace: j.paceRestore(v.ID), Every: j.cfg.commitInterval,
		Progress: func(done, total int64) { j.setProgress(t, done, total) },
		Commit: func(offset, zeros int64) error {
			return j.propose(ctx, catalog.RestoreProgress{RestoreJob: about, Offset: offset, Zeros: zeros})
		}})
	if len(lost.Ranges) > 0 && g.Incomplete {
		j.cfg.Log.Warn("a restored volume has zeros where its backup cannot be read", "volume", v.Name,
			"ranges", imagecopy.FormatRanges(lost.Ranges))
	}
	return lost.Bytes, explainRestoreError(err, lost.Ranges)
}

// explainRestoreError adds an explanation and a hint to the error of a restore.
func explainRestoreError(err error, damaged []block.Extent) error {
	switch {
	case errors.Is(err, block.ErrNoSpace):
		return errPoolFull
	case errors.Is(err, imagecopy.ErrWrite):
		return fault.Because(errVolume, "%v", err)
	case errors.Is(err, repository.ErrDamaged) && len(damaged) > 0:
		return fault.Because(errBackupDamaged, "the backup cannot be read at %s", imagecopy.FormatRanges(damaged))
	}
	return err
}
