package catalog

import (
	"slices"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// MaxAttempts is the number of consecutive failures after which a backup is abandoned; its run continues without it.
// Failures that affect the whole repository do not count.
const MaxAttempts = 3

// JobKind is a kind of work in a repository.
type JobKind string

// Values of JobKind.
const (
	JobBackup  JobKind = "backup"
	JobCheck   JobKind = "check"
	JobRun     JobKind = "run"   // saves the record of a run, which makes it complete
	JobPrune   JobKind = "prune" // applies the retention rules of schedules
	JobDelete  JobKind = "delete"
	JobClean   JobKind = "clean"
	JobLocks   JobKind = "locks"
	JobRestore JobKind = "restore"
)

// FailureCause tells why a job has failed.
type FailureCause string

// Values of FailureCause. The causes from CauseUnreachable to CauseFull affect the whole repository, and so all of its
// jobs.
const (
	CauseUnreachable FailureCause = "unreachable" // the server or the repository's node does not answer, or hangs
	CauseNotThere    FailureCause = "not-there"   // no repository is there, or another one: a disk is not mounted
	CauseDenied      FailureCause = "denied"      // the server refuses the key, or is not the one that is trusted
	CausePassphrase  FailureCause = "passphrase"
	CauseClock       FailureCause = "clock" // the clocks of the node and the server differ too much
	CauseFull        FailureCause = "full"
	CauseDamaged     FailureCause = "damaged" // something in the repository cannot be read
	CauseVolume      FailureCause = "volume"  // the snapshot cannot be read, or the restored volume cannot be written
	CauseCrashed     FailureCause = "crashed" // the child process has died
	CauseOther       FailureCause = "other"
)

// IsRepositoryWide tells whether the cause affects all jobs in the repository, as an unreachable backup server does,
// rather than only the job that has failed.
func (c FailureCause) IsRepositoryWide() bool {
	return slices.Contains([]FailureCause{CauseUnreachable, CauseNotThere, CauseDenied, CausePassphrase, CauseClock,
		CauseFull}, c)
}

// JobFailure describes the consecutive failed attempts of a job. The zero value means that no attempt has failed.
type JobFailure struct {
	Job   JobKind      `json:"Job"`
	Cause FailureCause `json:"Cause"`
	Text  string       `json:"Text,omitempty"` // for people to read; no code depends on it
	Count int          `json:"Count"`
	First time.Time    `json:"First"`
	Last  time.Time    `json:"Last,omitzero"` // the backoff begins then; zero: a person has ended the backoff
}

// JobFailed records that a job has failed. Secrets of the repository are taken out of Text.
type JobFailed struct {
	RepositoryJob
	Kind     JobKind      `json:"Kind"`
	Snapshot ids.ID       `json:"Snapshot,omitzero"` // of the backup, if the job was one
	Cause    FailureCause `json:"Cause"`
	Text     string       `json:"Text,omitempty"`
}

// withAttempt returns f updated with one more failed attempt.
func (f JobFailure) withAttempt(job JobKind, cause FailureCause, text string, now time.Time) JobFailure {
	if f.Count == 0 {
		f.First = now
	}
	return JobFailure{Job: job, Cause: cause, Text: text, Count: f.Count + 1, First: f.First, Last: now}
}

// Hide removes the secrets from a text, because a server's error message may repeat them. It does not remove very
// short keys, which would match parts of words. Nor does it remove short key ids: admins choose ids such as "backup",
// and our own messages contain such words.
func (x Secrets) Hide(text string) string {
	const shortestKey, shortestID = 8, 12
	hide := func(secret Secret, shortest int) {
		if len(secret) >= shortest {
			text = strings.ReplaceAll(text, string(secret), secret.String())
		}
	}
	hide(x.Key, shortestKey)
	hide(x.Passphrase, shortestKey)
	hide(x.KeyID, shortestID)
	return text
}

// Redact removes the secrets as Hide does, and truncates the text to MaxText bytes.
func (x Secrets) Redact(text string) string {
	text = x.Hide(text)
	return strings.ToValidUTF8(text[:min(len(text), MaxText)], "")
}

// FailureOf returns the record of the consecutive failures of one kind of job, or zero if there is no such record.
func (r *Repository) FailureOf(job JobKind) JobFailure {
	if i := slices.IndexFunc(r.Failures, func(f JobFailure) bool { return f.Job == job }); i >= 0 {
		return r.Failures[i]
	}
	return JobFailure{}
}

// clearFailures is called when a job has succeeded. It clears the failures of that kind of job, and the repository-wide
// failures that the success disproves. A failure of another job with CauseFull is kept, because the repository may
// still be full.
func (r *Repository) clearFailures(job JobKind) {
	r.Failures = without(r.Failures, func(f JobFailure) bool {
		return f.Job == job || f.Cause.IsRepositoryWide() && f.Cause != CauseFull && f.Job != JobLocks &&
			(job != JobCheck && job != JobLocks || f.Cause != CauseDenied) // these two do not prove write access
	})
}

// endBackoffs lets the jobs that have failed be retried at once.
func (r *Repository) endBackoffs() {
	r.Failures = slices.Clone(r.Failures)
	for i := range r.Failures {
		r.Failures[i].Last = time.Time{}
	}
}

func (b JobFailed) apply(s *State, c Command) (Result, error) {
	known := []JobKind{JobBackup, JobCheck, JobRun, JobPrune, JobDelete, JobClean, JobLocks}
	if !slices.Contains(known, b.Kind) || b.Cause == "" || len(b.Cause) > 32 {
		return Result{}, invalid("a job %.32q that has failed because of %.32q", b.Kind, b.Cause)
	}
	var w WantedBackup
	_, err := s.applyJobReport(b.RepositoryJob, func(r *Repository) error {
		text := r.Secrets.Redact(b.Text)
		isOwn := b.Kind == JobBackup && !b.Cause.IsRepositoryWide()
		if !isOwn {
			f := r.FailureOf(b.Kind).withAttempt(b.Kind, b.Cause, text, c.Time)
			r.Failures = append(without(r.Failures, func(o JobFailure) bool { return o.Job == b.Kind }), f)
		}
		_ = r.changeWanted(b.Snapshot, func(x *WantedBackup) { // there is nothing to record if it is not wanted
			if x.Stage == StageBegun && x.Offset == 0 {
				x.Stage = StageWaiting
			}
			if isOwn && x.Stage != StageSaved {
				x.Failure = x.Failure.withAttempt(b.Kind, b.Cause, text, c.Time)
			}
			w = *x
		})
		if w.Failure.Count >= MaxAttempts {
			s.emitBackupGivenUp(r, w, c.Time)
			r.abandonBackup(w, w.Failure, c.Time)
		}
		return nil
	})
	s.dropUnneededSnapshots(b.Repository, w.Volume, c.Time)
	return Result{}, err
}
