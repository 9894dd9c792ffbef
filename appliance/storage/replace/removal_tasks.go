package replace

import (
	"slices"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base/subject"
	"github.com/pmsapp/pmsapp/appliance/base/task"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/controller"
)

// drainsAndRemovals returns the recorded removals. For each drain that is not part of a removal, it adds a placeholder
// Removal that only names the drained node or pool.
func drainsAndRemovals(st *catalog.State) []catalog.Removal {
	all := slices.Clone(st.Removals)
	for _, s := range drainedScopes(st) {
		if _, has := st.RemovalOf(s.node.ID, s.pool); !has {
			all = append(all, catalog.Removal{Node: s.node.ID, Pool: s.pool, Path: pathOf(s)})
		}
	}
	return all
}

// orderedRemovals returns the recorded removals. For each spare disk that is still waiting, it adds a placeholder
// Removal that only names the pool to be replaced.
func orderedRemovals(st *catalog.State) []catalog.Removal {
	all := slices.Clone(st.Removals)
	for _, x := range st.WaitingSpares() {
		all = append(all, catalog.Removal{Node: x.Node, Pool: x.Pool})
	}
	return all
}

func (m *Manager) registerTasks(r *subject.Registry) {
	r.AddTasks(m.Tasks)
	r.AddOutcome(emptying, m.outcome)
}

// The key of a task consists of the word emptying, the node and the pool. That of a recorded removal also has its goal.
const (
	emptying     = "empty"
	goalRemoved  = "remove"
	goalReplaced = "keep"
)

func drainKey(node ids.Node, pool ids.Pool) string { return task.Key(emptying, node, pool) }

func removalKey(r catalog.Removal) string {
	if r.Keep {
		return task.Key(emptying, r.Node, r.Pool, goalReplaced)
	}

	return task.Key(emptying, r.Node, r.Pool, goalRemoved)
}

// outcome is the task.Outcome of drains and removals. A removal that reaches its end stores its result with its last
// step. Without that result, success needs more evidence than the step does: no volume may lack a copy.
func (m *Manager) outcome(st *catalog.State, ref task.Ref) (t task.Task) {
	id, goal := ids.Node(ref.ID(0)), ref.Part(2)
	n, hasNode := st.Nodes[id]
	if !hasNode && !slices.Contains(st.Removed, id) {
		return t
	}

	s := scope{n, ids.Pool(ref.ID(1))}
	_, hasPool := n.PoolWithID(s.pool)
	isGone := !hasNode || (!s.pool.IsZero() && !hasPool)
	_, isOrdered := st.RemovalOf(id, s.pool)
	lacksCopy := func(v catalog.Volume) bool {
		isFilled := func(p catalog.Place) bool { return isNew(v, p) }
		return v.MissingReplicas() > 0 || slices.ContainsFunc(v.Replicas, isFilled)
	}

	switch {
	case isOrdered || m.isLocked(id):
		t = task.Continues()
	case !isGone && (goal == goalRemoved || !s.isDrained(st)):
		t = task.Cancels("")
	case (goal != "" || isGone) && len(volumesWhere(st, lacksCopy)) > 0:
		t = task.Cancels("it has ended before all volumes had their copies")
	case !isGone && len(inTrash(st, s)) > 0:
		t = task.Task{State: task.Waiting, Why: "volumes in the trash still have replicas there"}
	case goal == "" && !isGone && m.keepsLastCopy(st, s):
		t = task.Task{State: task.Waiting, Blocked: m.c.Controller.Status().Epoch != 0,
			Why: "a former replica there may have the last copy of some data; pmsapp status shows what to do"}
	default:
		t = task.Of(isGone || len(volumesWhere(st, s.hasReplicaOf)) == 0, true)
	}

	t.Kind = api.TaskDrain
	if goal == goalRemoved {
		t.Kind = api.TaskReplace
	}

	return t
}

// keepsLastCopy reports whether a scope is empty but for a retired replica that may have a last copy. A controller
// that has not taken over cannot tell.
func (m *Manager) keepsLastCopy(st *catalog.State, s scope) bool {
	known := m.c.Controller.Status()
	hasRetired := func(v catalog.Volume) bool { return slices.ContainsFunc(v.Retired, s.contains) }
	isKept := func(v controller.VolumeStatus) bool { return slices.ContainsFunc(v.Kept, s.contains) }

	return len(volumesWhere(st, s.hasReplicaOf)) == 0 && len(volumesWhere(st, hasRetired)) > 0 &&
		(known.Epoch == 0 || slices.ContainsFunc(known.Volumes, isKept))
}

// Tasks returns a task for each recorded removal, and for each drain that has replicas left to move. It is a
// task.Source. Progress is measured against the largest number of remaining bytes that this leader has seen.
func (m *Manager) Tasks(st *catalog.State) (all []task.Task) {
	for _, r := range drainsAndRemovals(st) {
		s := scope{st.Nodes[r.Node], r.Pool}
		_, isOrdered := st.RemovalOf(r.Node, r.Pool)
		left := volumesWhere(st, s.hasReplicaOf)
		if !isOrdered && len(left) == 0 {
			continue
		}

		last := m.refreshStatus(st, r)
		cancel := api.Drain{Cancel: true}
		if !r.Pool.IsZero() {
			cancel.Pool = r.Pool.String()
		}

		t := task.Task{ID: removalKey(r), Kind: api.TaskDrain, State: task.Running,
			Title: taskTitle(st, r, isOrdered), Node: s.node.Name, Pool: r.Path, Why: strings.Join(last.why, "; "),
			Done: last.most - last.left, Total: last.most, Seconds: -1,
			Stop: api.CallOf(api.DrainEndpoint, cancel, s.node.Name)}
		if isOrdered {
			t.Emptying = last.out
			t.Blocked = last.out != nil && (last.out.HasNoSpace() || (len(left) == 0 && needsOldPath(r)))
		} else {
			t.ID = drainKey(r.Node, r.Pool)
			t.Why, t.Blocked = m.drainObstacle(left)
		}
		if isOrdered && !r.Keep {
			t.Kind = api.TaskReplace
		}

		if last.isRefused {
			t.State = task.Failed
		} else if t.Why != "" {
			t.State = task.Waiting
		}
		all = append(all, t)
	}
	return all
}

// needsOldPath reports whether the new disk cannot become a pool, because the leader may not close the old one.
func needsOldPath(r catalog.Removal) bool { return r.Keep && r.NewPath != "" && r.NewPool.IsZero() }

// drainObstacle returns why the first of some replicas cannot move, if none of them can.
func (m *Manager) drainObstacle(left []catalog.Volume) (why string, isBlocked bool) {
	unplaceable := m.c.Unplaceable()
	if slices.ContainsFunc(left, func(v catalog.Volume) bool { return unplaceable[v.ID] == "" }) {
		return "", false
	}

	return unplaceable[left[0].ID], true
}

// refreshStatus returns the status of a drain or a removal. If there is no replacing pool or node, it first estimates
// the remaining bytes from the sizes of the volumes that are still there.
func (m *Manager) refreshStatus(st *catalog.State, r catalog.Removal) lastStep {
	_, isOrdered := st.RemovalOf(r.Node, r.Pool)
	return m.status.change(placeOf(r), func(last *lastStep) {
		if !isOrdered {
			last.why, last.isRefused = nil, false
		}
		if !r.Replace && r.By.IsZero() { // its steps do not know where the replicas go
			last.left = sizeOf(volumesWhere(st, scope{st.Nodes[r.Node], r.Pool}.hasReplicaOf))
			last.most = max(last.most, last.left)
		}
	})
}

func sizeOf(all []catalog.Volume) (sum int64) {
	for _, v := range all {
		sum += v.Size
	}
	return sum
}

func taskTitle(st *catalog.State, r catalog.Removal, isOrdered bool) string {
	node := st.Nodes[r.Node].Name
	pool := "pool " + r.Path + " of " + node
	switch {
	case !isOrdered && r.Pool.IsZero():
		return "drain of " + node
	case !isOrdered:
		return "evacuation of " + pool
	case r.Keep && r.Pool.IsZero():
		return "move of the replicas of " + node + " to " + st.Nodes[r.By].Name
	case r.Keep:
		return "move of the replicas of " + pool
	case r.Pool.IsZero():
		return "replacement of " + node + " by " + st.Nodes[r.By].Name
	case !r.Replace:
		return "removal of " + pool
	case r.NewPath == "":
		return "replacement of " + pool
	}
	return "replacement of " + pool + " by " + r.NewPath
}

// HeldUp returns for each removal and each spare disk the obstacles that its latest step has met. The result fills
// health.Facts.RemovalObstacles.
func (m *Manager) HeldUp(st *catalog.State) map[catalog.Place][]string {
	all := map[catalog.Place][]string{}
	for _, r := range orderedRemovals(st) {
		all[placeOf(r)] = m.status.lastStepOf(r).why
	}
	return all
}

// Progress returns how far each drain and removal is, in percent, as its task shows it. One whose progress is not known
// has no entry. The result fills health.Facts.DrainProgress.
func (m *Manager) Progress(st *catalog.State) map[catalog.Place]int {
	all := map[catalog.Place]int{}
	for _, r := range drainsAndRemovals(st) {
		if last := m.refreshStatus(st, r); last.most > 0 {
			all[placeOf(r)] = int(100 * float64(last.most-last.left) / float64(last.most))
		}
	}
	return all
}
