package admin

import (
	"context"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base/subject"
)

func (b *Backend) registerConnections(r *subject.Registry) {
	r.AddCalls(
		api.Bind(api.GetConnectionsEndpoint,
			func(_ context.Context, in api.Input[api.ConnectionsQuery, api.None]) (api.Connections, error) {
				return b.connections(in.Name, in.Query.Snapshot)
			}),
	)
}

// connections says how hosts connect to a volume or a share, or to the exported snapshot that is named.
func (b *Backend) connections(volume, snapshot string) (api.Connections, error) {
	all := api.Connections{LUNs: []api.LUNConnection{}, Mounts: []api.MountAddress{}}

	v, err := b.Finder.VolumeNamed(volume)
	if err != nil {
		return all, err
	}

	// A demoted volume keeps its exports in the catalog, but no node offers them.
	if v.IsSuspended() {
		return all, nil
	}

	st := b.Cluster.State()
	switch {
	case snapshot != "":
		all.LUNs, err = b.LUNs.SnapshotConnections(st, v, snapshot)
	case v.Share:
		all.Mounts = b.Shares.MountAddresses(st, v)
	default:
		all.LUNs = b.LUNs.VolumeConnections(st, v)
	}

	return all, err
}
