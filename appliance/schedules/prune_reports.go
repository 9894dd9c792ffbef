package schedules

import (
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/event"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/schedule"
)

// deletedBy returns how many snapshots a schedule would delete after a change of its rules, and the scheduled time of
// the oldest of them. The parameters present and changed are the schedule before and after the change. Snapshots that
// the present rules would delete anyway are not counted. For a schedule that is paused, it returns what would be
// deleted after the schedule is resumed.
func deletedBy(st *catalog.State, present, changed catalog.Schedule) (n int, oldest time.Time) {
	present.Paused, changed.Paused = false, false
	before := expiredSnapshots(st, present, schedule.Trusted)
	after := expiredSnapshots(st, changed, schedule.Trusted)
	for v, all := range after {
		after[v] = slices.DeleteFunc(all, func(s ids.ID) bool { return slices.Contains(before[v], s) })
	}
	return countSnapshots(st, after)
}

// bulkDeletionEvent returns the event that reports deletions by a schedule. The result many is false, and there is no
// event, if each volume loses at most one snapshot. Such a deletion follows nearly every new snapshot, so events about
// it would flood the event log. A volume loses several at once after the rules were changed, or after the schedule
// could delete nothing for some time.
func bulkDeletionEvent(st *catalog.State, x catalog.Schedule, old map[ids.Volume][]ids.ID) (e event.Event, many bool) {
	most := 0
	for _, all := range old {
		most = max(most, len(all))
	}
	if most <= 1 {
		return e, false
	}
	n, oldest := countSnapshots(st, old)
	return event.Event{Kind: event.SnapshotDropped, Args: event.Args{Case: event.BySchedule, Name: x.Name,
		Count: int64(n), Since: oldest}}, true
}

// countSnapshots returns how many snapshots the parameter all lists, and the scheduled time of the oldest one.
func countSnapshots(st *catalog.State, all map[ids.Volume][]ids.ID) (n int, oldest time.Time) {
	for v, some := range all {
		n += len(some)
		for _, s := range st.Snapshots[v] {
			if s.Due != nil && slices.Contains(some, s.ID) && (oldest.IsZero() || s.Due.At.Before(oldest)) {
				oldest = s.Due.At
			}
		}
	}
	return n, oldest
}
