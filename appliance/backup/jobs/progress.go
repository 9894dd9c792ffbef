package jobs

import (
	"cmp"
	"time"

	shown "github.com/pmsapp/pmsapp/appliance/base/task"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// Activity is a job or a restore that runs now. What waits or has ended is in the catalog.
type Activity struct {
	Repository ids.ID
	Kind       catalog.JobKind
	Run        ids.ID     // of a backup, and of the job that saves a run
	Volume     ids.Volume // the volume that is backed up or restored
	shown.Progress
}

// progress is how far a task has come with its present job.
type progress struct {
	done, total int64
	first       int64     // the field done at the first report; not 0 if the job resumes from a checkpoint
	since       time.Time // when the first report came
}

// setProgress notes how far a task has come.
func (j *Jobs) setProgress(t *task, done, total int64) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if p := t.progress; p.since.IsZero() || done < p.done {
		t.progress = progress{first: done, since: time.Now()}
	}
	t.progress.done, t.progress.total = done, total
}

// Running returns the jobs and restores that run now, in any order.
func (j *Jobs) Running() (all []Activity) {
	j.mu.Lock()
	defer j.mu.Unlock()
	for key, t := range j.tasks {
		p := t.progress
		a := Activity{Repository: t.repository, Kind: t.job.Kind, Run: cmp.Or(t.job.Backup.Run, t.job.Run.ID),
			Volume: t.job.Backup.Volume, Progress: shown.Estimate(p.done, p.total, p.done-p.first, time.Since(p.since))}
		switch key.kind {
		case restoreTask:
			a.Kind, a.Volume = catalog.JobRestore, t.restores.ID
		case locksTask:
			a.Kind = catalog.JobLocks
		}
		if a.Kind != "" {
			all = append(all, a)
		}
	}
	return all
}
