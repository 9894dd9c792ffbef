package luns

import (
	"context"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/appliance/base/calls"
	"github.com/pmsapp/pmsapp/appliance/health"
	"github.com/pmsapp/pmsapp/appliance/hosts/singlepath"
	"github.com/pmsapp/pmsapp/cluster"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// This file is about hosts that are connected, but have no session with the node that serves their volume.

// Survey asks each live storage node which hosts have sessions with it. It takes at most a second.
func (b *Backend) Survey(ctx context.Context) singlepath.Paths {
	st, opinions := b.Cluster.State(), b.Cluster.Liveness()
	alive := slices.DeleteFunc(calls.Others(b.Cluster), func(n ids.Node) bool {
		return st.Nodes[n].Witness || opinions[n] != cluster.Alive
	})
	reported, _ := calls.CallAll(ctx, b.Cluster, time.Second, alive, SessionsMethod, struct{}{})
	reported[b.Cluster.Self()] = b.OwnSessions()
	return singlepath.PathsOf(b.Cluster.State(), reported)
}

// HostsWithoutPath returns the volumes that some connected hosts cannot use, because these hosts have no session with
// the serving node, or else none that the volume's reservation admits. The result is sorted by the volume's name.
func HostsWithoutPath(st *catalog.State, p singlepath.Paths) (all []health.HostsWithoutPath) {
	for v := range st.VisibleVolumes() {
		server := st.ServerOf(v)
		lost := health.HostsWithoutPath{Volume: v.Name, Server: st.Nodes[server], Leads: server == st.Leader,
			Hosts: p.HostsWithoutSession(v.ID, server)}

		if len(lost.Hosts) == 0 {
			lost.Hosts, lost.IsRefused = p.HostsAdmittedElsewhere(v.ID), true
		}

		if len(lost.Hosts) > 0 {
			all = append(all, lost)
		}
	}
	return all
}
