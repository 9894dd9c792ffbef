package history

import (
	"cmp"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base/events"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/event"
)

// maxMarkersPerStep is the maximum number of events that a history response shows for one time interval. The limit is
// needed because the failure of a node may cause an event for each volume.
const maxMarkersPerStep = 3

// severity ranks an event by its level: 0 for info, 1 for warning and 2 for critical.
func severity(e api.Event) int { return slices.Index([]string{"warning", "critical"}, e.Level) + 1 }

// explains tells whether an event may explain a change in I/O or space usage, and so is worth showing with the history.
func explains(e api.Event, q Query) bool {
	switch event.Kind(e.Kind) {
	case event.TookOver, event.Failover, event.ResyncStarted, event.ResyncDone, event.Scrubbed, event.VolumeMoved,
		event.RollbackDone, event.VolumePurged, event.UpgradeFinished:
		return true
	case event.SnapshotTaken, event.VolumeGrown, event.VolumeRenamed, event.VolumeDeleted, event.VolumeRestored:
		return !q.Volume.IsZero() && e.Volume != ""
	}
	return severity(e) > 0 && !e.Technical
}

// concerns tells whether an event is about the subject of a query, or about something that it depends on.
func concerns(st *catalog.State, e catalog.Event, q Query) bool {
	switch {
	case e.Volume.IsZero():
		return true
	case !q.Volume.IsZero():
		return e.Volume == q.Volume || slices.Contains(events.MoreVolumes(e), st.Volumes[q.Volume].Name)
	case !q.Pool.IsZero():
		return isIn(st.Volumes[e.Volume], q.Pool)
	}
	return true
}

// eventMarkers returns the events to show with the history that q asks for, in the order of the event log. The
// parameter from is the time at which that history begins.
func (k *Recorder) eventMarkers(q Query, r ring, from time.Time) []api.Event {
	st := k.Cluster.State()
	var all []api.Event
	for _, entry := range st.Events {
		if entry.Time.Before(from) || !concerns(st, entry, q) {
			continue
		}
		if e := k.Show(st, entry); explains(e, q) {
			all = append(all, e)
		}
	}
	slices.SortStableFunc(all, func(a, b api.Event) int { return cmp.Compare(severity(b), severity(a)) })
	marks, inStep := []api.Event{}, map[int64]int{}
	for _, e := range all {
		if step := r.stepAt(e.Time); inStep[step] < maxMarkersPerStep {
			inStep[step]++
			marks = append(marks, e)
		}
	}
	slices.SortStableFunc(marks, func(a, b api.Event) int { return cmp.Compare(a.Index, b.Index) })
	return marks
}
