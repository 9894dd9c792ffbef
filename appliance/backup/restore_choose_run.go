package backup

import (
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/appliance/backup/jobs"
	"github.com/pmsapp/pmsapp/appliance/backup/repository"
	"github.com/pmsapp/pmsapp/appliance/site"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// siteRun returns what the restore of a site takes from a run.
func (w runContents) siteRun() site.Run {
	instants := instantsOf(w.backups)
	out := site.Run{Site: w.site, Name: w.run.Name, Time: w.run.Time}
	if w.run.ID != w.consistent.ID {
		out.ForGuests = w.run.Name
	} else if n := len(w.runs); n > 0 && w.runs[n-1].ID != w.run.ID {
		out.PassedOver = w.runs[n-1].Name
	}
	if at, ok := instants[w.run.Run]; ok {
		out.Time = at
	}
	for _, run := range w.runs {
		if at, ok := instants[run.Run]; ok {
			out.Runs = append(out.Runs, site.Instant{Run: run.Name, Time: at})
		}
	}
	own, listed := map[ids.Volume]repository.Backup{}, map[ids.ID]repository.Backup{}
	for _, f := range w.backups {
		out.Backups, listed[f.Backup.Snapshot] = append(out.Backups, f.Shown), f.Backup
		if f.Backup.Run == w.run.Run && !f.Shown.FailedCheck {
			own[f.Backup.Volume] = f.Backup
		}
	}
	for _, named := range w.run.Of {
		// In earlier releases a run listed the last backup of each volume, even if that was newer than the backup that
		// the run itself had made.
		if b, ok := own[named.Volume]; ok && listed[named.Snapshot].Order > b.Order {
			named.Snapshot = b.Snapshot
		}
		out.Named = append(out.Named, named.Snapshot.String())
	}
	return out
}

// origin returns where the run comes from.
func (w runContents) origin(st *catalog.State, r catalog.Repository) site.Origin {
	return site.Origin{Repository: r.ID, IsForeign: w.run.Cluster != jobs.ClusterName(st.Cluster)}
}

// instantsOf returns the point in time of each backup run, by run id: the snapshot time that most of the run's own
// backups share. A backup has another time if its volume was not served at first, and got its snapshot later.
// Frozen guests have times of their own, which count only in a run that has no other backup.
func instantsOf(all []Found) map[ids.ID]time.Time {
	type instant struct {
		run ids.ID
		at  int64
	}
	count, most, out := map[instant]int{}, map[ids.ID]int{}, map[ids.ID]time.Time{}
	for _, f := range all {
		x := instant{f.Backup.Run, f.Backup.Time.UnixNano()}
		if !f.Backup.Frozen {
			count[x]++
		}
		if _, hasOne := out[x.run]; !hasOne || count[x] > most[x.run] {
			most[x.run], out[x.run] = count[x], f.Backup.Time
		}
	}
	return out
}

// maxRunLookBack is how far newestConsistentRun looks back. Just under a day includes the last nightly run, but not the
// nightly run before it.
const maxRunLookBack = 24*time.Hour - time.Minute

// newestConsistentRun returns the newest run that restores all volumes of a consistency group (volumes that were backed
// up together) from the same instant. The run must be recent and undamaged, and have all volumes of the newest run. If
// there is no such run, it returns the newest one and false (docs/adr/backups.md). The parameter runs must not be
// empty, and is sorted with the oldest first.
func newestConsistentRun(runs []repository.Run, all []Found,
	isDamaged func(catalog.BackupID) bool) (repository.Run, bool) {
	listed := map[catalog.BackupID]Found{}
	for _, f := range all {
		listed[f.backupID()] = f
	}
	newest := runs[len(runs)-1]
	for _, run := range slices.Backward(runs) {
		if newest.Time.Sub(run.Time).Abs() > maxRunLookBack {
			break
		}
		taken := map[ids.Volume]time.Time{}
		for _, b := range run.Of {
			if f, ok := listed[catalog.BackupID(b)]; ok && (!f.Shown.FailedCheck || run.ID == newest.ID) {
				taken[b.Volume] = f.Backup.Time
			}
		}
		isWhole := !isDamaged(catalog.BackupID{Snapshot: run.Run}) &&
			!slices.ContainsFunc(newest.Of, func(b repository.BackupOf) bool { return taken[b.Volume].IsZero() })
		if (isWhole || run.ID == newest.ID) && !splitsConsistencyGroup(taken, all) {
			return run, true
		}
	}
	return newest, false
}

// splitsConsistencyGroup reports whether two volumes that were backed up at the same instant would be restored from
// different instants. The parameter taken maps each volume to the instant from which it is restored.
func splitsConsistencyGroup(taken map[ids.Volume]time.Time, all []Found) bool {
	isUsed := map[int64]bool{}
	for _, at := range taken {
		isUsed[at.UnixNano()] = true
	}
	return slices.ContainsFunc(all, func(f Found) bool {
		at, comesBack := taken[f.Backup.Volume]
		return comesBack && isUsed[f.Backup.Time.UnixNano()] && !at.Equal(f.Backup.Time)
	})
}
