package jobs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/pmsapp/pmsapp/appliance/backup/jobs/child"
	"github.com/pmsapp/pmsapp/appliance/backup/plan"
	"github.com/pmsapp/pmsapp/appliance/backup/repository"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/private"
)

// check checks backups, and records which of them have passed (invariant 37).
func (w *worker) check(ctx context.Context, c plan.Check) error {
	l, err := w.cachedListing()
	if err != nil {
		return err
	}
	_, r := w.currentState()
	subjects, failed := checkSubjects(c, r, l)
	checked, err := w.checkData(ctx, c, repository.CheckJob{Backups: slices.Sorted(maps.Keys(subjects)), From: c.From,
		To: c.To})
	if err != nil {
		return err
	}
	w.addUsage(r.ID, repository.Traffic{}, checked.Stored)
	// The last backup of a volume must be one that this release can restore. If a newer release has made it, it is made
	// again. Older backups that cannot be checked are reported in listings, and stay marked as damaged if they are.
	isMarked := r.CorruptionTest()
	for _, manifest := range checked.Unchecked {
		if id := subjects[manifest]; slices.Contains(c.New, id) || slices.Contains(c.Last, id) || isMarked(id) {
			failed = append(failed, id)
		}
	}
	newest, _ := l.NewestRun()
	var chunks []string
	var run repository.Run // the newest one, if it is damaged
	for _, d := range checked.Damage {
		failed, chunks = append(failed, subjects[d.Backup]), append(chunks, d.Chunks...)
		if d.Backup == newest.ID {
			run = l.runs[d.Backup]
		}
		b := l.manifests[d.Backup]
		w.cfg.Log.Error("a backup is corrupt", "repository", r.Name, "manifest", d.Backup, "volume", b.VolumeName,
			"backup", b.Name, "ranges", len(d.Ranges), private.LogAttr(d.Files...))
	}
	// A backup that cannot be compared must not hold up the others. It stays unchecked, and is tried again.
	var postponed error
	var judged []catalog.BackupID
	for _, id := range c.New {
		if b, _ := l.Of(id); !slices.Contains(failed, id) {
			samples, err := w.compareWithSnapshot(ctx, id, b.ID)
			if err != nil {
				if err := w.recoverFromFailedCompare(ctx, err); err != nil {
					return err
				}
				postponed = err
				continue
			}
			if !samples.Equal {
				w.cfg.Log.Error("a backup differs from its snapshot", "repository", r.Name, "manifest", b.ID)
				failed, chunks = append(failed, id), append(chunks, samples.Chunks...)
			}
		}
		judged = append(judged, id)
	}
	if postponed != nil && len(judged) == 0 {
		return cmp.Or(w.saveRunsWithout(ctx, c.New), postponed)
	}
	c.New = judged
	// Damaged chunks are dropped from the index first. Otherwise the backup that is made again would reuse them, and
	// count as repaired.
	if err := w.repair(ctx, chunks, run, l); err != nil {
		return fmt.Errorf("the check has found corrupt chunks, and cannot have them replaced: %w", err)
	}
	outcome := c.Outcome(w.task.catalogJob(), failed)
	outcome.Expires = checked.Expires
	return w.propose(ctx, outcome)
}

// recoverFromFailedCompare returns an error if the failure of one comparison ends the check. Otherwise it starts a new
// child, because the present one may be in a bad state.
func (w *worker) recoverFromFailedCompare(ctx context.Context, err error) error {
	switch {
	case ctx.Err() != nil || causeOf(err).IsRepositoryWide():
		return err
	case errors.Is(err, errSnapshot):
		return nil
	}
	w.closeChild()
	return w.openChild(ctx)
}

// saveRunsWithout completes the backup runs that have waited long enough for backups whose check keeps failing. The
// parameter unchecked lists these backups, which the runs leave out.
func (w *worker) saveRunsWithout(ctx context.Context, unchecked []catalog.BackupID) error {
	_, r := w.currentState()
	for _, run := range plan.RunsToSaveAnyway(r, unchecked) {
		if err := w.runJob(ctx, plan.Job{Kind: catalog.JobRun, Run: run}); err != nil {
			return err
		}
	}
	return nil
}

// checkSubjects returns the backups and runs that a check covers, by manifest id. The result failed lists those that
// fail whatever the check finds. A backup or run does so if it is missing from the repository's listing. It also does
// if it is flagged as corrupt, and this kind of check cannot clear the flag.
func checkSubjects(c plan.Check, r catalog.Repository, l *listing) (subjects map[string]catalog.BackupID,
	failed []catalog.BackupID) {
	listed := map[catalog.BackupID]string{}
	for _, b := range l.Backups {
		listed[b.BackupID] = b.ID
	}
	for _, run := range l.Runs {
		listed[run.Subject()] = run.ID
	}
	older, failed := c.OlderBackups(r, l.Listing)
	subjects = map[string]catalog.BackupID{}
	for _, id := range slices.Concat(c.New, c.Last, older) {
		if manifest, ok := listed[id]; ok {
			subjects[manifest] = id
		} else {
			failed = append(failed, id)
		}
	}
	return subjects, failed
}

// compareWithSnapshot compares samples of a backup with its snapshot. If the snapshot was deleted, the backup passes.
func (w *worker) compareWithSnapshot(ctx context.Context, id catalog.BackupID, manifest string) (child.Compared,
	error) {
	if !w.cfg.Cluster.State().HasSnapshot(id) {
		return child.Compared{Equal: true}, nil
	}
	src, err := w.openSource(ctx, id)
	if err != nil {
		return child.Compared{}, err
	}
	defer src.Close()
	if src.Files != nil {
		return w.child.CompareShare(manifest, repository.TreeAt(*src.Files), src)
	}
	return w.child.Compare(manifest, src)
}

// repair drops damaged chunks from the repository's index, so that the next backup stores them again. The newest run is
// saved again if it is damaged, since the whole site cannot be restored without it. Only the cluster that holds the
// writer token does this.
func (w *worker) repair(ctx context.Context, chunks []string, run repository.Run, l *listing) error {
	if _, r := w.currentState(); len(chunks) == 0 || r.MayWrite() != nil {
		return nil
	}
	if isWriter, err := w.claimWriterToken(ctx); err != nil || !isWriter {
		return err
	}
	if err := w.child.Repair(chunks); err != nil || run.ID == "" {
		return err
	}
	_, err := w.writeRun(run, l)
	return err
}
