package backup

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/backup/jobs"
	"github.com/pmsapp/pmsapp/appliance/health/backupstatus"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/private"
)

// jobView describes jobs for the API. Which jobs exist, and how they have ended, is in the catalog, so every leader
// knows it. Only the progress is in this leader's memory.
type jobView struct {
	st      *catalog.State
	running []jobs.Activity
}

// allJobs returns the jobs that run or wait, and the restores that wait for a person.
func (s jobView) allJobs() []api.BackupJob {
	out := []api.BackupJob{}
	for _, r := range s.st.RepositoriesByName() {
		for _, run := range r.Runs {
			out = append(out, s.backupJob(r, run))
		}
		if r.Check != nil {
			out = append(out, s.checkJob(r, r.Check.Index))
		}
		if slices.ContainsFunc(s.running, func(a jobs.Activity) bool {
			return a.Repository == r.ID && a.Kind == catalog.JobClean
		}) {
			out = append(out, api.BackupJob{ID: r.ID.String(), Kind: api.JobClean, Repository: r.Name,
				State: api.JobRunning, Seconds: -1})
		}
	}
	for v := range s.st.VisibleVolumes() {
		if v.Restoring.IsFromBackup() {
			out = append(out, s.restoreJob(v))
		}
	}
	return out
}

// isUnpluggedAndIdle reports whether a repository is on an unplugged disk, and no job is trying to use it.
func (s jobView) isUnpluggedAndIdle(r catalog.Repository) bool {
	return backupstatus.IsDetached(r) &&
		!slices.ContainsFunc(s.running, func(a jobs.Activity) bool { return a.Repository == r.ID })
}

// currentJobs returns the jobs that run or wait, except the scheduled backup runs whose repository is on an unplugged
// disk. Such a run is shown neither as work in progress nor as a failure.
func (s jobView) currentJobs() []api.BackupJob {
	return slices.DeleteFunc(s.allJobs(), func(j api.BackupJob) bool {
		r, _ := s.st.RepositoryNamed(j.Repository)
		return j.Retrying && backupstatus.IsDetached(r) && slices.ContainsFunc(r.Runs,
			func(run catalog.BackupRun) bool {
				return run.ID.String() == j.ID && !run.Schedule.IsZero()
			})
	})
}

// jobByID returns a job by its id, also after it has ended.
func (s jobView) jobByID(job string) (api.BackupJob, bool) {
	id, index := parseJobID(job)
	if r, ok := s.st.Repositories[id]; ok && index > 0 {
		return s.checkJob(r, index), true
	}
	if v, ok := s.st.Volumes[ids.Volume(id)]; ok && !v.Restoring.IsImport() {
		return s.restoreJob(v), true
	}
	is := func(run catalog.BackupRun) bool { return run.ID == id }
	for _, r := range s.st.Repositories {
		if i := slices.IndexFunc(r.Runs, is); i >= 0 {
			return s.backupJob(r, r.Runs[i]), true
		}
		if i := slices.IndexFunc(r.Ended, is); i >= 0 {
			return endedBackupJob(r, r.Ended[i]), true
		}
	}
	return api.BackupJob{}, false
}

// withProgress adds the state and the progress to a job that has not ended. The predicate isIts selects the running
// work that belongs to the job. If none of it runs, the job is shown as waiting, and the parameter failures supplies
// the reason.
func (s jobView) withProgress(j api.BackupJob, isIts func(jobs.Activity) bool,
	failures ...catalog.JobFailure) api.BackupJob {
	j.State, j.Seconds = api.JobWaiting, -1
	if i := slices.IndexFunc(s.running, isIts); i >= 0 {
		a := s.running[i]
		if j.State, j.Volume = api.JobRunning, s.st.Volumes[a.Volume].Name; a.Total > 0 {
			j.Done, j.Total, j.Seconds = a.Done, a.Total, a.Seconds
		}
		return j
	}
	for _, f := range failures {
		if f.Count > 0 && !f.Last.IsZero() { // Last is zero if a person has asked for another attempt since.
			j.Why, j.Retrying = private.HideStored(f.Text), true
		}
	}
	return j
}

// blockingFailures returns the failures in a repository that keep jobs of these kinds from finishing.
func blockingFailures(r catalog.Repository, kinds ...catalog.JobKind) []catalog.JobFailure {
	return slices.DeleteFunc(slices.Clone(r.Failures), func(f catalog.JobFailure) bool {
		isOfAll := f.Cause.IsRepositoryWide() && f.Cause != catalog.CauseFull && f.Cause != catalog.CauseDenied &&
			f.Job != catalog.JobLocks
		return !isOfAll && !slices.Contains(kinds, f.Job)
	})
}

func (s jobView) backupJob(r catalog.Repository, run catalog.BackupRun) api.BackupJob {
	j := api.BackupJob{ID: run.ID.String(), Kind: api.JobBackup, Repository: r.Name, Name: run.Name}
	failures := blockingFailures(r, catalog.JobBackup, catalog.JobCheck, catalog.JobRun)
	for _, w := range r.Wanted {
		if w.Run == run.ID {
			j.Volumes, failures = append(j.Volumes, s.st.Volumes[w.Volume].Name), append(failures, w.Failure)
		}
	}
	isChecked := slices.ContainsFunc(r.Wanted, func(w catalog.WantedBackup) bool {
		return w.Run == run.ID && w.Stage == catalog.StageSaved
	})
	j = s.withProgress(j, func(a jobs.Activity) bool {
		return a.Repository == r.ID && (a.Run == run.ID || a.Kind == catalog.JobCheck && isChecked)
	}, failures...)
	if r.MayWrite() != nil {
		j.State, j.Retrying = api.JobWaiting, true
		j.Why = "another cluster has written to the repository, so this one only reads it: see pmsapp repository " +
			"show " + r.Name
	}
	return j
}

func endedBackupJob(r catalog.Repository, run catalog.BackupRun) api.BackupJob {
	j := api.BackupJob{ID: run.ID.String(), Kind: api.JobBackup, Repository: r.Name, Name: run.Name, State: api.JobDone}
	if run.Lost > 0 || run.Good == 0 {
		j.State = api.JobFailed
		j.Why = cmp.Or(run.Failure.Text, "it was cancelled, or its snapshot was deleted, as it is in a full pool")
	}
	if run.Lost > 0 && run.Good > 0 {
		j.Why = fmt.Sprintf("%d of %d volumes have no backup: %s", run.Lost, run.Lost+run.Good, j.Why)
	}
	return j
}

func (s jobView) checkJob(r catalog.Repository, index uint64) api.BackupJob {
	j := api.BackupJob{ID: checkJobID(r, index), Kind: api.JobCheck, Repository: r.Name, State: api.JobFailed}
	switch u := r.Upkeep; {
	case u.Answered >= index && u.AnsweredBad == 0:
		j.State = api.JobDone
	case u.Answered >= index:
		j.Why = fmt.Sprintf("%d of the backups and runs cannot be restored completely; pmsapp backup list marks them. "+
			"The last backup of each volume is made again, but check the disks of the repository", u.AnsweredBad)
	case r.Check == nil:
		j.Why = "it was cancelled"
	default:
		return s.withProgress(j, func(a jobs.Activity) bool {
			return a.Repository == r.ID && a.Kind == catalog.JobCheck
		}, blockingFailures(r, catalog.JobCheck)...)
	}
	return j
}

func (s jobView) restoreJob(v catalog.Volume) api.BackupJob {
	j := api.BackupJob{ID: v.ID.String(), Kind: api.JobRestore, Volumes: []string{v.Name}, State: api.JobDone}
	g := v.Restoring
	if !g.IsFromBackup() {
		return j
	}
	j.Repository, j.Name, j.Done, j.Total = s.st.Repositories[g.Repository].Name, g.Name, g.Offset, v.VisibleSize()
	if !g.IsStuck() {
		return s.withProgress(j, func(a jobs.Activity) bool {
			return a.Kind == catalog.JobRestore && a.Volume == v.ID
		}, g.Failure)
	}
	j.State, j.Why = api.JobFailed, private.HideStored(g.Failure.Text)
	return j
}
