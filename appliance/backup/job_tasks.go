package backup

import (
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/backup/jobs"
	"github.com/pmsapp/pmsapp/appliance/base/subject"
	"github.com/pmsapp/pmsapp/appliance/base/task"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

func (c *Calls) registerTasks(r *subject.Registry) {
	r.AddTasks(c.BackupTasks)

	for _, kind := range []string{api.TaskBackup, api.TaskBackupRestore, api.TaskBackupCheck, api.TaskBackupDelete,
		api.TaskBackupClean, api.TaskBackupLocks} {
		r.AddOutcome(kind, func(st *catalog.State, t task.Ref) task.Task { return c.jobView(st).outcome(t) })
	}
}

// outcome is the task.Outcome of all work with repositories.
func (s jobView) outcome(t task.Ref) task.Task {
	r, isUpkeep := s.st.Repositories[t.ID(0)]
	if !isUpkeep {
		j, isKnown := s.jobByID(t.Part(0))
		if !isKnown {
			return task.Cancels("")
		}

		return task.OfJob(j)
	}

	// Upkeep that has no job leaves the time of its last success.
	since := func(done time.Time) bool { return !t.Began.IsZero() && done.After(t.Began) }
	var isDone bool

	switch t.First() {
	case api.TaskBackupDelete:
		if len(r.Deletions) > 0 {
			return task.Continues()
		}
		isDone = r.MayWrite() == nil && (t.Part(1) != pruning || r.FailureOf(catalog.JobPrune).Count == 0)
	case api.TaskBackupCheck:
		isDone = since(r.Upkeep.Checked) && r.Upkeep.Bad == 0
	case api.TaskBackupClean:
		isDone = since(r.Upkeep.Cleaned)
	case api.TaskBackupLocks:
		isDone = since(r.Upkeep.Locked)
	case api.TaskBackup: // a repeated one
		for _, last := range r.Last {
			isDone = isDone || (last.Snapshot == t.ID(1) && since(last.Checked) && !last.Bad)
		}
	}
	if !isDone {
		return task.Fails("it was interrupted, or has found a fault; pmsapp repository show " + r.Name + " shows more")
	}

	return task.Succeeded("")
}

// BackupTasks is the task.Source for all work with repositories.
func (c *Calls) BackupTasks(st *catalog.State) []task.Task { return c.jobView(st).tasks() }

// tasks returns a task for each job, and for the work that the cluster does in repositories without a job.
func (s jobView) tasks() (out []task.Task) {
	for _, j := range s.currentJobs() {
		out = append(out, task.OfJob(j))
	}
	for _, r := range s.st.RepositoriesByName() {
		if !s.isUnpluggedAndIdle(r) {
			out = append(append(out, s.repeatedBackupTasks(r)...), s.maintenanceTasks(r)...)
		}
	}
	return out
}

// hasJob reports whether the API shows the wanted backup w as part of a job. It does while the run of w is not
// complete.
func hasJob(r catalog.Repository, w catalog.WantedBackup) bool {
	return slices.ContainsFunc(r.Runs, func(run catalog.BackupRun) bool { return run.ID == w.Run })
}

// repeatedBackupTasks returns the backups that are made again, or compared with their snapshot, after their run has
// ended.
func (s jobView) repeatedBackupTasks(r catalog.Repository) (out []task.Task) {
	for _, w := range r.Wanted {
		if hasJob(r, w) {
			continue
		}
		j := api.BackupJob{ID: r.ID.String() + "." + w.Snapshot.String(), Kind: api.JobBackup, Repository: r.Name,
			Volumes: []string{s.st.Volumes[w.Volume].Name}}
		t := task.OfJob(s.withProgress(j, func(a jobs.Activity) bool {
			return a.Repository == r.ID && a.Kind == catalog.JobBackup && a.Run == w.Run && a.Volume == w.Volume
		}, append(blockingFailures(r, catalog.JobBackup), w.Failure)...))
		t.Title, t.Job, t.Stop = "repeated "+t.Title, "", nil
		out = append(out, t)
	}
	return out
}

// maintenanceTasks returns the deletions, the regular checks and the extension of S3 object locks in a repository.
func (s jobView) maintenanceTasks(r catalog.Repository) (out []task.Task) {
	add := func(kind task.Kind, title string, isWanted bool, of ...catalog.JobKind) {
		j := s.withProgress(api.BackupJob{}, func(a jobs.Activity) bool {
			return a.Repository == r.ID && slices.Contains(of, a.Kind)
		}, blockingFailures(r, of...)...)
		if isWanted || j.State == api.JobRunning {
			t := task.OfJob(j)
			t.ID, t.Kind, t.Title, t.Repository = maintenanceTaskID(kind, r.ID), kind, title+r.Name, r.Name
			if kind == api.TaskBackupDelete && !isWanted {
				t.ID = task.Key(t.ID, pruning)
			}
			out = append(out, t)
		}
	}
	isJobChecked := slices.ContainsFunc(r.Wanted, func(w catalog.WantedBackup) bool {
		return w.Stage == catalog.StageSaved && hasJob(r, w)
	})
	if r.Check == nil && !isJobChecked { // Otherwise the check already appears as part of a job.
		add(api.TaskBackupCheck, "regular check of ", false, catalog.JobCheck)
	}
	add(api.TaskBackupDelete, "deletion of backups in ", len(r.Deletions) > 0, catalog.JobDelete, catalog.JobPrune)
	add(api.TaskBackupLocks, "extension of the locks in ", false, catalog.JobLocks)
	return out
}

// pruning ends the key of a deletion by the rules of schedules, whose failure is not that of an admin's deletion.
const pruning = "prune"

func maintenanceTaskID(kind task.Kind, repository ids.ID) string {
	return task.Key(string(kind), repository)
}
