package rebalance

import (
	"maps"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/appliance/health/capacity"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/placement"
)

const (
	// retryAfter is how long a move that has failed is left in the catalog before it is planned again.
	retryAfter = 10 * time.Minute
	// spaceFreeingDelay is how long the free space figures of a node's pools are not trusted after a move: the old pool
	// frees the space in the background.
	spaceFreeingDelay = 15 * time.Second
)

// Planner decides which replicas move between pools. Between calls it remembers when moves have failed, and when each
// node last had a move. Its zero value is ready.
type Planner struct {
	failed map[uint64]time.Time   // since when each move is known to have failed, by PoolMove.Since
	busy   map[ids.Node]time.Time // when each node last had a move
}

// Plan is what the leader is to do now.
type Plan struct {
	Commands []catalog.Body // to be proposed, each by itself
	// CrossNode is a replica that has to go to another node, because its own has no pool of the volume's class; nil:
	// none.
	CrossNode *placement.Move
	// IsFinal says that nothing moves or is to move, and that waiting does not change this.
	IsFinal bool
}

// VolumesToMeasure returns the volumes whose current space usage Decide needs. In most clusters there are none.
func VolumesToMeasure(c capacity.Cluster) []catalog.Volume {
	sources := c.Placement().UpkeepSources()
	if len(sources) == 0 {
		return nil
	}

	var out []catalog.Volume
	view := c.State.View()
	for _, p := range c.Pools {
		if !slices.Contains(sources, p.ID) || hasMove(c.State, p.Node) {
			continue
		}

		for _, v := range slices.Concat(view.Families(p.ID)...) {
			out = append(out, *v)
		}
	}

	return out
}

// Decide returns the moves of replicas that the leader should begin or cancel now. It plans one move per node at a
// time, and none on a node where a move that an admin has requested is pending.
func (p *Planner) Decide(c capacity.Cluster) (plan Plan) {
	plan.Commands = p.cancelObsoleteMoves(c)

	var goal placement.Upkeep
	for _, n := range c.State.NodesByName() {
		if hasMove(c.State, n.ID) {
			p.busy[n.ID] = c.Now
			continue
		}

		goal.Idle = append(goal.Idle, n.ID)
		if c.Now.Sub(p.busy[n.ID]) >= spaceFreeingDelay {
			goal.Settled = append(goal.Settled, n.ID)
		}
	}

	for _, m := range c.Placement().Plan(goal).Moves {
		if m.IsWithinNode() {
			plan.Commands = append(plan.Commands,
				catalog.MoveToPool{Volume: m.Volume, From: m.From.Pool, To: m.To.Pool, Why: m.Reason})
		} else {
			plan.CrossNode = &m
		}
	}

	plan.IsFinal = len(plan.Commands) == 0 && plan.CrossNode == nil && len(goal.Settled) == len(c.State.Nodes)
	for _, v := range c.State.Volumes {
		plan.IsFinal = plan.IsFinal && len(v.Leaving) == 0
	}

	return plan
}

// cancelObsoleteMoves cancels the planner's own moves that have failed some time ago, or whose reason is gone.
func (p *Planner) cancelObsoleteMoves(c capacity.Cluster) (out []catalog.Body) {
	st := c.State
	if p.failed == nil {
		p.failed, p.busy = map[uint64]time.Time{}, map[ids.Node]time.Time{}
	}
	maps.DeleteFunc(p.failed, func(since uint64, _ time.Time) bool {
		return !slices.ContainsFunc(st.PoolMoves, func(m catalog.PoolMove) bool { return m.Since == since })
	})
	for _, m := range st.PoolMoves {
		if m.Cancelled || m.Why != catalog.WhyClass && m.Why != catalog.WhyFull {
			continue
		}
		if _, isKnown := p.failed[m.Since]; m.Failed != "" && !isKnown {
			p.failed[m.Since] = c.Now
		}
		v, isUsed := st.Volumes[m.Volume]
		isVain := !v.AllowsClass(st.ClassOf(m.To)) || m.Why == catalog.WhyClass && (!isUsed || v.Class == "")
		if isVain || m.Failed != "" && c.Now.Sub(p.failed[m.Since]) >= retryAfter {
			out = append(out, catalog.CancelPoolMove{Volume: m.Volume, From: m.From})
		}
	}
	return out
}

// hasMove reports whether a pool move is pending or running on a node.
func hasMove(st *catalog.State, n ids.Node) bool {
	return slices.ContainsFunc(st.PoolMoves, func(m catalog.PoolMove) bool {
		isFrom := func(p catalog.Pool) bool { return p.ID == m.From }
		return m.IsWanted() && slices.ContainsFunc(st.Nodes[n].Pools, isFrom)
	})
}

// MayApply is a cheap pre-check that uses only the catalog. If it is false, no replica has to move, and the leader need
// not ask the nodes for their pools.
func MayApply(st *catalog.State) bool {
	for _, n := range st.Nodes {
		if len(n.Pools) > 1 {
			return true
		}
	}
	for _, v := range st.Volumes {
		if len(st.ReplicasOutsideClass(v)) > 0 {
			return true
		}
	}
	return false
}
