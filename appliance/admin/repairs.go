package admin

import (
	"context"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base"
	"github.com/pmsapp/pmsapp/appliance/base/subject"
	"github.com/pmsapp/pmsapp/appliance/health"
	"github.com/pmsapp/pmsapp/appliance/health/repair"
	"github.com/pmsapp/pmsapp/appliance/nodes/forcequorum"
)

func (b *Backend) registerRepairs(r *subject.Registry) {
	survivors := new(forcequorum.Survivors)

	r.AddCalls(api.Bind(api.GetRepairEndpoint,
		func(ctx context.Context, in api.Input[api.RepairQuery, api.None]) (api.Repair, error) {
			// The order is read first, so that the facts are no older than its end.
			f := repair.Facts{FormsCluster: forcequorum.IsOrdered(b.Config.State),
				Facts: b.Facts(ctx)}
			f.Warnings = b.warnings(f.Facts)

			// An admin may stop a survivor as soon as the guide names it. A full disk must not block the guide.
			_ = survivors.Add(b.Config.State, otherSurvivors(f.Facts))
			f.Survivors = survivors.Names(b.Config.State)

			return repair.Plan(f, in.Name, in.Query)
		}))

	r.AddLoops(base.Loop{Name: "survivors", Every: time.Second, StopTimeout: time.Second,
		Step: func(ctx context.Context) error { return b.trackSurvivors(ctx, survivors) }})
}

// trackSurvivors keeps the record current while no guide is open, as when an admin uses the command line.
func (b *Backend) trackSurvivors(ctx context.Context, survivors *forcequorum.Survivors) error {
	if b.lacksMajority() {
		return survivors.Add(b.Config.State, otherSurvivors(b.Facts(ctx)))
	}

	// After a start or a rejoin, the catalog may be too old to say who has yet to rejoin.
	st := b.Cluster.State()
	_, hasSelf := st.Nodes[b.Cluster.Self()]
	if !hasSelf || b.Cluster.ServingLeader().IsZero() {
		return nil
	}

	return survivors.Prune(b.Config.State, st)
}

// otherSurvivors returns the other nodes that answer although the quorum is lost. Gossip is no evidence, because it
// takes a while to notice that a node is dead.
func otherSurvivors(f health.Facts) (names []string) {
	if f.Recovery().Procedure == "" {
		return nil
	}

	for _, n := range f.Nodes {
		if n.ID != f.Self && n.Machine != nil {
			names = append(names, n.Name)
		}
	}

	return names
}
