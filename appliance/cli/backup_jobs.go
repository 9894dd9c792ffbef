package cli

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base/task"
	"github.com/pmsapp/pmsapp/internal/humanize"
)

// This file makes commands wait for backup jobs, and formats the progress of these jobs.

// jobReportGap is the minimum interval between two progress lines.
const jobReportGap = 5 * time.Second

// waitFlag is the flag of the commands that begin a job.
type waitFlag struct {
	NoWait bool `help:"Return when the work has begun; pmsapp status shows how far it is."`
}

// follow waits for a backup job, unless --no-wait was given, and prints the result. The parameter success is the
// message for a job that has succeeded, and the parameter notes lists what is left for the admin to do.
func (f waitFlag) follow(e *env, j api.BackupJob, success string, notes ...string) error {
	if f.NoWait && !j.Ended() {
		return e.showJob(j, humanize.Capital(jobTitle(j))+" has begun. pmsapp status shows how far it is.", notes)
	}
	j, err := e.awaitJob(j)
	if err != nil {
		return err
	}
	return e.showJob(j, success, notes)
}

func (e *env) showJob(j api.BackupJob, text string, notes []string) error {
	return e.show(struct {
		api.BackupJob
		Notes []string `json:"notes,omitempty"`
	}{j, notes}, func(w io.Writer) {
		for _, line := range append([]string{text}, notes...) {
			fmt.Fprintln(w, line)
		}
	})
}

// awaitJob waits until a backup job is done, and returns it. It returns an error as soon as an attempt fails, although
// the cluster will retry the job.
func (e *env) awaitJob(j api.BackupJob) (api.BackupJob, error) {
	look := e.lookAtTask(cmp.Or(e.task(), task.OfJob(j).ID))
	t, err := e.await(watch{look: func(c *api.Client) (api.Task, error) {
		t, err := look(c)
		if t.Retrying && !t.Ended {
			t.Ended, t.State = true, api.TaskFailed
			t.Why += ". The cluster tries it again by itself, unless you run pmsapp backup cancel " + j.ID
		}

		// A restore that has failed stays in the list, but the cluster does not go on with it.
		t.Ended = t.Ended || t.State == api.TaskFailed

		return t, err
	}})
	j.State, j.Why, j.Retrying = t.State, t.Why, false

	return j, ifStopped(err, fmt.Errorf("interrupted: %s goes on; pmsapp backup cancel %s ends it", jobTitle(j), j.ID))
}

// jobLine says in a sentence how far a job is.
func jobLine(j api.BackupJob) string {
	return humanize.Capital(jobTitle(j)) + " " + jobProgress(j) + "."
}

// jobTitle names a job, as in "the backup of vm1 to offsite".
func jobTitle(j api.BackupJob) string { return "the " + task.OfJob(j).Title }

// jobProgress says how far a job is, as the rest of a sentence about it.
func jobProgress(j api.BackupJob) string {
	text := "runs"
	switch {
	case j.State == api.JobFailed:
		text = "has failed"
	case j.Retrying:
		text = "has failed, and is tried again"
	case j.State == api.JobWaiting:
		text = "waits"
	case j.Total > 0 && j.Done < j.Total:
		text = fmt.Sprintf("has done %s of %s (%d %%)", humanize.Size(j.Done), humanize.Size(j.Total),
			100*j.Done/j.Total)
		if len(j.Volumes) > 1 && j.Volume != "" {
			text += " of " + j.Volume
		}
		if j.Seconds > 0 {
			text += ", " + seconds(j.Seconds) + " to go"
		}
	}
	if j.Why != "" {
		text += ": " + j.Why
	}
	return text
}

// fewJobs is the maximum number of jobs that the status lists individually.
const fewJobs = 6

// showBackupStatus prints the lines of the status about backups. s is nil if the cluster has no repository.
func showBackupStatus(w io.Writer, s *api.BackupStatus) {
	if s == nil {
		return
	}
	for _, r := range s.Repositories {
		to := r.Name
		if r.Away {
			to += " (unplugged)"
		}
		switch {
		case r.ReadOnly:
			fmt.Fprintf(w, "Repository %s is only read: %s.\n", r.Name, whyReadOnly(r))
		case r.LastRun.IsZero():
			fmt.Fprintf(w, "Backups to %s: no run is complete yet.\n", to)
		default:
			fmt.Fprintf(w, "Backups to %s: the last good run is %s old.\n", to, age(time.Since(r.LastRun)))
		}
		if len(r.WithoutBackup) > 0 && !r.ReadOnly {
			fmt.Fprintf(w, "No backup of %s is known there.\n", humanize.Names(r.WithoutBackup))
		}
	}
	jobs := waitingLast(s.Jobs)
	for _, j := range jobs[:min(len(jobs), fewJobs)] {
		fmt.Fprintln(w, jobLine(j))
	}
	if more := len(jobs) - fewJobs; more > 0 {
		fmt.Fprintf(w, "--json lists %s more.\n", plural(more, "job"))
	}
}

// waitingLast returns the jobs reordered, so that the waiting jobs come after all others.
func waitingLast(all []api.BackupJob) []api.BackupJob {
	var first, last []api.BackupJob
	for _, j := range all {
		if j.State == api.JobWaiting {
			last = append(last, j)
		} else {
			first = append(first, j)
		}
	}
	return slices.Concat(first, last)
}

// showBackups prints the lines of `volume show` about backups.
func showBackups(line func(k, format string, a ...any), v api.Volume) {
	if j := v.Restoring; j != nil {
		line("restoring", "no host can use it yet: the restore of backup %s from %s %s", j.Name, j.Repository,
			jobProgress(*j))
	}
	for _, b := range v.Backups {
		state := "not checked yet"
		switch {
		case b.Damaged:
			state = "damaged"
		case b.Checked:
			state = "checked"
		}
		line("last backup", "%s in %s, %s, %s", b.Name, b.Repository, ago(b.Time), state)
	}
}
