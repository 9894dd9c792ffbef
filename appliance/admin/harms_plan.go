package admin

import (
	"context"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/appliance/admin/luns"
	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/change/harms"
	"github.com/pmsapp/pmsapp/appliance/change/requests"
	"github.com/pmsapp/pmsapp/appliance/nodes"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

// RefusePlan judges the plan of a call. One refusal names all its harms, and the choice about the admin token, so that
// the admin decides once. No node is asked about a harm that is accepted, so nothing can delay such a call.
func (b *Backend) RefusePlan(ctx context.Context, p requests.Plan) error {
	all := p.Harms

	if len(p.Steps) > 0 && !api.Accepts(ctx, api.CutsHost) {
		all = append(all, nodes.HarmsOfSteps(b.FreshFacts(ctx), p)...)
	}

	if !api.Accepts(ctx, api.ReducesProtection) {
		all = append(all, b.harmsToCopies(ctx, p)...)
	}

	if p.LockedUntil.After(time.Now()) && !api.Accepts(ctx, api.UnsafePlace) {
		all = append(all, b.harmsOfLock(ctx, p)...)
	}

	if !api.AcceptsAll(ctx) {
		all = append(all, b.harmsToAccess(ctx, p)...)
	}

	var choice error
	if p.DiskLeaves != "" {
		choice = b.Nodes.CheckAdminTokenStays(ctx, p.DiskLeaves)
	}

	return api.JoinRefusals(choice, api.RefuseHarms(ctx, all...))
}

// harmsOfLock objects if locked snapshots may fill a pool, in which nobody could free their space.
func (b *Backend) harmsOfLock(ctx context.Context, p requests.Plan) []api.Harm {
	st := b.Cluster.State()

	var volumes []catalog.Volume
	var names []string
	for _, id := range p.Locked {
		v := st.Volumes[id]
		volumes, names = append(volumes, v), append(names, v.Name)
	}

	_, text := b.Facts(ctx).Space().LockFills(volumes, p.LockedUntil)

	return requests.HarmIf(text != "", api.UnsafePlace, text, names...)
}

// harmsToAccess judges a plan that ends or gives the access to volumes, or takes their content back.
func (b *Backend) harmsToAccess(ctx context.Context, p requests.Plan) []api.Harm {
	st := b.Cluster.State()

	switch {
	case p.IsShutdown:
		return b.HarmsOf(ctx, st, &catalog.State{Rules: st.Rules})
	case !p.Withdrawn.IsZero():
		return b.HarmsOf(ctx, st, harms.WithoutAccess(st, p.Withdrawn))
	case !p.RolledBack.ID.IsZero():
		return b.harmsToMultipath(ctx, p.RolledBack)
	case !p.Forced.ID.IsZero():
		// Only the hosts that wait for the volume count. They are fenced, because they have cached its newer data.
		all := append(b.harmsToAccess(ctx, requests.Plan{Withdrawn: p.Forced.ID}), b.harmsToMultipath(ctx, p.Forced)...)

		return slices.DeleteFunc(all, func(h api.Harm) bool { return len(h.Hosts) == 0 })
	case p.NewExport != nil:
		return b.harmsOfNewExport(ctx, *p.NewExport)
	}

	return nil
}

// harmsOfNewExport judges an export before the steps that precede it. If it is not possible now, it is left to its own
// command, which is refused or judged when it is proposed.
func (b *Backend) harmsOfNewExport(ctx context.Context, lun api.NewLUN) []api.Harm {
	st := b.Cluster.State()
	v, _ := st.VolumeNamed(lun.Volume)

	e, err := luns.ChangedExport(st, v.ID, lun)
	if err != nil {
		return nil
	}

	return b.LUNs.HarmsOfNewExport(ctx, lun.Volume, e)
}
