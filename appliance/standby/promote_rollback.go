package standby

import (
	"context"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/change/requests"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/humanize"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// This file takes a site that is promoted already to another recovery point.

// promotedVolumes returns the active volumes that have begun with their snapshots in a recovery point.
func promotedVolumes(st *catalog.State, point catalog.RecoveryPoint) (all []catalog.Volume) {
	for _, w := range point.Volumes {
		if v, exists := st.Volumes[w.Volume]; exists && isOrdinary(v) && v.RestoredFrom == w.Snapshot {
			all = append(all, v)
		}
	}

	return all
}

func isOrdinary(v catalog.Volume) bool { return v.Standby == nil && v.Hidden == nil }

// volumesToSuspend returns the active volumes that a forced promotion of this point has to take back. With the option
// these are all that came from recovery points. Without it, they are those that an unfinished promotion of another
// point has served so far.
func volumesToSuspend(st *catalog.State, point catalog.RecoveryPoint, w api.PromoteSite) []catalog.Volume {
	g := st.Pairing.Promotion

	switch {
	case !w.Force || st.Pairing.Primary != nil:
		return nil
	case w.Rollback:
		return volumesFromPoints(st)
	case g == nil || g.Point == point.ID:
		return nil
	}

	former, _ := st.Pairing.PointNamed(g.Point.String())
	return promotedVolumes(st, former)
}

// volumesFromPoints returns the ordinary volumes that some recovery point has.
func volumesFromPoints(st *catalog.State) []catalog.Volume {
	isNamed := map[ids.Volume]bool{}
	for _, point := range st.Pairing.Points {
		for _, w := range point.Volumes {
			isNamed[w.Volume] = true
		}
	}

	return slices.DeleteFunc(st.VolumesByName(), func(v catalog.Volume) bool {
		return !isOrdinary(v) || !isNamed[v.ID]
	})
}

// rehearseSuspension returns the state in which these volumes are standby volumes again, and who uses them now.
func (m *Manager) rehearseSuspension(ctx context.Context, st *catalog.State, volumes []catalog.Volume) (
	then *catalog.State, inUse []string, err error) {
	if len(volumes) == 0 {
		return st, nil, nil
	}

	if err := st.CheckSiteRollback(); err != nil {
		return nil, nil, err
	}

	inUse, err = m.checkDemotion(ctx, st, catalog.DemoteVolumes{Epoch: st.Epoch}, volumes)
	return st.WithSuspended(volumes), inUse, err
}

// saveVolumes demotes volumes that are to be overwritten, and makes snapshots of them. It returns the id of their group
// and their site.json. If it is interrupted, a repetition goes on, because demoted volumes stay so.
func (m *Manager) saveVolumes(ctx context.Context, request string, volumes []catalog.Volume, why catalog.PinReason) (
	group ids.ID, site []byte, _ error) {
	demotion := catalog.DemoteVolumes{Epoch: m.state().Epoch}
	if err := m.demote(ctx, requests.Step(request, ids.New().String()), demotion, volumes); err != nil {
		return group, nil, err
	}

	st := m.state()
	template := catalog.TakeSnapshot{Group: ids.New(), By: catalog.ByItself,
		Name: pointName(st, string(why), time.Now(), volumes)}
	if err := m.cfg.Node.Snapshot(ctx, idsOf(volumes), template); err != nil {
		return group, nil, api.Errorf(api.ErrConflict, "repeat the command; or use them again: pmsapp standby demote "+
			"--cancel", "the volumes are demoted, but their snapshot has failed: %v", err)
	}

	return template.Group, packSite(st, volumes), nil
}

// leftBehind returns the volumes that a rollback of this site has suspended, and that a recovery point lacks.
func leftBehind(st *catalog.State, point catalog.RecoveryPoint) []catalog.Volume {
	return slices.DeleteFunc(st.VolumesByName(), func(v catalog.Volume) bool {
		return !isStandby(v) || !v.Standby.RolledBack || st.Pairing.Primary != nil ||
			slices.ContainsFunc(point.Volumes, func(w catalog.PointVolume) bool { return w.Volume == v.ID })
	})
}

// notFromPoint returns the volumes of a recovery point that do not have its content, or would not after its promotion.
func notFromPoint(st *catalog.State, point catalog.RecoveryPoint, isPreview bool) (all []api.VolumeBehind) {
	for _, w := range point.Volumes {
		v, exists := st.Volumes[w.Volume]
		_, isPromotable := st.Promotable(w)

		switch {
		case w.Snapshot.IsZero():
			all = append(all, api.VolumeBehind{Volume: w.Name, Why: "the point lacks it" + formerCopyHint(st, w.Name)})
		case isPromotable:
		case isStandby(v) || isPreview && (!exists || v.Hidden != nil):
			all = append(all, api.VolumeBehind{Volume: w.Name, Why: "it or its snapshot was deleted"})
		case exists && isOrdinary(v) && (isPreview || v.RestoredFrom != w.Snapshot):
			all = append(all, api.VolumeBehind{Volume: v.Name, Why: "it is in service already, and keeps its present " +
				"data; pmsapp standby promote --force --rollback --point " + point.Name + " takes it there, too"})
		}
	}

	return all
}

// formerCopyHint says how to get the copy of an earlier volume with this name, if there is one.
func formerCopyHint(st *catalog.State, name string) string {
	for _, point := range slices.Backward(st.Pairing.Points) {
		for _, w := range point.Volumes {
			if _, isPromotable := st.Promotable(w); isPromotable && w.Name == name {
				return "; a former volume of that name is still here: pmsapp clone create " +
					humanize.Arguments("", name, point.Name, "NAME")
			}
		}
	}

	return ""
}
