package replace

import (
	"maps"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/placement"
)

// This file asks the planner where the controller is going to put the replicas that leave a scope.

// planner returns the facts of the planner.
func (g decommission) planner(st *catalog.State) placement.Cluster {
	view := st.NodesView()
	if g.poolClass != "" {
		view.Classes = map[ids.Pool]catalog.PoolClass{}
		maps.Copy(view.Classes, st.Classes)
		view.Classes[g.classedPool] = catalog.PoolClass{Class: g.poolClass}
	}

	return placement.Cluster{View: view, Pools: g.space, Report: g.controllerStatus.NodeReport, State: st, Used: g.used}
}

// moveOut returns the goal to replace a volume's replica in the scope.
func (g decommission) moveOut(st *catalog.State, v *catalog.Volume) placement.NewReplicas {
	return placement.NewReplicas{Volume: v, Size: g.used.CopySize(st, *v), Instead: g.node.ID}
}

// needsOtherNode reports whether the controller has yet to find another node for a volume's replica in the scope.
func (g decommission) needsOtherNode(st *catalog.State, v catalog.Volume) bool {
	return g.hasReplicaOf(v) && !isLeavingAlready(v, g.node.ID) && !isUnneededTrash(st, v)
}

// withDrainPlan returns g with the result of planning all moves to other nodes together. Once the drain has begun,
// it plans nothing: the measurements lag behind the copies, which would count twice.
func (g decommission) withDrainPlan(st *catalog.State) decommission {
	if g.isDrained(st) {
		return g
	}

	var goal placement.Copies
	for _, v := range st.Volumes {
		if g.needsOtherNode(st, v) && !g.goesToSuccessor(v) && !g.withinNode {
			goal = append(goal, g.moveOut(st, &v))
		}
	}

	g.unplaced = g.planner(st).Plan(goal).Unplaced

	return g
}

// candidateNodes returns which other nodes could get the replica of a volume. After withDrainPlan, the space that the
// other replicas of the scope need does not count.
func (g decommission) candidateNodes(st *catalog.State, v catalog.Volume) placement.Prediction {
	if takers, isUnplaced := g.unplaced[v.ID]; isUnplaced {
		return takers
	}

	return g.planner(st).Predict(g.moveOut(st, &v))
}

// fitsAlone reports whether another node could get the replica of a volume if no other replica moved.
func (g decommission) fitsAlone(st *catalog.State, v catalog.Volume) bool {
	return len(g.planner(st).Predict(g.moveOut(st, &v)).Eligible) > 0
}
