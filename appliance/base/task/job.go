package task

import (
	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/humanize"
)

// OfJob converts a backup job into a task.
func OfJob(j api.BackupJob) Task {
	t := Task{Kind: Kind("backup-" + j.Kind), Title: j.Kind + " of " + j.Repository, State: State(j.State), Why: j.Why,
		Done: j.Done, Total: j.Total, Seconds: j.Seconds, Volume: j.Volume,
		Repository: j.Repository, Job: j.ID, Retrying: j.Retrying}
	if len(j.Volumes) == 1 {
		t.Volume = j.Volumes[0]
	}
	switch j.Kind {
	case api.JobBackup:
		t.Kind, t.Title = api.TaskBackup, "backup to "+j.Repository
		if len(j.Volumes) > 0 { // At its end, a run only writes its record.
			t.Title = "backup of " + humanize.Names(j.Volumes) + " to " + j.Repository
		}
	case api.JobRestore:
		t.Kind, t.Title = api.TaskBackupRestore, "restore of "+humanize.Names(j.Volumes)+" from "+j.Repository
	case api.JobCheck:
		t.Kind = api.TaskBackupCheck
	case api.JobClean:
		t.Kind, t.Title = api.TaskBackupClean, "garbage collection of "+j.Repository
	}
	t.ID, t.Ended = Key(string(t.Kind), j.ID), j.Ended()
	if j.Kind == api.JobRestore && j.State == api.JobFailed { // It stays until somebody repeats or cancels it.
		t.Ended, t.Blocked = false, true
	}
	if !t.Ended && j.Kind != api.JobClean && j.ID != "" {
		t.Stop = api.CallOf(api.CancelBackupJobEndpoint, nil, j.ID)
	}
	return t
}
