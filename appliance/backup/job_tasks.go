package backup

import (
	"fmt"
	"slices"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/backup/jobs"
	"github.com/pmsapp/pmsapp/appliance/base/subject"
	"github.com/pmsapp/pmsapp/appliance/base/task"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

func (c *Calls) registerTasks(r *subject.Registry) {
	r.AddTasks(c.BackupTasks)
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
		t.Title, t.Job = "repeated "+t.Title, ""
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

func maintenanceTaskID(kind task.Kind, repository ids.ID) string {
	return fmt.Sprintf("%s.%s", kind, repository)
}
