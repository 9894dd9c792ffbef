package admin

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base/calls"
	"github.com/pmsapp/pmsapp/appliance/health"
	"github.com/pmsapp/pmsapp/appliance/nodes/linger"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/controller"
)

// Linger implements api.LingerBackend. appliance/nodes/linger/DESIGN.md says why the note comes before the questions.
func (b *Backend) Linger(ctx context.Context) (api.Lingering, error) {
	b.leaving.Set(time.Now())
	st := b.Cluster.State()
	nodes := linger.Nodes{Voters: b.Cluster.Voters(), Presence: presences(ctx, b.Cluster)}
	sessions := b.sessionsOf(ctx, st, time.Second).Sessions
	var out api.Lingering
	for _, v := range st.AllVolumes() {
		var members []ids.Node
		for _, p := range v.InSync {
			members = append(members, p.Node)
		}
		if !linger.IsGuestDisk(v.Labels) || !nodes.Stops(members) {
			continue
		}
		out.WouldStop++
		if nodes.Works(members) && len(b.volume(st, v, controller.VolumeStatus{}, nil).SessionsIn(sessions)) > 0 {
			out.InUse++
		}
	}
	return out, nil
}

// presenceHere tells another node whether this one stays.
func (b *Backend) presenceHere(context.Context) (linger.Presence, error) {
	return b.leaving.Presence(time.Now()), nil
}

// presences asks all other nodes whether they stay. This node is leaving.
func presences(ctx context.Context, c calls.Cluster) map[ids.Node]linger.Presence {
	all, failed := calls.Ask[linger.Presence](ctx, c, time.Second, calls.Others(c), "presence", struct{}{})
	// A node that answers only another question has an older release.
	older, _ := calls.Ask[health.Machine](ctx, c, time.Second, slices.Collect(maps.Keys(failed)), "health", struct{}{})
	for id := range older {
		all[id] = linger.Staying
	}
	all[c.Self()] = linger.Leaving
	return all
}
