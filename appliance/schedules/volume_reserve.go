package schedules

import (
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// This file keeps limited roles from using up the snapshots by bringing ever more volumes into a schedule (DESIGN.md,
// "The reserve of snapshots").

// admittedVolumes has the volumes that limited roles are bringing into schedules, so that parallel calls cannot each
// get the last place.
type admittedVolumes struct {
	mu       sync.Mutex // guards underWay
	underWay []*catalog.Volume
}

// AdmitVolume returns an error if the caller is no admin, and the schedules would take from the reserve for a volume
// that is created, renamed or restored, or begins to need backups. The parameter v is the volume as it will be.
// Otherwise the caller must call release when it has committed the change, or has failed.
func (m *Manager) AdmitVolume(ctx context.Context, v catalog.Volume) (release func(), err error) {
	return m.arriving.admit(api.CallerOf(ctx), m.Cluster.State, v)
}

func (a *admittedVolumes) admit(who api.Caller, state func() *catalog.State, v catalog.Volume) (func(), error) {
	isCovering := func(x catalog.Schedule) bool { return !x.Paused && x.Covers(v) }
	if !isLimited(who) || !slices.ContainsFunc(state().SchedulesByName(), isCovering) {
		return func() {}, nil
	}

	a.mu.Lock()
	defer a.mu.Unlock()

	st := withVolumes(state(), a.underWay...)
	eachBefore, before := demandOf(st, nil)
	eachAfter, after := demandOf(withVolumes(st, &v), nil)

	// Schedules that exceed the limit already have their warning, and a refusal would not make them fit.
	if before.scheduled <= catalog.MaxAllSnapshots && exceeds(before, after, catalog.MaxAllSnapshots) {
		return nil, api.Errorf(api.ErrConflict, "delete snapshots, let the schedules keep fewer (pmsapp schedule "+
			"set), or let an admin do it", "%s may not add %s to the volumes of the schedules: their snapshots would "+
			"no longer fit the cluster's limit of %d", who.Name, v.Name, catalog.MaxAllSnapshots)
	}

	// Otherwise a caller could take a volume's snapshots first, and bring it into a schedule afterwards.
	own := eachAfter[v.ID]
	if own.other > 0 && own.scheduled > eachBefore[v.ID].scheduled && !own.fits(catalog.MaxSnapshots) {
		return nil, api.Errorf(api.ErrConflict, "delete some of its snapshots first, or let an admin do it",
			"%s may not add %s to the volumes of the schedules: too few of its %d snapshots would be left for them",
			who.Name, v.Name, catalog.MaxSnapshots)
	}

	a.underWay = append(a.underWay, &v)

	return func() { a.release(&v) }, nil
}

func (a *admittedVolumes) release(v *catalog.Volume) {
	a.mu.Lock()
	defer a.mu.Unlock()

	a.underWay = slices.DeleteFunc(a.underWay, func(o *catalog.Volume) bool { return o == v })
}

// withVolumes returns a copy of a state in which some volumes exist as given, and are not deleted.
func withVolumes(st *catalog.State, volumes ...*catalog.Volume) *catalog.State {
	changed := *st
	changed.Volumes, changed.Trash = map[ids.Volume]catalog.Volume{}, maps.Clone(st.Trash)
	maps.Copy(changed.Volumes, st.Volumes)

	for _, v := range volumes {
		visible := *v
		visible.Hidden = nil
		changed.Volumes[v.ID] = visible
		delete(changed.Trash, v.ID)
	}

	return &changed
}
