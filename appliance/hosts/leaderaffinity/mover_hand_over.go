package leaderaffinity

import (
	"context"
	"time"

	"github.com/pmsapp/pmsapp/appliance/health"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/event"
)

// whereToLead decides where the leadership should be now.
func (m *Mover) whereToLead(ctx context.Context, st *catalog.State) Verdict {
	s := Situation{On: st.LeaderAffinity.On, Leader: m.Name, Nodes: storageNames(st), Samples: m.hosts.last(),
		Configured: configuredLocations(st)}
	if len(s.Samples) < Window {
		return Decide(s)
	}
	f, hosts := m.Node.Facts(ctx), m.Node.HostsUsing(st)
	for _, v := range f.Volumes {
		s.Volumes = append(s.Volumes, Volume{Name: v.Name, Hosts: hosts[v.Name], Copies: inSync(f, v)})
	}
	s.Obstacle = holdDownReason(st.LeaderAffinity, time.Now())
	// Obstacles are also reported while automatic moves are switched off, so they are determined as if moves were on.
	asIfOn := s
	asIfOn.On = true
	if next, moves := st.NodeNamed(Decide(asIfOn).To); moves {
		if refusals := health.Readiness(f, next.ID, health.LeadAutomatically).Refusals; len(refusals) > 0 {
			s.Obstacle = refusals[0].Text
		}
	}
	return Decide(s)
}

// inSync returns the nodes that have an in-sync replica of a volume.
func inSync(f health.Facts, v health.Volume) (nodes []string) {
	for _, r := range v.Replicas {
		if r.State == health.InSync {
			nodes = append(nodes, f.NodeName(r.Node))
		}
	}
	return nodes
}

// moveToVerdict hands the leadership over as the verdict says. It records the hold-down time first, so that the
// leadership does not flap, whether or not the hand-over succeeds.
func (m *Mover) moveToVerdict(ctx context.Context, st *catalog.State, v Verdict) {
	last := time.Duration(0)
	if !st.LeaderAffinity.Chosen {
		last = st.LeaderAffinity.PinnedFor
	}
	pause := HoldDown(time.Since(st.LeaderAffinity.PinnedAt), last)
	if err := m.Requests.Propose(ctx, catalog.Command{Body: catalog.PinLeader{For: pause}}); err != nil {
		m.Log.Warn("the leadership was to move, but that could not be recorded", "why", v.Why, "err", err)
		return
	}
	next, _ := st.NodeNamed(v.To)
	if err := m.Node.HandOver(ctx, next.ID); err != nil {
		m.Log.Warn("the leadership was to move, but could not be handed over", "why", v.Why, "err", err)
		return
	}
	m.EventLog.Add(event.Event{Kind: event.LeaderAffinityMove, Node: next.ID, Args: event.Args{Why: v.Why}})
}

// KeepChosen records in the catalog that an admin has named the next leader, so that the leadership does not move
// automatically for ChosenHoldDown. A failure to record this is only logged, and does not stop the hand-over.
func (m *Mover) KeepChosen(ctx context.Context) {
	if !m.Cluster.State().LeaderAffinity.On {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	err := m.Requests.Propose(ctx, catalog.Command{Body: catalog.PinLeader{For: ChosenHoldDown, Chosen: true}})
	if err != nil {
		m.Log.Warn("it could not be recorded that an admin has named the leader, so the leadership may soon move by "+
			"itself", "err", err)
	}
}
