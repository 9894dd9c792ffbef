package schedules

import (
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/schedule"
)

// This file reserves snapshots for schedules, backups and admins (DESIGN.md, "The reserve of snapshots").

// snapshotDemand counts the snapshots of one volume, or of all.
type snapshotDemand struct {
	scheduled int // what the running schedules need in the long run
	other     int // the snapshots that no schedule prunes in its usual time
}

// fits tells whether the demand leaves the reserve of a limit free. That is a tenth, or else a hundredth more than the
// schedules need. If these alone exceed the limit, of which a warning tells, others still get a twentieth.
func (d snapshotDemand) fits(limit int) bool {
	if d.scheduled > limit {
		return d.other <= limit/20
	}

	return d.other+max(d.scheduled+limit/100, limit/10) <= limit
}

// exceeds tells whether the schedules need more after a change, and that no longer fits a limit.
func exceeds(was, is snapshotDemand, limit int) bool {
	return is.scheduled > was.scheduled && (is.scheduled > limit || !is.fits(limit))
}

// demandOf returns the demand of each volume, and of all. The parameter more counts snapshots that are under way.
func demandOf(st *catalog.State, more map[ids.Volume]int) (each map[ids.Volume]snapshotDemand, all snapshotDemand) {
	each = map[ids.Volume]snapshotDemand{}
	var running []catalog.Schedule

	for _, x := range st.Schedules {
		if _, err := x.Times.Calendar(); err == nil && !x.Paused {
			running = append(running, x)
		}
	}

	for id, v := range st.Volumes {
		d, pruning := snapshotDemand{other: more[id]}, map[ids.ID]bool{}
		for _, x := range running {
			if v.Hidden == nil && x.Covers(v) {
				d.scheduled += snapshotsNeededBy(x)
				pruning[x.ID] = true
			}
		}

		for _, x := range st.Snapshots[id] {
			if x.Hidden { // It counts only for the limit of all volumes.
				all.other++
			} else if !isPrunedAsUsual(x, pruning) {
				d.other++
			}
		}

		each[id] = d
		all.scheduled += d.scheduled
		all.other += d.other
	}

	for id := range st.Trash {
		all.other += len(st.Snapshots[id])
	}

	return each, all
}

// isPrunedAsUsual tells whether snapshotsNeededBy counts a snapshot. It does not if somebody has locked the snapshot,
// or has run the schedule by hand.
func isPrunedAsUsual(x catalog.Snapshot, pruning map[ids.ID]bool) bool {
	if x.Due == nil || !x.LockedUntil.IsZero() && !x.Unlocked {
		return false
	}

	return pruning[x.Due.Schedule] && !schedule.IsManualRun(x.Due.At)
}

// checkReserve returns an error unless the demand of some volumes, and that of all, leave the reserve free.
func checkReserve(who api.Caller, st *catalog.State, volumes []ids.Volume, more map[ids.Volume]int) error {
	const hint = "delete some snapshots first, or let an admin do it"

	each, all := demandOf(st, more)
	for _, id := range volumes {
		if !each[id].fits(catalog.MaxSnapshots) {
			return api.Errorf(api.ErrConflict, hint, "%s may not keep more snapshots of %s: the rest of its %d is "+
				"reserved for schedules, backups and admins", who.Name, st.Volumes[id].Name, catalog.MaxSnapshots)
		}
	}

	if !all.fits(catalog.MaxAllSnapshots) {
		return api.Errorf(api.ErrConflict, hint, "%s may not keep more snapshots: the rest of the cluster's %d is "+
			"reserved for schedules, backups and admins", who.Name, catalog.MaxAllSnapshots)
	}

	return nil
}

// admittedSnapshots counts the snapshots that limited roles are taking, so that parallel calls cannot each get the
// last one.
type admittedSnapshots struct {
	mu       sync.Mutex // guards ofVolume
	ofVolume map[ids.Volume]int
}

// AdmitSnapshots returns an error if the caller is no admin, and another snapshot of each of the volumes would take
// from the reserve. Otherwise the caller must call release when it has taken the snapshots, or has failed.
func (m *Manager) AdmitSnapshots(ctx context.Context, volumes []ids.Volume) (release func(), err error) {
	return m.admitted.admit(api.CallerOf(ctx), m.Cluster.State, volumes)
}

func (a *admittedSnapshots) admit(who api.Caller, state func() *catalog.State, volumes []ids.Volume) (func(), error) {
	if !isLimited(who) {
		return func() {}, nil
	}

	a.mu.Lock()
	defer a.mu.Unlock()

	more := map[ids.Volume]int{}
	maps.Copy(more, a.ofVolume)
	for _, id := range volumes {
		more[id]++
	}

	if err := checkReserve(who, state(), volumes, more); err != nil {
		return nil, err
	}

	a.ofVolume = more

	return func() { a.release(volumes) }, nil
}

func (a *admittedSnapshots) release(volumes []ids.Volume) {
	a.mu.Lock()
	defer a.mu.Unlock()

	for _, id := range volumes {
		a.ofVolume[id]--
		if a.ofVolume[id] == 0 {
			delete(a.ofVolume, id)
		}
	}
}

// admitRun is AdmitSnapshots and MayLock for a run of a schedule by hand.
func (m *Manager) admitRun(ctx context.Context, st *catalog.State, x catalog.Schedule) (release func(), err error) {
	if err := m.mayLockBy(ctx, x); err != nil {
		return nil, err
	}

	return m.AdmitSnapshots(ctx, coveredBy(st, x))
}

func coveredBy(st *catalog.State, x catalog.Schedule) (volumes []ids.Volume) {
	for v := range st.VisibleVolumes() {
		if x.Covers(v) {
			volumes = append(volumes, v.ID)
		}
	}

	return volumes
}

// checkScheduleReserve returns an error if a caller who is no admin changes a schedule to x, which then needs more
// snapshots than the other schedules and the reserve leave.
func checkScheduleReserve(who api.Caller, st *catalog.State, x catalog.Schedule) error {
	if !isLimited(who) {
		return nil
	}

	changed := *st
	changed.Schedules = map[ids.ID]catalog.Schedule{}
	maps.Copy(changed.Schedules, st.Schedules)
	changed.Schedules[x.ID] = x

	before, allBefore := demandOf(st, nil)
	after, all := demandOf(&changed, nil)

	isExceeded := func(id ids.Volume) bool { return exceeds(before[id], after[id], catalog.MaxSnapshots) }
	if exceeds(allBefore, all, catalog.MaxAllSnapshots) || slices.ContainsFunc(coveredBy(st, x), isExceeded) {
		return api.Errorf(api.ErrConflict, "let it keep or lock fewer snapshots, or let an admin do it",
			"%s may not let the schedule %s keep so many snapshots: too few of the %d of a volume, or of the %d of "+
				"the cluster, would be left", who.Name, x.Name, catalog.MaxSnapshots, catalog.MaxAllSnapshots)
	}

	return nil
}
