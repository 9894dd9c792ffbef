package plan

import (
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/schedule"
)

// longestGap is the longest plausible time between two backups of a schedule. A longer gap is attributed to a wrong
// clock. The value is more than twice the longest interval of a schedule.
const longestGap = 3 * month

// Outdated returns the backups that their schedules do not keep any more (invariant 35), for PruneBackups.
func Outdated(st *catalog.State, r catalog.Repository, l Listing, trust schedule.Trust) (out []catalog.BackupID) {
	newest, hasRun := l.NewestRun()
	if !hasRun {
		return nil
	}
	of, isDamaged := map[ids.Volume][]Backup{}, r.CorruptionTest()
	for _, b := range l.Backups {
		b.Damaged = b.Damaged || isDamaged(b.BackupID)
		of[b.Volume] = append(of[b.Volume], b)
	}
	whole := l.newestRuns()
	for v := range st.VisibleVolumes() {
		last := r.Last[v.ID]
		proved, isListed := Listing{Backups: of[v.ID]}.Of(last.BackupID)
		if !isListed || last.Bad {
			continue
		}
		slices.SortStableFunc(of[v.ID], byOrder)
		for _, x := range st.SchedulesByName() {
			if !x.SendsTo(r.ID) || x.Paused {
				continue
			}
			own := slices.DeleteFunc(slices.Clone(of[v.ID]), func(b Backup) bool {
				_, isWanted := r.WantedOf(b.Snapshot)
				return b.Schedule != x.ID || b.Order > proved.Order || isWanted && b.BackupID != proved.BackupID
			})
			own = slices.CompactFunc(own, func(a, b Backup) bool { return a.BackupID == b.BackupID })
			for _, b := range expiredByRules(x, own, trust) {
				if b.BackupID != proved.BackupID && b.Run != whole[x.ID] &&
					!slices.Contains(newest.Backups, b.BackupID) {
					out = append(out, b.BackupID)
				}
			}
		}
	}
	return out
}

// newestRuns maps the id of each schedule to its newest complete run. All backups of that run are kept until the
// schedule's next run is complete, even if a run of another schedule lists newer backups.
func (l Listing) newestRuns() map[ids.ID]ids.ID {
	scheduleOf, order, out := map[ids.ID]ids.ID{}, map[ids.ID]uint64{}, map[ids.ID]ids.ID{}
	for _, b := range l.Backups {
		scheduleOf[b.Run] = b.Schedule
	}
	for _, run := range l.Runs {
		if x := scheduleOf[run.Run]; run.Order >= order[x] {
			order[x], out[x] = run.Order, run.Run
		}
	}
	return out
}

// expiredByRules returns the backups of one volume that a schedule's retention rules no longer keep. The parameter all
// is sorted with the oldest first. The rules are applied twice, to all backups and to the undamaged ones alone, and a
// backup stays if either pass keeps it. So a damaged backup never displaces a good one.
//
// A wrong clock must delete nothing. So a backup that is dated later than the most recently made one is ignored by the
// rules, and kept, unless its date can be corrected. And if the dates of the two most recent backups are more than
// longestGap apart, nothing is deleted this time.
func expiredByRules(x catalog.Schedule, all []Backup, trust schedule.Trust) []Backup {
	calendar, err := x.Times.Calendar()
	if err != nil || len(all) < 2 {
		return nil
	}
	newest := all[len(all)-1].Time
	if newest.Sub(all[len(all)-2].Time).Abs() > longestGap {
		return nil
	}
	all = slices.Clone(all)
	corrected, _ := schedule.CorrectDates(datesOf(all), x.Times.Interval())
	for i := range all {
		all[i].Time = corrected[i]
	}
	all = slices.DeleteFunc(all, func(b Backup) bool { return b.Time.After(newest) })
	whole := slices.DeleteFunc(slices.Clone(all), func(b Backup) bool { return b.Damaged })
	kept := map[catalog.BackupID]bool{}
	for _, list := range [][]Backup{all, whole} {
		for i, rule := range calendar.RetainRuns(x.Keep, datesOf(list), trust) {
			kept[list[i].BackupID] = kept[list[i].BackupID] || rule != schedule.None
		}
	}
	return slices.DeleteFunc(all, func(b Backup) bool { return kept[b.BackupID] })
}

func datesOf(all []Backup) []time.Time {
	dates := make([]time.Time, len(all))
	for i, b := range all {
		dates[i] = b.Time
	}

	return dates
}

// Leftovers returns the manifests of runs and checkpoints that nothing needs. A run is not needed if none of its own
// backups is left, unless it is the newest run. A checkpoint is not needed if its backup is no longer wanted, and its
// volume has a newer backup or is gone for good. An empty listing has no leftovers.
func Leftovers(st *catalog.State, r catalog.Repository, l Listing) (out []string) {
	if len(l.Backups) == 0 {
		return nil
	}
	hasBackup, latest := map[ids.ID]bool{}, map[ids.Volume]uint64{}
	for _, b := range l.Backups {
		hasBackup[b.Run], latest[b.Volume] = true, max(latest[b.Volume], b.Order)
	}
	newest, _ := l.NewestRun()
	for _, run := range l.Runs {
		if run.ID != newest.ID && !hasBackup[run.Run] {
			out = append(out, run.ID)
		}
	}
	for _, c := range l.Checkpoints {
		_, isWanted := r.WantedOf(c.Snapshot)
		if !isWanted && (latest[c.Volume] >= c.Order || slices.Contains(st.Deleted, c.Volume)) {
			out = append(out, c.ID)
		}
	}
	return out
}

// AbandonedCheckpoints returns the checkpoints of volumes that will get no further backup. Nothing else would free
// their space. Users cannot delete them, because they do not see checkpoints. The function Leftovers is called only
// after a complete run, and no run completes once such checkpoints have filled the backend.
func AbandonedCheckpoints(st *catalog.State, r catalog.Repository, l Listing) (out []string) {
	for _, c := range l.Checkpoints {
		v, isKnown := st.Volumes[c.Volume]
		isWanted := slices.ContainsFunc(r.Wanted, func(w catalog.WantedBackup) bool { return w.Volume == c.Volume })
		isPlanned := slices.ContainsFunc(st.SchedulesByName(), func(x catalog.Schedule) bool {
			return !x.Paused && x.SendsTo(r.ID) && x.Covers(v)
		})
		if isKnown && !isWanted && !isPlanned || slices.Contains(st.Deleted, c.Volume) {
			out = append(out, c.ID)
		}
	}
	return out
}
