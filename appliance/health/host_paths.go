package health

import (
	"maps"
	"slices"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/whatif"
)

// MountsAtFollowers returns the shares whose clients wait now, because they call a node that does not lead.
func MountsAtFollowers(st *catalog.State, paths []whatif.Path) (all []HostsWithoutPath) {
	byShare := map[string]HostsWithoutPath{}
	for _, p := range paths {
		if clients := byShare[p.Volume].Hosts; p.Kind == whatif.PathMount && p.Nodes[0] != p.Server &&
			!slices.Contains(clients, p.Host) {
			server, _ := st.NodeLike(p.Server)
			byShare[p.Volume] = HostsWithoutPath{Volume: p.Volume, Server: server, Leads: true,
				Hosts: append(clients, p.Host), MountedAt: p.Nodes[0]}
		}
	}

	for _, share := range slices.Sorted(maps.Keys(byShare)) {
		all = append(all, byShare[share])
	}

	return all
}
