package backupstatus

import (
	"cmp"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/schedule"
)

const (
	day  = 24 * time.Hour
	week = 7 * day
	// maxGCAge is how long a repository may go without a full garbage collection, which is due weekly.
	maxGCAge = 2 * week
)

// Warnings returns all that is wrong with backups. A cluster without a repository has none of these warnings. The
// parameter owners has the guests of volumes, by the names of the volumes.
func Warnings(st *catalog.State, owners map[string]Owner, now time.Time) (out []warning.Warning) {
	if len(st.Repositories) == 0 {
		return nil
	}
	volumes, writes := st.VolumesByName(), false
	for _, r := range st.RepositoriesByName() {
		out = slices.Concat(out, repositoryWarnings(st, r, now), volumeWarnings(st, r, volumes, now))
		writes = writes || !r.ReadOnly
	}
	if names := Unprotected(st); writes && len(names) > 0 {
		out = append(out, warning.Unprotected.About(warning.Cluster(), warning.VolumesOf(names)))
	}
	return slices.Concat(out, missingGuests(st, owners), guestWarnings(st))
}

func repositoryWarnings(st *catalog.State, r catalog.Repository, now time.Time) (out []warning.Warning) {
	it := warning.Repository(r.Name)
	if t, fails := JobFailure(st, r); fails {
		out = append(out, warning.RepositoryFails.About(it, t))
	}
	if n := OlderCorrupt(r); n > 0 {
		out = append(out, warning.OlderBackupsCorrupt.About(it, warning.OlderCorruption{Count: n}))
	}
	if !r.Upkeep.Expires.IsZero() {
		out = append(out, warning.BucketExpires.About(it, warning.BucketExpiry{From: r.Upkeep.Expires}))
	}
	if r.ReadOnly {
		return out
	}
	if !r.Confirmed {
		out = append(out, warning.SheetUnconfirmed.About(it, warning.None{}))
	}
	// The object lock of each object lasts a week longer than the configured LockDays, counted from its first write. So
	// if no lock expiry has been recorded yet, assume that the first write happened when the repository was added.
	promised := time.Duration(r.LockDays) * day
	if until := cmp.Or(r.Upkeep.LockedUntil, r.Added.Add(promised+week)); promised > 0 && until.Sub(now) < promised {
		out = append(out, warning.LockShort.About(it, warning.Lock{Days: r.LockDays, Until: until}))
	}
	if kept := (warning.Versions{Bytes: r.Upkeep.Unexpired, Days: r.LockDays + 7}); kept.Bytes >= 1<<30 {
		out = append(out, warning.VersionsKept.About(it, kept))
	}
	switch cleaned := cmp.Or(r.Upkeep.CleanedFully, r.Added); {
	case r.Writer.Other != nil:
		writer := warning.Writer{Who: OtherWriter(st, r), IsTrial: st.IsTrialOf(r)}
		out = append(out, warning.OtherWriter.About(it, writer))
	case schedule.Age(cleaned, now) > maxGCAge+longestAbsence(st, r) && !IsDetached(r):
		out = append(out, warning.GCOverdue.About(it, warning.GarbageCollection{Last: cleaned}))
	}
	return out
}

// volumeWarnings returns the warnings about the backups and restores of the volumes in one repository.
func volumeWarnings(st *catalog.State, r catalog.Repository, volumes []catalog.Volume, now time.Time) (
	out []warning.Warning) {
	running := activeSchedules(st, r)
	for _, v := range volumes {
		it, last := warning.Volume(v.Name), r.Last[v.ID]
		if g := v.Restoring; g != nil && g.Repository == r.ID && g.Failure.Count > 0 {
			out = append(out, warning.RestoreFails.About(it, jobFailureOf(r, g.Failure)))
		}
		switch {
		case r.MayWrite() != nil: // the other writer may have replaced or deleted the backup
		case last.Bad:
			out = append(out, warning.BackupFailedCheck.About(it, warning.Corruption{Repository: r.Name}))
		case last.Figures.Damaged > 0:
			out = append(out, warning.BackupUnreadable.About(it,
				warning.Corruption{Repository: r.Name, Bytes: last.Figures.Damaged}))
		}
		if last.Failure.Count > 0 && isScheduled(running, v) {
			out = append(out, warning.BackupFails.About(it, jobFailureOf(r, last.Failure)))
		}
	}
	if overdue := Overdue(st, r, volumes, now); overdue.Count > 0 {
		overdue.Missing = MissingDirectory(r)
		out = append(out, warning.BackupOverdue.About(warning.Repository(r.Name), overdue))
	}
	return out
}
