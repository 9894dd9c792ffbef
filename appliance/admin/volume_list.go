package admin

import (
	"context"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

// Volumes returns a page of the list of all volumes, sorted by name. It builds descriptions only for the requested
// page, because with thousands of volumes the descriptions are most of the cost.
func (b *Backend) Volumes(ctx context.Context, p api.Page) ([]api.Volume, error) {
	st := b.Cluster.State()
	name := func(v catalog.Volume) string { return v.Name }
	page := api.PageOf(p, st.VolumesByName(), name, name)
	states, mirrors := statusByVolume(b.Controller.Status()), b.Node.Mirrors()
	out := make([]api.Volume, 0, len(page))
	alerts := b.recentAlerts(ctx)
	for _, v := range page {
		shown := b.gatherAndShowVolume(st, v, states[v.ID], mirrors[v.ID])
		shown.Alerts = alerts[shown.ID]
		out = append(out, shown)
	}
	return out, nil
}

// Volume describes the volume with the given name or id. It leaves out the warnings, for which it might have to wait
// for all nodes, because changes and the audit log call it, too.
func (b *Backend) Volume(_ context.Context, name string) (api.Volume, error) {
	v, err := b.VolumeNamed(name)
	if err != nil {
		return api.Volume{}, err
	}

	return b.showVolumeByID(v.ID)
}

// handleListVolumes lists the volumes, with their sessions if the query asks for these.
func (b *Backend) handleListVolumes(ctx context.Context, query api.VolumesQuery) ([]api.Volume, error) {
	all, err := b.Volumes(ctx, query.Page)
	if err == nil && query.Sessions {
		b.AddSessions(ctx, all)
	}

	return all, err
}

// handleGetVolume describes a volume with its warnings, and with its sessions if the query asks for these.
func (b *Backend) handleGetVolume(ctx context.Context, in api.Input[api.SessionsQuery, api.None]) (api.Volume, error) {
	describe := b.Volume
	if in.Query.Sessions {
		describe = b.volumeWithSessions
	}

	v, err := describe(ctx, in.Name)
	if err != nil {
		return api.Volume{}, err
	}

	v.Alerts = b.recentAlerts(ctx)[v.ID]
	return v, nil
}

// volumeWithSessions is like Volume, but also asks all nodes for the sessions that can access the volume.
func (b *Backend) volumeWithSessions(ctx context.Context, name string) (api.Volume, error) {
	v, err := b.Volume(ctx, name)
	if err != nil {
		return api.Volume{}, err
	}

	one := []api.Volume{v}
	b.AddSessions(ctx, one)

	return one[0], nil
}
