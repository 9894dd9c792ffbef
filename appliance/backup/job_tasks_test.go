package backup

import (
	"slices"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/backup/jobs"
	"github.com/pmsapp/pmsapp/appliance/base/task"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// TestTasks: whatever runs in a repository is exactly one running task, with its progress. What only waits is a task
// that waits, and says why.
func TestTasks(t *testing.T) {
	repo, vm, run := ids.ID{1}, ids.Volume{2}, catalog.BackupRun{ID: ids.ID{3}}
	var wanted catalog.WantedBackup
	wanted.Run, wanted.Volume, wanted.Snapshot = run.ID, vm, ids.ID{4}
	saved := wanted
	saved.Stage = catalog.StageSaved
	inRun := func(all ...catalog.WantedBackup) catalog.Repository {
		return catalog.Repository{Runs: []catalog.BackupRun{run}, Wanted: all}
	}
	for _, c := range []struct {
		runs   catalog.JobKind
		in     catalog.Repository
		kind   task.Kind
		title  string
		queued bool // it is listed before it runs
	}{
		{catalog.JobBackup, inRun(wanted), api.TaskBackup, "backup of vm1 to usb", true},
		{catalog.JobCheck, inRun(saved), api.TaskBackup, "backup of vm1 to usb", true},
		{catalog.JobRun, inRun(), api.TaskBackup, "backup to usb", true},
		{catalog.JobBackup, catalog.Repository{Wanted: []catalog.WantedBackup{wanted}}, api.TaskBackup,
			"repeated backup of vm1 to usb", true},
		{catalog.JobCheck, catalog.Repository{Check: &catalog.WantedCheck{Index: 7}}, api.TaskBackupCheck,
			"check of usb", true},
		{catalog.JobCheck, catalog.Repository{}, api.TaskBackupCheck, "regular check of usb", false},
		{catalog.JobPrune, catalog.Repository{}, api.TaskBackupDelete, "deletion of backups in usb", false},
		{catalog.JobDelete, catalog.Repository{Deletions: []catalog.BackupID{wanted.BackupID}}, api.TaskBackupDelete,
			"deletion of backups in usb", true},
		{catalog.JobClean, catalog.Repository{}, api.TaskBackupClean, "garbage collection of usb", false},
		{catalog.JobLocks, catalog.Repository{}, api.TaskBackupLocks, "extension of the locks in usb", false},
		{catalog.JobRestore, catalog.Repository{}, api.TaskBackupRestore, "restore of vm1 from usb", true},
	} {
		away := catalog.JobFailure{Job: c.runs, Cause: catalog.CauseNotThere, Text: "unplugged", Count: 1,
			Last: time.Unix(1, 0)}
		c.in.ID, c.in.Name, c.in.Failures = repo, "usb", []catalog.JobFailure{away}
		v := catalog.Volume{ID: vm, Name: "vm1"}
		a := jobs.Activity{Repository: repo, Kind: c.runs, Done: 1, Total: 4, Seconds: 3}
		switch c.runs {
		case catalog.JobRestore:
			a.Volume, v.Restoring = vm, &catalog.RestoreState{Repository: repo, Failure: away}
		case catalog.JobBackup, catalog.JobRun:
			a.Volume, a.Run = vm, run.ID
		}
		st := &catalog.State{Repositories: map[ids.ID]catalog.Repository{repo: c.in},
			Volumes: map[ids.Volume]catalog.Volume{vm: v}}

		now := jobView{st, []jobs.Activity{a}}.tasks()
		if len(now) != 1 || now[0].Kind != c.kind || now[0].Title != c.title || now[0].State != task.Running ||
			now[0].Repository != "usb" || now[0].Progress != a.Progress && c.runs != catalog.JobClean {
			t.Fatalf("%s: %+v", c.title, now)
		}
		before := jobView{st: st}.tasks()
		if slices.ContainsFunc(before, func(x task.Task) bool {
			return x.ID != now[0].ID || x.State != task.Waiting || !x.Retrying || x.Why != "unplugged"
		}) || (len(before) == 1) != c.queued {
			t.Errorf("%s, before it runs: %+v", c.title, before)
		}
	}
}

func TestUpkeepIsDoneOnlyAfterALaterSuccess(t *testing.T) {
	began := time.Unix(1.8e9, 0)

	for _, job := range []catalog.JobKind{catalog.JobClean, catalog.JobLocks} {
		r := catalog.Repository{ID: ids.ID{1}, Name: "usb"}
		st := &catalog.State{Repositories: map[ids.ID]catalog.Repository{r.ID: r}}

		listed := jobView{st, []jobs.Activity{{Repository: r.ID, Kind: job}}}.tasks()
		if len(listed) != 1 || listed[0].Stop != nil {
			t.Fatalf("expected one task that cannot be cancelled, got %+v", listed)
		}

		// The job has ended with its leader, or at an obstacle. So only the catalog is left.
		for after, want := range map[time.Duration]task.State{-time.Hour: task.Failed, time.Second: api.TaskDone} {
			r.Upkeep.Cleaned, r.Upkeep.Locked = began.Add(after), began.Add(after)
			st.Repositories[r.ID] = r

			if got := (jobView{st: st}).outcome(task.Ref{Key: listed[0].ID, Began: began}); got.State != want {
				t.Errorf("expected the %s to be %s with a success after %v, got %+v", listed[0].Title, want, after, got)
			}
		}
	}
}
