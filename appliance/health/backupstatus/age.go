package backupstatus

import (
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
)

// Age says how recent the backups of some volumes in a repository are.
type Age struct {
	// Time and Name are those of the newest backup of the volume for which that is oldest. They are zero until a run
	// has backed up the volumes, and when its backups are deleted.
	Time time.Time
	Name string
	// Lacking names the volumes of which no backup is known, although Time is set.
	Lacking []string
}

// AgeOfScheduled returns the Age of the volumes that schedules send to a repository. Without any, it is that of the
// newest backup there.
func AgeOfScheduled(st *catalog.State, r catalog.Repository) Age {
	schedules := slices.DeleteFunc(st.SchedulesByName(), func(x catalog.Schedule) bool { return !x.SendsTo(r.ID) })
	volumes := slices.DeleteFunc(st.VolumesByName(), func(v catalog.Volume) bool {
		return !slices.ContainsFunc(schedules, func(x catalog.Schedule) bool { return x.Covers(v) })
	})

	all := st.VolumesByName()
	if len(volumes) == 0 && len(all) > 0 {
		volumes = append(volumes, slices.MaxFunc(all, func(a, b catalog.Volume) int {
			return r.Last[a.ID].Newest().Time.Compare(r.Last[b.ID].Newest().Time)
		}))
	}

	return ageOf(r, volumes)
}

func ageOf(r catalog.Repository, volumes []catalog.Volume) Age {
	// A site is restored from a run, so a backup counts only when its run is complete.
	out := Age{Time: r.LastRun.Time, Name: r.LastRun.Name}
	hasAny, hasScheduled := false, false

	for _, v := range volumes {
		last := r.Last[v.ID].Newest()
		if last.Snapshot.IsZero() {
			out.Lacking = append(out.Lacking, v.Name)
			continue
		}

		hasAny, hasScheduled = true, hasScheduled || !last.Schedule.IsZero()
		if last.Time.Before(out.Time) {
			out.Time, out.Name = last.Time, last.Name
		}
	}

	// The manual backup of one volume says nothing about the others.
	if out.Time.IsZero() || !hasAny || (len(out.Lacking) > 0 && !hasScheduled) {
		return Age{}
	}

	return out
}
