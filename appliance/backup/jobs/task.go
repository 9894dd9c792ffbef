package jobs

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/appliance/backup/jobs/child"
	"github.com/pmsapp/pmsapp/appliance/backup/plan"
	"github.com/pmsapp/pmsapp/appliance/backup/repository"
	"github.com/pmsapp/pmsapp/internal/await"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/fault"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// taskKind is a kind of work that has a child of its own.
type taskKind uint8

const (
	jobsTask    taskKind = iota // the jobs of a repository, one after the other
	locksTask                   // the extension of a repository's S3 object locks
	restoreTask                 // the restore of a volume
	queryTask                   // a query that a user waits for
)

// taskKey identifies a task. The id is that of its repository or its volume, and random for a query.
type taskKey struct {
	kind taskKind
	id   ids.ID
}

// task is work that is under way. It is ended by its context, which kills its child.
type task struct {
	cancel     context.CancelCauseFunc
	epoch      uint64 // the epoch in which it was started
	repository ids.ID // zero for a query
	location   Location
	restores   *catalog.Volume // the volume as it was when its restore began; nil for other tasks

	// Jobs.mu guards the fields below.
	job      plan.Job // the present one of a jobsTask; zero between jobs
	progress progress
}

func newTask(st *catalog.State, r catalog.Repository) *task {
	return &task{epoch: st.Epoch, repository: r.ID, location: LocationOf(r)}
}

// catalogJob identifies the task's epoch and repository in catalog commands.
func (t *task) catalogJob() catalog.RepositoryJob {
	return catalog.RepositoryJob{Epoch: t.epoch, Repository: t.repository}
}

// isWanted reports whether the task's work is still wanted according to the catalog st. The caller holds Jobs.mu.
func (t *task) isWanted(st *catalog.State) bool {
	if t.repository.IsZero() {
		return true
	}
	r, isThere := st.Repositories[t.repository]
	switch {
	case !isThere || st.Epoch != t.epoch || LocationOf(r) != t.location:
		return false
	case t.restores != nil:
		v := st.Volumes[t.restores.ID]
		return v.Restoring != nil && v.Lineage == t.restores.Lineage &&
			v.Restoring.Incomplete == t.restores.Restoring.Incomplete
	case t.job.Kind == catalog.JobBackup:
		_, isWanted := r.WantedOf(t.job.Backup.Snapshot)
		return isWanted
	}
	return t.job.Check.RequestIndex == 0 || r.Check != nil || r.Upkeep.Answered == t.job.Check.RequestIndex
}

var errNotLeader = fault.New(fault.NoLeader, "this node does not lead any more", "repeat the command in a few seconds")

// propose commits a task's report. If the outcome is unknown, the task ends, and the next task finds the outcome in the
// catalog. The report carries the cluster time, by which the next job is chosen, and not the time of this node's clock.
func (j *Jobs) propose(ctx context.Context, b catalog.Body) error {
	_, err := j.cfg.Cluster.Propose(ctx, catalog.Command{Body: b, Time: j.cfg.Time.Date()})
	return err
}

// isWanted reports whether this node still leads, and the current catalog still wants the task's work.
func (j *Jobs) isWanted(t *task) bool {
	leads := j.cfg.Leads()
	j.mu.Lock()
	defer j.mu.Unlock()
	return leads && t.isWanted(j.cfg.Cluster.State())
}

// pauseAfterFailure is the pause after a failure that could not be recorded. Otherwise the same work would begin again
// at once.
const pauseAfterFailure = 5 * time.Second

// recordFailure commits the failure of a task to the catalog. The function report builds the catalog command. Work that
// was cancelled, or interrupted by the end of the epoch, has not failed.
func (j *Jobs) recordFailure(ctx context.Context, t *task, err error, report func(catalog.FailureCause,
	string) catalog.Body) {
	if errors.Is(err, child.ErrDied) && t.location.Node != "" {
		// If the child died because its node is down, record the node's failure as the cause. The backup then waits for
		// the node, and is not given up.
		err = cmp.Or(j.checkNodeReachable(ctx, t.location.Node), err)
	}
	if ctx.Err() != nil || !j.isWanted(t) {
		return
	}
	r := j.cfg.Cluster.State().Repositories[t.repository]
	cause, text := causeOf(err), r.Secrets.Redact(textWithHint(err))
	j.cfg.Log.Warn("work with a repository has failed", "repository", r.Name, "cause", string(cause), "err", text)
	if errors.Is(err, repository.ErrNotConfirmed) || j.propose(ctx, report(cause, text)) != nil {
		await.Sleep(ctx, pauseAfterFailure)
	}
}

// textWithHint returns the text of an error with its hint.
func textWithHint(err error) string {
	if _, hint := fault.Of(err); hint != "" {
		return err.Error() + "; " + hint
	}
	return err.Error()
}

// causeOf classifies an error for the catalog.
func causeOf(err error) catalog.FailureCause {
	is := func(all ...error) bool {
		return slices.ContainsFunc(all, func(e error) bool { return errors.Is(err, e) })
	}
	switch {
	case is(errSnapshot, errVolume, errPoolFull):
		return catalog.CauseVolume
	case is(repository.ErrUnreachable, repository.ErrHangs, errNoNode):
		return catalog.CauseUnreachable
	case is(child.ErrDied):
		return catalog.CauseCrashed
	case is(repository.ErrNotThere, repository.ErrNoBucket):
		return catalog.CauseNotThere
	case is(repository.ErrKey, repository.ErrDenied, repository.ErrHostKey, repository.ErrCertificate, ErrInside):
		return catalog.CauseDenied
	case is(repository.ErrPassphrase):
		return catalog.CausePassphrase
	case is(repository.ErrClock):
		return catalog.CauseClock
	case is(repository.ErrFull):
		return catalog.CauseFull
	case is(repository.ErrDamaged, repository.ErrBadIndex, errBackupDamaged):
		return catalog.CauseDamaged
	}
	return catalog.CauseOther
}
