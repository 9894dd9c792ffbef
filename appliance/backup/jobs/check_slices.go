package jobs

import (
	"context"

	"github.com/pmsapp/pmsapp/appliance/backup/plan"
	"github.com/pmsapp/pmsapp/appliance/backup/repository"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

// checkSliceBytes is about how much a check of all data downloads before it records its progress. Each slice reads the
// chunk lists again, so slices must not be small.
const checkSliceBytes = 64 << 30

// checkData has the child process check backups. A requested check of all data may take days, so it is done in slices,
// and resumes after the last slice that the catalog has recorded.
func (w *worker) checkData(ctx context.Context, c plan.Check, job repository.CheckJob) (repository.Checked, error) {
	_, r := w.currentState()
	if job.To-job.From < 100 || r.Check == nil || r.Check.Index != c.RequestIndex {
		return w.child.Check(job)
	}
	return checkInSlices(job, r.Check.Percent, r.Usage.Stored, w.child.Check, func(percent int) error {
		return w.propose(ctx, catalog.AdvanceCheck{RepositoryJob: w.task.catalogJob(), Request: c.RequestIndex,
			Percent: percent})
	})
}

// checkInSlices downloads the chunks from a percentage on, in a repository that stores this many bytes. It calls passed
// with the end of each slice but the last, as long as all were intact. So the catalog need not keep any findings. After
// damage, one check covers that slice and all the rest, and its result is complete.
func checkInSlices(job repository.CheckJob, from int, stored int64,
	check func(repository.CheckJob) (repository.Checked, error), passed func(percent int) error) (repository.Checked,
	error) {
	step := int(max(100*checkSliceBytes/max(stored, checkSliceBytes), 1))
	for ; from+step < 100; from += step {
		job.From, job.To = float64(from), float64(from+step)
		found, err := check(job)
		if err != nil {
			return found, err
		}
		if len(found.Damage) > 0 {
			break
		}
		if err := passed(from + step); err != nil {
			return found, err
		}
	}
	job.From, job.To = float64(from), 100
	return check(job)
}
