package monitor

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base/task"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/event"
	"github.com/pmsapp/pmsapp/internal/humanize"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// volumeOutcome is the task.Outcome for the work on volumes. It reads only the catalog, because a new leader's memory
// lacks work that still goes on. So it also holds for tasks that are listed.
func volumeOutcome(st *catalog.State, ref task.Ref) (t task.Task) {
	v, exists := st.Volumes[ids.Volume(ref.ID(0))]
	kind, node := ref.First(), ids.Node(ref.ID(1))
	stays := catalog.HasNode(v.Replicas, node) && !v.Leaves(node)

	switch kind {
	case api.TaskResync:
		isAwaited := slices.ContainsFunc(v.Leaving, func(l catalog.LeavingReplica) bool { return l.For == node })
		from := ids.Node(ref.ID(2))
		_, isLeaving := v.LeaveOf(from)
		isWanted := stays && (isLeaving || !catalog.HasNode(v.Replicas, from))
		hasLeft := !isAwaited && !catalog.HasNode(v.Replicas, from)

		t = task.Of(stays && catalog.HasNode(v.InSync, node) && hasLeft, isWanted)
		if isAwaited || !from.IsZero() {
			kind = api.TaskMove
		}
	case api.TaskSnapshotCopy:
		pool := catalog.PlaceOn(v.Replicas, node).Pool
		isMissed := func(x catalog.Snapshot) bool {
			return len(x.CompleteIn) > 0 && !slices.Contains(x.CompleteIn, pool)
		}
		t = task.Of(stays && !slices.ContainsFunc(st.Snapshots[v.ID], isMissed), stays)
	case task.Rebuild:
		wanted, err := strconv.Atoi(ref.Part(1))
		isWanted := err == nil && v.Wanted >= wanted
		isWhole := v.MissingReplicas() == 0 && len(v.InSync) == len(v.Replicas)
		kind, t = api.TaskResync, task.Of(isWanted && isWhole, isWanted)
	case task.ClassMove:
		isWanted := ref.Key == task.OfClassMove(v)
		kind, t = api.TaskMove, task.Of(isWanted && len(st.ReplicasOutsideClass(v)) == 0, isWanted)
	case task.PoolMove:
		kind, t = api.TaskMove, poolMoveOutcome(st, v, ids.Pool(ref.ID(strings.Count(ref.Key, ".")-1)))
	case api.TaskFlatten:
		t = task.Of(v.Source == nil, v.Flatten)
	case api.TaskScrub:
		t = scrubOutcome(v, ref.Key)
	case api.TaskRestore:
		t = rollbackOutcome(st, v, ref.ID(1))
	default:
		return t
	}

	if !exists {
		t = task.Cancels("the volume is gone")
	}

	t.ID, t.Kind, t.Title = ref.Key, task.Kind(kind), kind+" of "+cmp.Or(v.Name, "a deleted volume")
	if v.Hidden == nil {
		t.Volume = v.Name
	}

	return t
}

func poolMoveOutcome(st *catalog.State, v catalog.Volume, to ids.Pool) task.Task {
	if v.HasReplicaIn(to) {
		return task.Succeeded("")
	}

	t := task.Cancels("")
	for _, m := range st.PoolMoves {
		switch {
		case m.To != to || !v.HasReplicaIn(m.From):
		case m.IsWanted(): // It may be the move of a related clone, or of the whole pool.
			return task.Continues()
		case m.Failed != "":
			t = task.Fails(m.Failed)
		}
	}

	return t
}

// scrubOutcome also accepts a scrub that began later, because one that is interrupted may have to begin again.
func scrubOutcome(v catalog.Volume, key string) task.Task {
	_, began, isWhole := task.ParseScrub(key)
	if !isWhole {
		return task.Fails("its id does not tell it from other scrubs; pmsapp volume show shows the last one")
	}

	report, cursor := v.Scrub, v.Cursors.Scrub
	isRead := report != nil && !report.Began.Before(began)
	if isRead && !report.Began.Equal(began) && cursor != nil && cursor.Report.Began.Equal(began) {
		return task.Continues() // The report is an earlier one, from a leader whose clock was ahead.
	}
	if isRead && report.Unreadable > 0 {
		return task.Fails("no replica can read " + humanize.Bytes(report.Unreadable))
	}

	return task.Of(isRead, cursor != nil && !cursor.Report.Began.Before(began))
}

// rollbackOutcome does not take the mere end of a rollback for its success. An admin can choose another snapshot or
// force the volume, and the leader undoes a rollback whose snapshot is lost.
func rollbackOutcome(st *catalog.State, v catalog.Volume, to ids.ID) task.Task {
	switch {
	case v.Rollback != nil && v.Rollback.To == to:
		return task.Continues()
	case v.Rollback == nil && !to.IsZero() && (v.RolledBackTo == to || isLoggedRollback(st, v, to)):
		return task.Succeeded("")
	case v.Rollback == nil && !storesResults(st): // The event follows the last step.
		return task.Task{State: task.Failed, Why: "the event log does not show that it has reached its snapshot"}
	}

	return task.Fails("it has not reached its snapshot; pmsapp event list shows why")
}

// isLoggedRollback is the evidence of a rollback until the upgrade is finished.
func isLoggedRollback(st *catalog.State, v catalog.Volume, to ids.ID) bool {
	x, _ := st.SnapshotByID(v.ID, to)
	for _, e := range slices.Backward(st.Events) {
		kind := event.Kind(e.Kind)
		if e.Volume == v.ID && (kind == event.RollbackDone || kind == event.RollbackStarted) {
			return !storesResults(st) && kind == event.RollbackDone && event.Decode(e.Args).Snapshot == x.Name
		}
	}

	return false
}
