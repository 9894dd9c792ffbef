package replace

import (
	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/change/requests"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/whatif"
)

// This file describes the calls of this package to requests.Proposer.Judge. The field Yes of a call accepts that
// protection is reduced, so its plan has only the steps.

// moveAway returns the move that takes all replicas out of a scope.
func (s scope) moveAway() whatif.Move {
	return whatif.Move{From: catalog.Place{Node: s.node.ID, Pool: s.pool}}
}

func planOfDrain(st *catalog.State, s scope, w api.Drain) requests.Plan {
	switch {
	case w.Cancel:
		return requests.Plan{}
	case !s.pool.IsZero():
		return requests.PlanOfMoves(st, s.moveAway())
	}

	return requests.Plan{Steps: []whatif.Step{whatif.HandOver(s.node.Name, "")}, Moves: []whatif.Move{s.moveAway()}}
}

func planOfPoolRemoval(st *catalog.State, s scope, w api.RemovePool) requests.Plan {
	plan := requests.PlanOfMoves(st, s.moveAway())
	if w.Yes {
		plan.Moves = nil
	}

	return plan
}

// planOfPoolReplacement has no move to a path that is no pool yet. That path is judged when it has been inspected.
func planOfPoolReplacement(old scope, w api.ReplacePool) requests.Plan {
	by, err := PoolOf(old.node, w.By)
	if err != nil || old.pool.IsZero() || w.Yes {
		return requests.Plan{}
	}

	move := old.moveAway()
	if !by.IsZero() {
		move.To = catalog.Place{Node: old.node.ID, Pool: by}
	}

	return requests.Plan{Moves: []whatif.Move{move}}
}

// planOfNodeReplacement asks for less protection once: a replacement that the leader has recorded was accepted. If that
// one keeps the old node, the harms of its removal were not.
func planOfNodeReplacement(st *catalog.State, old, by catalog.Node, w api.ReplaceNode) requests.Plan {
	plan := requests.Plan{Steps: []whatif.Step{whatif.HandOver(old.Name, "")}}
	if w.Remove {
		plan.Steps[0] = whatif.Removal(old.Name)
	}

	addsRemoval := w.Remove && !isRemovalOrdered(st, old.ID)
	if addsRemoval && !w.KeepAdminToken {
		plan.DiskLeaves = old.Name
	}

	begun, _ := st.RemovalOf(old.ID, ids.Pool{})
	if w.Yes || (begun.By == by.ID && !addsRemoval) {
		return plan
	}

	plan.Successor = by
	plan.Moves = []whatif.Move{{From: catalog.Place{Node: old.ID}, To: catalog.Place{Node: by.ID}}}
	if w.Remove {
		plan.Removed = old
	}

	return plan
}

// isRemovalOrdered tells whether the leader is going to remove a node. A replacement that keeps the node is recorded,
// too, but has demanded no choice.
func isRemovalOrdered(st *catalog.State, node ids.Node) bool {
	removal, isRecorded := st.RemovalOf(node, ids.Pool{})

	return isRecorded && !removal.Keep
}
