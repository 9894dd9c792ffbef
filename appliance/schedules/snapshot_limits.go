package schedules

import (
	"slices"

	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/schedule"
)

// limitExcess predicts that the schedules will keep more snapshots than the catalog allows. Once the limit is reached,
// nobody can make a snapshot, roll back a volume or copy a volume. Pruning does not help then, because the retention
// rules keep all existing snapshots.
type limitExcess struct {
	volume    string   // the volume that will have too many; empty: all volumes together will
	snapshots int      // how many there will be
	schedules []string // the names of the schedules that keep them
}

// limitExcesses returns the snapshot limits that the active schedules will exceed in the long run. It names only the
// volume that will have the most snapshots.
func limitExcesses(st *catalog.State) (out []limitExcess) {
	running := slices.DeleteFunc(st.SchedulesByName(), func(x catalog.Schedule) bool { return x.Paused })
	if len(running) == 0 {
		return nil
	}
	var all, most limitExcess
	for id, list := range st.Snapshots {
		if v, exists := st.Volumes[id]; !exists || v.Hidden != nil { // It is in the trash.
			all.snapshots += len(list)
		}
	}
	for v := range st.VisibleVolumes() {
		one := futureSnapshots(v.Name, st.Snapshots[v.ID], running)
		if one.snapshots > most.snapshots && len(one.schedules) > 0 {
			most = one
		}
		all.snapshots += one.snapshots
		for _, name := range one.schedules {
			if !slices.Contains(all.schedules, name) {
				all.schedules = append(all.schedules, name)
			}
		}
	}
	if most.snapshots > catalog.MaxSnapshots {
		out = append(out, most)
	}
	if all.snapshots > catalog.MaxAllSnapshots && len(all.schedules) > 0 {
		out = append(out, all)
	}
	return out
}

// futureSnapshots counts the snapshots that a volume will have: those that the schedules keep, and all others that it
// has now.
func futureSnapshots(volume string, has []catalog.Snapshot, running []catalog.Schedule) limitExcess {
	e := limitExcess{volume: volume}
	var pruned []ids.ID
	for _, x := range running {
		if schedule.Matches(x.Volumes, volume) {
			e.snapshots += snapshotsNeededBy(x)
			e.schedules, pruned = append(e.schedules, x.Name), append(pruned, x.ID)
		}
	}
	for _, s := range has {
		if s.Due == nil || !slices.Contains(pruned, s.Due.Schedule) || schedule.IsManualRun(s.Due.At) {
			e.snapshots++
		}
	}
	return e
}

// snapshotsNeededBy returns how many snapshots of one volume a schedule needs. It makes a new snapshot before it
// deletes the oldest, so that is one more than its rules keep.
func snapshotsNeededBy(x catalog.Schedule) int {
	if !x.BackupTo.IsZero() {
		return 3 * len(x.Repositories()) // for the base, a running and a waiting backup
	}

	return x.Keep.Total() + lockedAtOnce(x) + 1
}

func (e limitExcess) warning() warning.Warning {
	s := warning.Cluster()
	if e.volume != "" {
		s = warning.Volume(e.volume)
	}
	return warning.ScheduleLimit.About(s, warning.TooManySnapshots{Snapshots: e.snapshots, Schedules: e.schedules})
}

// excessWarnings returns a warning for each exceeded snapshot limit to which the named schedule contributes. An empty
// name stands for any schedule.
func excessWarnings(all []limitExcess, name string) (out []warning.Warning) {
	for _, e := range all {
		if name == "" || slices.Contains(e.schedules, name) {
			out = append(out, e.warning())
		}
	}
	return out
}
