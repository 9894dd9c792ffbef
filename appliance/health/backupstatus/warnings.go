package backupstatus

import (
	"cmp"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

const (
	day  = 24 * time.Hour
	week = 7 * day
	// removableGrace is how late the backups to a removable disk may be: people change such disks once a week.
	removableGrace = 8 * day
	// uncleanedFor is how long a repository may go without a full cleaning, which is due weekly.
	uncleanedFor = 2 * week
)

// Warnings returns all that is wrong with backups. A cluster without a repository has none of these warnings.
func Warnings(st *catalog.State, now time.Time) (out []warning.Warning) {
	if len(st.Repositories) == 0 {
		return nil
	}
	volumes, writes := st.VolumesByName(), false
	for _, r := range st.RepositoriesByName() {
		out = slices.Concat(out, ofRepository(st, r, now), ofVolumes(st, r, volumes, now))
		writes = writes || !r.ReadOnly
	}
	if names := Unprotected(st); writes && len(names) > 0 {
		out = append(out, warning.Unprotected.About(warning.Cluster(), warning.VolumesOf(names)))
	}
	return out
}

func ofRepository(st *catalog.State, r catalog.Repository, now time.Time) (out []warning.Warning) {
	it := warning.Repository(r.Name)
	t, fails := Trouble(st, r)
	isUnplugged := r.Removable && t.Cause == catalog.CauseNotThere
	if fails && !isUnplugged {
		out = append(out, warning.RepositoryFails.About(it, t))
	}
	if n := OlderDamaged(r); n > 0 {
		out = append(out, warning.OlderBackupsBad.About(it, warning.OlderDamage{Count: n}))
	}
	if r.ReadOnly {
		return out
	}
	if !r.Confirmed {
		out = append(out, warning.SheetUnconfirmed.About(it, warning.None{}))
	}
	// Objects are locked for a week longer than is promised, also when they are first written.
	promised := time.Duration(r.LockDays) * day
	if until := cmp.Or(r.Upkeep.LockedUntil, r.Added.Add(promised+week)); promised > 0 && until.Sub(now) < promised {
		out = append(out, warning.LockShort.About(it, warning.Lock{Days: r.LockDays, Until: until}))
	}
	switch cleaned := cmp.Or(r.Upkeep.CleanedFully, r.Added); {
	case r.Writer.Other != nil:
		out = append(out, warning.OtherWriter.About(it, warning.Writer{Who: Writer(st, r)}))
	case now.Sub(cleaned) > uncleanedFor && !isUnplugged:
		out = append(out, warning.NotCleaned.About(it, warning.Cleaning{Last: cleaned}))
	}
	return out
}

// ofVolumes returns the warnings about the backups and restores of the volumes in one repository.
func ofVolumes(st *catalog.State, r catalog.Repository, volumes []catalog.Volume, now time.Time) (
	out []warning.Warning) {
	running := slices.DeleteFunc(st.SchedulesByName(), func(x catalog.Schedule) bool {
		return x.Paused || x.BackupTo != r.ID
	})
	var late []string
	var overdue warning.LateBackups
	for _, v := range volumes {
		it, last, grace := warning.Volume(v.Name), r.Last[v.ID], shortestInterval(running, v)
		if g := v.Restoring; g != nil && g.Repository == r.ID && g.Failure.Count > 0 {
			out = append(out, warning.RestoreFails.About(it, troubleOf(r, g.Failure)))
		}
		switch {
		case r.MayWrite() != nil: // the other writer may have replaced or deleted the backup
		case last.Bad:
			out = append(out, warning.BackupBad.About(it, warning.Damage{Repository: r.Name}))
		case last.Figures.Damaged > 0:
			out = append(out, warning.BackupDamaged.About(it,
				warning.Damage{Repository: r.Name, Bytes: last.Figures.Damaged}))
		}
		if grace == 0 {
			continue
		}
		if last.Failure.Count > 0 {
			out = append(out, warning.BackupFails.About(it, troubleOf(r, last.Failure)))
		}
		if r.Removable {
			grace = max(grace, removableGrace)
		}
		if !last.Owed.IsZero() && now.Sub(last.Owed) > grace {
			if late = append(late, v.Name); overdue.Due.IsZero() || last.Owed.Before(overdue.Due) {
				overdue.Due = last.Owed
			}
			overdue.ForAWeek = overdue.ForAWeek || now.Sub(last.Owed) > grace+week
		}
	}
	if len(late) > 0 {
		overdue.Volumes = warning.VolumesOf(late)
		out = append(out, warning.BackupOverdue.About(warning.Repository(r.Name), overdue))
	}
	return out
}
