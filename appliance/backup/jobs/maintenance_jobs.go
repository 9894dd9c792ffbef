package jobs

import (
	"context"
	"io"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/appliance/backup/jobs/child"
	"github.com/pmsapp/pmsapp/appliance/backup/plan"
	"github.com/pmsapp/pmsapp/appliance/backup/repository"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

// saveRun completes a backup run, by saving the record that lists its backups in the repository.
func (w *worker) saveRun(ctx context.Context, run catalog.BackupRun) error {
	l, err := w.cachedListing()
	if err != nil {
		return err
	}
	saved := catalog.RunSaved{RepositoryJob: w.task.catalogJob(), Run: run.ID}
	if i := slices.IndexFunc(l.Runs, func(o plan.Run) bool { return o.Run == run.ID }); i >= 0 {
		saved.Volumes = len(l.Runs[i].Backups) // an earlier attempt saved the run, but did not commit RunSaved
		return w.propose(ctx, saved)
	}
	st, _ := w.currentState()
	saved.Volumes, err = w.writeRun(repository.Run{Run: run.ID, Name: run.Name, Time: run.Time,
		Schedule: st.Schedules[run.Schedule].Name}, l)
	if err != nil {
		return err
	}
	return w.propose(ctx, saved)
}

// writeRun saves the record of a backup run, which includes the current catalog and lists a good backup of each volume.
// It returns the number of listed backups. If there are none, it saves nothing.
func (w *worker) writeRun(run repository.Run, l *listing) (int, error) {
	st, r := w.currentState()
	run.Cluster, run.Order, run.Backups, run.Of = w.clusterName(), r.Writer.Saved.Number, nil, nil
	for _, b := range plan.BackupsOfRun(st, r, l.Listing, run.Run) {
		run.Backups, run.Of = append(run.Backups, b.ID), append(run.Of, repository.BackupOf(b.BackupID))
	}
	if len(run.Of) == 0 {
		return 0, nil
	}

	writeCatalog := func(to io.Writer) error { return catalog.WriteBackup(to, st.ForBackupRun()) }
	_, err := w.child.SaveRun(run, w.cfg.Site(st), writeCatalog)

	return len(run.Of), err
}

// prune deletes the runs and checkpoints that nothing needs, and proposes to delete the backups that the retention
// rules no longer keep. The catalog makes the final decision on these backups, because only the catalog knows whether a
// restore from one of them has just begun (invariant 35).
func (w *worker) prune(ctx context.Context) error {
	l, err := w.cachedListing()
	if err != nil {
		return err
	}
	st, r := w.currentState()
	if err := w.deleteManifests(plan.Leftovers(st, r, l.Listing)); err != nil {
		return err
	}
	outdated := plan.Outdated(st, r, l.Listing, w.cfg.Time.Read().Trust())
	return w.propose(ctx, catalog.PruneBackups{RepositoryJob: w.task.catalogJob(), Backups: outdated})
}

// deleteBackups deletes backups, and their checkpoints.
func (w *worker) deleteBackups(ctx context.Context, backups []catalog.BackupID) error {
	l, err := w.cachedListing()
	if err != nil {
		return err
	}
	if err := w.deleteManifests(manifestsOf(slices.Concat(l.Backups, l.Checkpoints), backups...)); err != nil {
		return err
	}

	deleted := catalog.BackupsDeleted{RepositoryJob: w.task.catalogJob(), Backups: backups}
	if st, r := w.currentState(); st.MayWrite(catalog.RemainingBackupsSince) == nil {
		deleted.Remaining = plan.Remaining(r, l.Listing, backups)
	}

	return w.propose(ctx, deleted)
}

func (w *worker) deleteManifests(all []string) error {
	if len(all) == 0 {
		return nil
	}
	w.listing = nil
	return w.child.Delete(all...)
}

// deleteAbandoned deletes the checkpoints that no backup will use.
func (w *worker) deleteAbandoned() error {
	l, err := listRepository(w.child)
	if err != nil {
		return err
	}
	st, r := w.currentState()
	return w.deleteManifests(plan.AbandonedCheckpoints(st, r, l.Listing))
}

// collectGarbage has kopia remove what no backup needs.
func (w *worker) collectGarbage(ctx context.Context, full bool) error {
	if full {
		if err := w.deleteAbandoned(); err != nil {
			return err
		}
	}
	if err := w.child.CollectGarbage(full); err != nil {
		return err
	}
	done := catalog.RepositoryCleaned{RepositoryJob: w.task.catalogJob(), Full: full}
	if full {
		_, r := w.currentState()
		var err error
		if done.Unexpired, err = w.child.Unexpired(); err != nil { // Not every key or server lists versions.
			done.Unexpired = r.Upkeep.Unexpired
			w.cfg.Log.Info("old versions cannot be listed", "repository", r.Name, "err", w.task.location.redact(err))
		}
	}
	return w.propose(ctx, done)
}

// extendLocks extends the S3 object locks of a repository, as a locksTask. Its child process gets no confirmation of
// the leadership (Hooks.Confirm), without which it can neither delete anything nor write an index. So the task needs no
// writer token.
func (j *Jobs) extendLocks(ctx context.Context, t *task) {
	var until time.Time
	c, err := j.openRepository(ctx, t.location, child.Hooks{})
	if err == nil {
		until, err = c.ExtendLocks()
		c.Close()
	}
	if err == nil {
		err = j.propose(ctx, catalog.LocksExtended{RepositoryJob: t.catalogJob(), Until: until})
	}
	if err != nil {
		j.recordFailure(ctx, t, err, func(cause catalog.FailureCause, text string) catalog.Body {
			return catalog.JobFailed{RepositoryJob: t.catalogJob(), Kind: catalog.JobLocks, Cause: cause, Text: text}
		})
	}
}
