package jobs

import (
	"context"
	"errors"
	"sync/atomic"

	"github.com/pmsapp/pmsapp/appliance/backup/jobs/child"
	"github.com/pmsapp/pmsapp/appliance/backup/repository"
	"github.com/pmsapp/pmsapp/internal/await"
	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/fault"
	"github.com/pmsapp/pmsapp/internal/nfs3"
	"github.com/pmsapp/pmsapp/internal/private"
	"github.com/pmsapp/pmsapp/nfs"
	"github.com/pmsapp/pmsapp/nfs/restore"
)

// writeShare tells the child process to back up the files in a share's snapshot. base is used only if j.Base is set.
func (w *worker) writeShare(ctx context.Context, j repository.ImageJob, src *snapshotSource, base catalog.BackupID) (
	repository.Backup, error) {
	if src.Files == nil {
		return repository.Backup{}, fault.Because(errSnapshot, "nobody knows the files of snapshot %s", src.Name)
	}
	job := repository.ShareJob{ImageJob: j, Tree: repository.TreeAt(*src.Files)}
	if j.Base == "" {
		return w.child.WriteShare(job, src, nil)
	}
	than, err := w.openSource(ctx, base)
	if err != nil {
		return repository.Backup{}, err
	}
	defer than.Close()
	if than.Files == nil {
		return w.child.WriteShare(job, src, nil)
	}
	job.BaseTree = repository.TreeAt(*than.Files)
	return w.child.WriteShare(job, src, than)
}

// ReadFiles runs fn with the files of a backup. fn may take long. Its reads are throttled in favour of guests.
func (j *Jobs) ReadFiles(ctx context.Context, p Location, backup string, fn func(restore.Source) error) error {
	return j.Read(ctx, p, func(c *child.Child) error { return j.withFiles(c, backup, fn) })
}

// QueryFiles runs the short query fn with the files of a backup. Only a few queries run at a time.
func (j *Jobs) QueryFiles(ctx context.Context, p Location, backup string, fn func(restore.Source) error) error {
	_, err := queryRepository(ctx, j, p, func(c *child.Child) (struct{}, error) {
		return struct{}{}, j.withFiles(c, backup, fn)
	})
	return err
}

func (j *Jobs) withFiles(c *child.Child, backup string, fn func(restore.Source) error) error {
	files, err := c.OpenFiles(backup, false)
	if err != nil {
		return err
	}
	return fn(pacedFiles{files, j.cfg.Pace})
}

// pacedFiles throttles reads from a backup to the rate at which the restore may write.
type pacedFiles struct {
	restore.Source
	pace func(ctx context.Context, bytes int64) error
}

func (p pacedFiles) Read(ctx context.Context, f nfs.Ref, off uint64, b []byte) (nfs.ReadResult, error) {
	if err := p.pace(ctx, int64(len(b))); err != nil {
		return nfs.ReadResult{}, err
	}
	return p.Source.Read(ctx, f, off, b)
}

// countedFiles counts the unreadable bytes of a backup that are replaced by zeros, and commits the count before the
// zeros are written. A retry of the restore skips the files that are complete, so it would not count their bytes. It
// may count some bytes of an incomplete file twice.
type countedFiles struct {
	*child.Files
	record   func(lost int64) error
	recorded atomic.Int64
}

func (c *countedFiles) Read(ctx context.Context, f nfs.Ref, off uint64, b []byte) (nfs.ReadResult, error) {
	got, err := c.Files.Read(ctx, f, off, b)
	if lost := c.Lost(); err == nil && lost > c.recorded.Load() {
		if err = c.record(lost); err == nil {
			c.recorded.Store(lost)
		}
	}
	return got, err
}

// restoreShare copies the files of a backup into a share, and returns how many unreadable bytes have become zeros. Each
// write of nfs/restore is durable, so the files in the share show how far an earlier attempt has come.
//
// The existing files are trusted only if Restoring.Offset > 0, which records that this lineage of the share was empty
// when the restore began. Otherwise every file in the share is compared with the backup. The full comparison happens
// after `volume force`, and after the restore was switched to another backup.
func (j *Jobs) restoreShare(ctx context.Context, t *task, about catalog.RestoreJob, c *child.Child, backup string) (
	zeros int64, _ error) {
	v := t.restores
	var live restore.Files
	if !await.Within(ctx, servedTimeout, func() bool { live = j.cfg.Share(v.ID); return live != nil }) {
		return 0, fault.Because(errVolume, "the leader has not opened %s", v.Name)
	}
	files, err := c.OpenFiles(backup, v.Restoring.Incomplete)
	if err != nil {
		return 0, err
	}
	top, err := live.Readdir(ctx, live.Root(), 0, nfs3.Verifier{}, 1)
	if err != nil {
		return 0, explainShareError(err)
	}
	space, err := live.Statfs(ctx)
	if err != nil {
		return 0, explainShareError(err)
	}
	var done atomic.Int64
	done.Store(int64(space.Total - space.Free))
	alone := v.Restoring.Offset > 0 || len(top.Entries) == 0
	if alone {
		if err := j.propose(ctx, catalog.RestoreProgress{RestoreJob: about, Offset: max(1, done.Load())}); err != nil {
			return 0, err
		}
	}
	past := pacedFiles{&countedFiles{Files: files, record: func(lost int64) error {
		return j.propose(ctx, catalog.RestoreProgress{RestoreJob: about, Zeros: v.Restoring.Zeros + lost})
	}}, j.paceRestore(v.ID)}
	report, err := restore.Run(ctx, restore.Config{Source: past, Live: live, IsSoleWriter: alone,
		Delete: !alone, LiveRef: func(nfs.Ref) nfs.Ref { return nfs.Ref{} },
		Copied: func(n int64) { j.setProgress(t, min(done.Add(n), files.Bytes()), files.Bytes()) }})
	switch failed := report.Failed; {
	case err != nil:
		return 0, explainShareError(err)
	case failed.Count > 0 && v.Restoring.Incomplete: // only directories and symbolic links cannot be replaced by zeros
		j.cfg.Log.Warn("a restored share lacks what cannot be read of its backup", "share", v.Name,
			"count", failed.Count, private.LogAttr(failed.First...))
		return max(v.Restoring.Zeros+files.Lost(), 1), nil
	case failed.Count > 0:
		j.cfg.Log.Warn("files of a backup cannot be read", "share", v.Name, "count", failed.Count,
			private.LogAttr(failed.First...))
		return 0, fault.Because(errBackupDamaged, "the backup cannot be read in %d of its files, which the leader's "+
			"log names", failed.Count)
	}
	return v.Restoring.Zeros + files.Lost(), nil
}

// explainShareError adds an explanation to an error of the share. Errors of the repository are returned unchanged.
func explainShareError(err error) error {
	switch {
	case errors.Is(err, nfs3.ErrNoSpace), errors.Is(err, block.ErrNoSpace):
		return fault.Because(errPoolFull, "the share, or one of its pools, is full")
	case errors.Is(err, block.ErrEnded), errors.Is(err, block.ErrHeld), errors.Is(err, nfs3.ErrJukebox):
		return fault.Because(errVolume, "%v", err)
	}
	return err
}
