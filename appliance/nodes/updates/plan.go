package updates

import (
	"cmp"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/health"
	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// stallLimit is how long a rolling update may go without a step that ends. It is also the expected duration of a
// node's maintenance.
const stallLimit = time.Hour

// actionKind says what the leader does next for a rolling update.
type actionKind uint8

const (
	wait actionKind = iota
	sendOrder
	beginMaintenance
	endMaintenance
)

// action is the leader's next step.
type action struct {
	kind     actionKind
	node     health.Node
	record   health.UpdateRecord // the node's next record, for sendOrder
	progress string              // what the update does or waits for, as a clause
}

// rollingUpdate is the update that is under way, as the leader sees it.
type rollingUpdate struct {
	facts       health.Facts
	maintenance *api.Maintenance // nil: no node is in maintenance
	id          string
	members     []health.Node // the nodes that have answered with a record of this update
}

func recordOf(n health.Node) health.UpdateRecord { return n.Machine.Updates.Record }

// plan returns the leader's next action. Its progress is empty if no update is under way.
func plan(f health.Facts, m *api.Maintenance) action {
	u := rollingUpdate{facts: f, maintenance: m, id: f.RunningUpdate()}
	if u.id == "" {
		return action{}
	}
	u.members = slices.DeleteFunc(f.Appliances(), func(n health.Node) bool { return recordOf(n).Run != u.id })

	if failure := f.UpdateFailure(); failure.Reason != "" {
		return u.stop(failure)
	}

	next := u.advance()
	isEnding := next.kind == sendOrder && next.record.Step == health.UpdateIdle
	if u.hasStalled() && !isEnding {
		return u.stop(health.UpdateFailure{Node: next.node.Name,
			Reason: "no step has ended for an hour: " + next.progress})
	}
	return next
}

// advance returns the next action of an update that has not failed.
func (u rollingUpdate) advance() action {
	for _, n := range u.facts.Appliances() {
		if recordOf(n).Run != u.id {
			return action{sendOrder, n, health.UpdateRecord{Run: u.id, Step: health.UpdateChecking}, "it begins"}
		}
	}

	if slices.ContainsFunc(u.members, func(n health.Node) bool { return recordOf(n).Cancelled }) {
		if n, found := u.first(health.UpdateChecking, health.UpdateWaiting); found {
			return moveTo(n, health.UpdateDone, "it is cancelled")
		}
	}

	for _, n := range u.members {
		if recordOf(n).Step.HasTurn() {
			return u.continueTurn(n)
		}
	}

	// A node that does not answer may have the turn, or a failure.
	for _, n := range u.facts.Nodes {
		if !n.Answers() {
			return waitFor(n, n.Name+" is offline")
		}
	}
	if n, found := u.first(health.UpdateChecking); found {
		return waitFor(n, n.Name+" checks for updates")
	}

	n, found := u.first(health.UpdateWaiting)
	if !found {
		n, _ = u.first(health.UpdateDone)
		return moveTo(n, health.UpdateIdle, "it ends")
	}
	if obstacles := turnObstacles(u.facts, n); len(obstacles) > 0 {
		return waitFor(n, obstacles[0].Text)
	}
	return moveTo(n, health.UpdateEntering, n.Name+" enters maintenance")
}

// continueTurn returns the next action for the node that has the turn.
func (u rollingUpdate) continueTurn(n health.Node) action {
	step := recordOf(n).Step
	if !u.facts.State.InMaintenance(n.ID) {
		return u.withoutMaintenance(n)
	}

	switch m := u.maintenance; {
	case step == health.UpdateInstalling:
		return waitFor(n, n.Name+" installs its updates")
	case step == health.UpdateRestarting:
		return waitFor(n, n.Name+" restarts")
	case step == health.UpdateRecovering && !m.Whole:
		return waitFor(n, n.Name+" has restarted, but "+m.WholeWaits)
	case step == health.UpdateRecovering:
		return action{kind: endMaintenance, node: n, progress: n.Name + " leaves maintenance"}
	case !m.MayStop:
		return waitFor(n, m.StopWaits)
	}

	// An admin may shut a node down while the cluster has other faults. Nobody is here to decide that.
	obstacles := slices.Concat(health.Readiness(u.facts, n.ID, health.Restart).Refusals, unlockObstacles(u.facts, n))
	if len(obstacles) > 0 {
		return waitFor(n, obstacles[0].Text)
	}
	if step == health.UpdateEntering {
		return moveTo(n, health.UpdateInstalling, n.Name+" installs its updates")
	}
	return moveTo(n, health.UpdateRestarting, n.Name+" restarts")
}

// withoutMaintenance returns the next action for a node that has the turn, and is not in maintenance.
func (u rollingUpdate) withoutMaintenance(n health.Node) action {
	switch recordOf(n).Step {
	case health.UpdateEntering:
		if obstacles := turnObstacles(u.facts, n); len(obstacles) > 0 {
			// Whoever repairs that may begin a maintenance of this node, which must not count as the update's.
			return moveTo(n, health.UpdateWaiting, obstacles[0].Text)
		}
		return action{kind: beginMaintenance, node: n, progress: n.Name + " enters maintenance"}
	case health.UpdateRecovering:
		return moveTo(n, health.UpdateDone, n.Name+" leaves maintenance")
	}

	return u.stop(health.UpdateFailure{Node: n.Name, Reason: "somebody has ended its maintenance"})
}

// stop returns the next action of an update that has failed.
func (u rollingUpdate) stop(failure health.UpdateFailure) action {
	const progress = "it stops after a failure"
	for _, n := range u.members {
		if r := recordOf(n); r.Failure.Reason == "" {
			r.Failure = failure
			return action{sendOrder, n, r, progress}
		}
	}

	next := action{progress: progress}
	for _, n := range u.members {
		switch step, inMaintenance := recordOf(n).Step, u.facts.State.InMaintenance(n.ID); {
		case step == health.UpdateIdle:
		case inMaintenance && step == health.UpdateInstalling:
			next = waitFor(n, "it stops when apt has ended on "+n.Name)
		case inMaintenance && (step == health.UpdateEntering || step == health.UpdateInstalled):
			return action{kind: endMaintenance, node: n, progress: progress}
		default:
			return moveTo(n, health.UpdateIdle, progress)
		}
	}

	return next
}

// hasStalled tells whether no node has begun a step within stallLimit.
func (u rollingUpdate) hasStalled() bool {
	return !slices.ContainsFunc(u.members, func(n health.Node) bool {
		return n.Machine.Clock.Sub(recordOf(n).Changed).Abs() < stallLimit
	})
}

// first returns the member at one of the steps whose turn comes first.
func (u rollingUpdate) first(steps ...health.UpdateStep) (n health.Node, found bool) {
	candidates := slices.DeleteFunc(slices.Clone(u.members), func(n health.Node) bool {
		return !slices.Contains(steps, recordOf(n).Step)
	})
	if len(candidates) == 0 {
		return n, false
	}

	return slices.MinFunc(candidates, func(a, b health.Node) int { return cmp.Compare(u.rank(a), u.rank(b)) }), true
}

// rank orders the turns, the lowest first.
func (u rollingUpdate) rank(n health.Node) int {
	switch {
	case n.Machine.Updates.HasInstallFault():
		return 0
	case n.Role == health.Witness:
		return 1
	case n.ID != u.facts.Leader:
		return 2
	}

	return 3
}

// turnObstacles returns what keeps the turn of a node from beginning.
func turnObstacles(f health.Facts, n health.Node) []health.Obstacle {
	refusals := health.Readiness(f, n.ID, health.Maintain).Refusals

	return slices.Concat(clusterObstacles(f), refusals, unlockObstacles(f, n), f.MissingKeys(n))
}

// unlockObstacles returns what would keep a node's own encrypted disks locked after a reboot. health.Readiness only
// cautions about that, since an admin can type the recovery key.
func unlockObstacles(f health.Facts, n health.Node) (all []health.Obstacle) {
	for _, fault := range f.LockFaults(n) {
		if fault.Problem == warning.NeedsSheet || fault.Problem == warning.HeaderFails {
			all = append(all, health.Obstacle{Kind: health.StaysLocked, Node: n.Name, Text: fault.Text(n.Name),
				Todo: "remove the cause, which pmsapp encryption status --check shows"})
		}
	}

	return all
}

// clusterObstacles returns what keeps all nodes from being updated.
func clusterObstacles(f health.Facts) []health.Obstacle {
	if n, is := f.Node(f.State.Maintenance); is {
		return []health.Obstacle{{Kind: health.InMaintenance, Node: n.Name, Text: n.Name + " is in maintenance",
			Todo: "end that first: pmsapp node maintenance " + n.Name + " --end"}}
	}

	return health.Readiness(f, ids.Node{}, health.Restart).Refusals
}

func waitFor(n health.Node, progress string) action { return action{node: n, progress: progress} }

func moveTo(n health.Node, step health.UpdateStep, progress string) action {
	r := recordOf(n)
	r.Step = step
	return action{sendOrder, n, r, progress}
}
