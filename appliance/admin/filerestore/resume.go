package filerestore

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base"
	"github.com/pmsapp/pmsapp/appliance/base/subject"
	"github.com/pmsapp/pmsapp/appliance/change/requests"
	"github.com/pmsapp/pmsapp/internal/await"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/panicguard"
)

// This file records restores in the catalog, and lets each leader continue them (DESIGN.md).

// A leader that cannot open the source of a restore tries again after resumePause, for as long as resumeTimeout. The
// source may be on the node that has failed.
const resumePause, resumeTimeout = 2 * time.Second, 10 * time.Minute

func (b *Backend) registerResume(r *subject.Registry) {
	r.AddLoops(base.Loop{Name: "file-restores", Every: time.Second, While: base.Leading(b.Cluster),
		Step: func(context.Context) error {
			for _, v := range b.Cluster.State().Volumes {
				b.resume(v)
			}

			return nil
		}})
}

func beginStep(request string) string { return requests.Step(request, "begin") }

// join returns the restore of a call. If isNew is set, the caller must begin or end it.
func (b *Backend) join(ctx context.Context, v catalog.Volume, request string, out api.RollbackResult) (r *restoreJob,
	isNew bool, err error) {
	v = b.Cluster.State().Volumes[v.ID]
	b.resume(v)

	isDone, doneErr := b.Requests.Applied(ctx, request)
	hasBegun, begunErr := b.Requests.Applied(ctx, beginStep(request))
	if err := errors.Join(doneErr, begunErr); err != nil {
		return nil, false, err
	}

	r, isNew, err = b.restores.findOrStart(ctx, v, request, out)

	switch record := v.FileRestore; {
	case !isNew:
		return r, false, err
	case record != nil && record.Request == request && record.Ended:
		r.out.Done, r.out.Before, r.out.Files.Stayed = record.Failure == "", record.Before, record.Stayed
		if !r.out.Done {
			err = api.Errorf(api.ErrConflict, "", "%s", record.Failure)
		}
	case isDone:
		r.out.Done = true
	case hasBegun:
		err = api.Errorf(api.ErrConflict.For(api.ReasonGone), "pmsapp event list shows how it has ended",
			"this call has restored files already, and another restore has followed")
	default:
		return r, true, nil
	}

	b.restores.end(r, err)

	return r, false, nil
}

// recordBegin commits the record of a restore, unless the cluster's upgrade is not finished.
func (b *Backend) recordBegin(ctx context.Context, r *restoreJob, record catalog.FileRestore) error {
	if b.Cluster.State().MayWrite(catalog.FileRestoresSince) != nil {
		return nil
	}

	return b.Requests.Propose(ctx, catalog.Command{Request: beginStep(r.request),
		Body: catalog.BeginFileRestore{Volume: r.volume, Restore: record}})
}

// end commits the result of a job, and then ends it. So the next restore is not refused because of this one.
func (b *Backend) end(r *restoreJob, err error) {
	if !r.hasEnded() {
		b.recordEnd(r, err)
		b.restores.end(r, err)
	}
}

// recordEnd commits the result of a restore, unless another attempt can go on. If that fails, resume repeats it.
func (b *Backend) recordEnd(r *restoreJob, result error) {
	record := b.Cluster.State().Volumes[r.volume].FileRestore
	if !record.IsRunning() || errors.Is(result, api.ErrNoLeader) {
		return
	}

	end := catalog.EndFileRestore{Volume: r.volume, Request: r.request, Stayed: r.out.Files.Stayed}
	if result != nil {
		end.Failure = result.Error()
	}

	ctx, cancel := context.WithTimeout(b.restores.ctx, commitTimeout)
	defer cancel()

	if _, err := b.Cluster.Propose(ctx, catalog.Command{Body: end, Time: time.Now()}); err != nil {
		b.Log.Debug("the end of a restore of files is not recorded yet", "share", r.out.Volume, "err", err)
	}
}

// runJob does the work of a restore in the background. The work has to end the job.
func (b *Backend) runJob(ctx context.Context, r *restoreJob, work func(context.Context)) {
	b.restores.run(context.WithoutCancel(ctx), b.Log, func(ctx context.Context) {
		defer b.end(r, panicguard.ErrPanic) // It has no effect if the job has ended.

		work(ctx)
	})
}

// resume makes sure that this node works on the restore that runs in a share, if there is one.
func (b *Backend) resume(v catalog.Volume) {
	if !v.FileRestore.IsRunning() {
		return
	}

	r, isNew := b.restores.adopt(v)
	if !isNew {
		if r.hasEnded() {
			b.recordEnd(r, r.err)
		}

		return
	}

	b.runJob(context.Background(), r, func(ctx context.Context) { b.end(r, b.insist(ctx, r, v)) })
}

// insist tries to continue a restore until that has ended the job, or else returns why it gives up.
func (b *Backend) insist(ctx context.Context, r *restoreJob, v catalog.Volume) error {
	for since := time.Now(); ctx.Err() == nil; await.Sleep(ctx, resumePause) {
		now := b.Cluster.State().Volumes[v.ID]
		if !b.Cluster.IsLeader() || !now.FileRestore.IsRunning() || now.FileRestore.Request != r.request {
			break
		}
		if err := now.CheckActive(); err != nil {
			return err
		}

		if b.NFS.Served(v.ID) == nil { // No client changes a file meanwhile, so that may take any time.
			since = time.Now()
		}

		err := b.continueRestore(ctx, r, now)
		if err == nil || errors.Is(err, errCannotContinue) || time.Since(since) > resumeTimeout {
			return err
		}
	}

	return errNotServed(v)
}

var (
	errCannotContinue = errors.New("it was interrupted, and cannot go on")
	errGone           = fmt.Errorf("%w: its snapshot or backup was deleted", errCannotContinue)
)

// continueRestore copies the remaining files, and ends the job. An error means that it could not begin.
func (b *Backend) continueRestore(ctx context.Context, r *restoreJob, v catalog.Volume) error {
	record := v.FileRestore
	cfg, err := parsePaths(api.RollbackRequest{Path: record.Path, To: record.To, Delete: record.Delete})
	if err != nil {
		return err
	}

	cfg.IsResumed = true
	if cfg, err = b.withTargetShare(ctx, v, cfg); err != nil {
		return err
	}
	if record.Before != "" {
		if cfg, err = b.withFormerFiles(ctx, v, cfg); err != nil {
			return err
		}
	}

	if record.Repository != "" {
		f, err := b.findBackup(ctx, api.BackupName{Repository: record.Repository, Volume: record.Original,
			Backup: record.Source})
		if err != nil {
			return goneIfNotFound(err)
		}

		return b.copyBackupFiles(ctx, r, f, backupSource(v, f), cfg)
	}

	x, err := b.Cluster.State().SnapshotOf(v.ID, record.Source)
	if err != nil {
		return errGone
	}
	if cfg, err = b.withSnapshotFiles(ctx, v, x, cfg); err != nil {
		return err
	}
	if err := b.lockSnapshot(ctx, x); err != nil {
		return err
	}

	b.copySnapshotFiles(ctx, r, snapshotSource(v, x), cfg)

	return nil
}

func goneIfNotFound(err error) error {
	if errors.Is(err, api.ErrNotFound) {
		return errGone
	}

	return err
}
