package plan

import (
	"cmp"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/schedule"
)

const (
	day   = 24 * time.Hour
	month = 30 * day

	// lockExtendInterval is how often S3 object locks are extended. A lock lasts 7 days longer than the retention
	// period, so extending it every 5 days leaves two days for retries.
	lockExtendInterval = 5 * day
	// minClockStability is how long the clocks must have run without a jump before irreversible work may depend on
	// them.
	minClockStability = schedule.TrustAfter
	// maintenanceOverdue is the time without garbage collection after which maintenance takes priority over all
	// backups.
	maintenanceOverdue = 3 * day

	// The pause after a failure doubles from minBackoff to maxBackoff.
	minBackoff, maxBackoff = 15 * time.Second, 15 * time.Minute
)

// hasElapsed reports whether the time d has passed since t. It also returns true if t is far in the future, because a
// clock was or is wrong then, and no work should wait for that time.
func hasElapsed(t time.Time, d time.Duration, now time.Time) bool {
	return now.Sub(t) >= d || t.Sub(now) > max(d, minClockStability)
}

// backoffAfter returns how long the next attempt waits after a failure. A backup that fails repeatedly for a reason of
// its own, while the repository works, gets a longer backoff. Such a backup is given up after a few attempts, so these
// must not follow each other too quickly.
func backoffAfter(f catalog.JobFailure) time.Duration {
	if f.Job == catalog.JobClean && f.Cause == catalog.CauseDamaged { // slow, and a retry would free no more
		return day
	}
	first := minBackoff
	if f.Job == catalog.JobBackup && !f.Cause.IsRepositoryWide() && f.Count > 1 {
		first *= 8
	}
	return min(first<<min(max(f.Count-1, 0), 10), maxBackoff)
}

func isBackingOff(f catalog.JobFailure, now time.Time) bool {
	return failedWithin(f, backoffAfter(f), now)
}

// failedWithin reports whether there was a failure less than the time d ago.
func failedWithin(f catalog.JobFailure, d time.Duration, now time.Time) bool {
	return f.Count > 0 && now.Sub(f.Last) < d && f.Last.Sub(now) < maxBackoff
}

// isPaused reports whether a kind of job is in its backoff. A backoff follows a failure of the same kind of job, or a
// failure of any kind that shows that the backend is unusable. Two backend errors pause only the kind of job that
// failed. One is a full backend, because deletions and garbage collection must continue there. The other is denied
// access, because a key that may not delete can still write.
//
// The kinds that have not failed wait only half as long, so they get their turn first. Otherwise a garbage collection
// that always hangs would stop all backups.
func isPaused(r catalog.Repository, job catalog.JobKind, now time.Time) bool {
	return slices.ContainsFunc(r.Failures, func(f catalog.JobFailure) bool {
		isAboutAll := f.Cause.IsRepositoryWide() && f.Cause != catalog.CauseFull && f.Cause != catalog.CauseDenied &&
			f.Job != catalog.JobLocks
		return f.Job == job && isBackingOff(f, now) || isAboutAll && failedWithin(f, backoffAfter(f)/2, now)
	})
}

// dueMaintenance returns the garbage collection and the verification of data that are due.
func dueMaintenance(r catalog.Repository, c Clock) (out []Job) {
	u := r.Upkeep
	if c.StableFor < minClockStability || r.MayWrite() != nil {
		return nil
	}
	if isDailyDue(r, u.Cleaned, c.Now) {
		out = append(out, Job{Kind: catalog.JobClean, Full: hasElapsed(cmp.Or(u.CleanedFully, r.Added), 7*day, c.Now)})
	}
	if last := lastBackups(r); r.VerifyData > 0 && len(last) > 0 && isDailyDue(r, u.Verified, c.Now) {
		// All chunks are to be verified once per period. They are divided into one part for each day of that period.
		parts := uint64(100 * int(month/day) / r.VerifyData)
		part := u.Verifications % parts
		out = append(out, Job{Kind: catalog.JobCheck, Check: Check{Last: last, All: true, Verifies: true,
			From: 100 * float64(part) / float64(parts), To: 100 * float64(part+1) / float64(parts)}})
	}
	return out
}

// isDailyDue reports whether daily maintenance is due, given when it last ran. It runs right after the nightly backup
// run, because the admin has chosen that time for heavy traffic. If backups also run at other times of the day, the
// maintenance is not tied to a run.
func isDailyDue(r catalog.Repository, last, now time.Time) bool {
	const night = 6 * time.Hour
	last, run := cmp.Or(last, r.Added), r.LastRun
	isByDay := func(o catalog.BackupRun) bool {
		before := run.Time.Sub(o.Time)
		return !o.Schedule.IsZero() && o.ID != run.ID && before < day-night &&
			(before > night || o.Schedule == run.Schedule)
	}
	return hasElapsed(last, day, now) || !run.Schedule.IsZero() && run.Time.Sub(last) > night && !run.Time.After(now) &&
		!slices.ContainsFunc(r.Ended, isByDay)
}

func isMaintenanceOverdue(r catalog.Repository, c Clock) bool {
	return hasElapsed(cmp.Or(r.Upkeep.Cleaned, r.Added), maintenanceOverdue, c.Now)
}

// LocksDue reports whether the S3 object locks of a repository are to be extended now. The extension runs concurrently
// with the other jobs, and needs no writer token, so it goes on while another cluster writes. The leader then proposes
// LocksExtended or JobFailed.
func LocksDue(r catalog.Repository, c Clock) bool {
	// An object lock cannot be shortened, so a wrong expiry time could not be corrected. Locks are therefore not
	// extended shortly after the clock has jumped.
	return r.LockDays > 0 && !r.ReadOnly && c.StableFor >= minClockStability && hasElapsed(r.Upkeep.Locked,
		lockExtendInterval, c.Now) &&
		!isPaused(r, catalog.JobLocks, c.Now)
}

// DueFullBackup returns the catalog command that repeats the last backup of a volume as a full backup (without a base),
// if one is due. A full backup is due once a month, and whenever the last backup has failed a check. The leader
// proposes the command before it calls Next. Only one monthly full backup runs at a time.
func DueFullBackup(st *catalog.State, r catalog.Repository, c Clock) (catalog.RepeatBackup, bool) {
	if r.MayWrite() != nil {
		return catalog.RepeatBackup{}, false
	}
	isComparing, isWanted := false, map[ids.Volume]bool{}
	for _, w := range r.Wanted {
		isComparing, isWanted[w.Volume] = isComparing || w.Redo == catalog.RedoCompare, true
	}
	for _, id := range lastBackups(r) {
		last := r.Last[id.Volume]
		// after a repair that has failed, the next one waits for a day
		repairs := last.Bad && (last.Failure.Count == 0 || hasElapsed(last.Compared, day, c.Now))
		compares := !isComparing && c.StableFor >= minClockStability && hasElapsed(last.Compared, month, c.Now)
		if !repairs && !compares {
			continue
		}
		v, isThere := st.Volumes[id.Volume]
		if isThere && v.Hidden == nil && !v.Foreign && st.HasSnapshot(id) && !isWanted[id.Volume] {
			return catalog.RepeatBackup{Epoch: st.Epoch, Repository: r.ID,
				Volume: id.Volume}, true
		}
	}
	return catalog.RepeatBackup{}, false
}

// DueRestores returns the volumes whose restores are to run now, the oldest first. They run concurrently with the jobs
// of their repositories.
func DueRestores(st *catalog.State, now time.Time) (out []catalog.Volume) {
	for _, v := range st.Volumes {
		if g := v.Restoring; g.IsFromBackup() && !g.IsStuck() && !isBackingOff(g.Failure, now) {
			out = append(out, v)
		}
	}
	slices.SortFunc(out, func(a, b catalog.Volume) int {
		return cmp.Or(a.Restoring.Began.Compare(b.Restoring.Began), cmp.Compare(a.Name, b.Name))
	})
	return out
}
