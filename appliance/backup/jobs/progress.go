package jobs

import (
	"cmp"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// Activity is a job or a restore that runs now. What waits or has ended is in the catalog.
type Activity struct {
	Repository ids.ID
	Kind       catalog.JobKind
	Run        ids.ID     // of a backup, and of the job that saves a run
	Volume     ids.Volume // the volume that is backed up or restored
	// Done is how many bytes are done, of Total. Total is 0 while it is not known.
	Done, Total int64
	Seconds     float64 // about how long it still takes; negative: that is not known
}

// progress is how far a task has come with its present job.
type progress struct {
	done, total int64
	first       int64     // done at the first report, which is not 0 if the job goes on from a checkpoint
	since       time.Time // when that came
}

// seconds estimates how long the rest takes.
func (p progress) seconds() float64 {
	if p.done <= p.first {
		return -1
	}
	return time.Since(p.since).Seconds() * float64(p.total-p.done) / float64(p.done-p.first)
}

// report notes how far a task has come.
func (j *Jobs) report(t *task, done, total int64) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if p := t.progress; total != p.total || done < p.done {
		t.progress = progress{first: done, since: time.Now()}
	}
	t.progress.done, t.progress.total = done, total
}

// Present returns the jobs and restores that run now, in any order.
func (j *Jobs) Present() (all []Activity) {
	j.mu.Lock()
	defer j.mu.Unlock()
	for _, t := range j.tasks {
		a := Activity{Repository: t.repository, Kind: t.job.Kind, Run: cmp.Or(t.job.Backup.Run, t.job.Run.ID),
			Volume: t.job.Backup.Volume, Done: t.progress.done, Total: t.progress.total, Seconds: t.progress.seconds()}
		if t.restores != nil {
			a.Kind, a.Volume = catalog.JobRestore, t.restores.ID
		}
		if a.Kind != "" {
			all = append(all, a)
		}
	}
	return all
}
