package monitor

import (
	"fmt"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base/task"
	"github.com/pmsapp/pmsapp/appliance/health"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/humanize"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/controller"
	"github.com/pmsapp/pmsapp/replication/mirror"
)

// Volume is what the leader knows of the work on one volume.
type Volume struct {
	catalog.Volume
	Shown            api.Volume
	Now              []health.Replica
	Missed           []controller.MissedStatus
	RollbackProgress controller.RollbackStatus // how far its rollback to a snapshot is
	Files            []task.Task               // the restore of files that is under way in a share
	Mirror           mirror.Status
	Data             int64 // how many of its bytes are no holes, at most
}

// allTasks returns all tasks of a volume. If the volume is deleted and only kept for its clones, its tasks carry no
// volume name, because another volume may have that name now.
func (v Volume) allTasks(st *catalog.State) []task.Task {
	if v.Hidden != nil {
		v.Name = "the deleted volume " + v.Name
	}
	out := append(v.basicTasks(st), v.snapshotCopies(st)...)
	if v.Flatten && v.Shown.Flatten == nil && !v.Foreign {
		t := v.flattenTask()
		t.State, t.Why = task.Waiting, "other work on the volume comes first"
		out = append(out, paused(st, t))
	}
	if v.Hidden != nil {
		for i := range out {
			out[i].Volume, out[i].Stop = "", nil
		}
	}
	return out
}

// basicTasks returns the resyncs, moves, scrubs, flattens and rollbacks of a volume.
func (v Volume) basicTasks(st *catalog.State) (out []task.Task) {
	if !v.Foreign { // A foreign volume waits for an admin, and nothing is copied.
		for _, t := range append(append(v.resyncs(st), v.poolMoves(st)...), v.scrubAndFlattenTasks()...) {
			out = append(out, paused(st, t))
		}
	}
	if v.Rollback != nil {
		out = append(out, v.rollbackTask(st))
	}
	return append(out, v.Files...)
}

// task returns a running task of the volume, with unknown progress.
func (v Volume) task(kind task.Kind, id string) task.Task {
	return task.Task{ID: id, Kind: kind, Title: string(kind) + " of " + v.Name, Volume: v.Name, State: task.Running,
		Seconds: -1}
}

// resyncs returns a task for each replica that is to become in sync: a new one, or one that was offline.
func (v Volume) resyncs(st *catalog.State) (out []task.Task) {
	for _, r := range v.Now {
		if catalog.HasNode(v.InSync, r.Node) || v.Leaves(r.Node) {
			continue
		}
		t := v.task(api.TaskResync, task.OfNodeCopy(v.Volume, r.Node))
		t.Node, t.Progress = st.NodeName(r.Node), task.Progress{Done: r.Done, Total: r.Total, Seconds: r.Seconds}
		for _, l := range v.Leaving {
			if l.For == r.Node {
				t.Kind, t.From = api.TaskMove, st.NodeName(l.Node)
				t.Title = "move of " + v.Name + " from " + t.From
				if l.Why == catalog.WhyAsked && !isReplaced(st, l.Node) { // The old replica then stays.
					t.Stop = api.CallOf(api.RemoveReplicaEndpoint, nil, v.Name, t.Node)
				}
			}
		}
		t.Title += " to " + t.Node
		switch r.State {
		case health.Resyncing, health.Starting:
		case health.ResyncFailed:
			t.State, t.Why = task.Failed, r.Error
		case health.Unreachable:
			t.State, t.Why = task.Waiting, "its node, or its disk, does not answer"
		default:
			t.State, t.Why = task.Waiting, "others come first"
		}
		out = append(out, t)
	}
	return out
}

func isReplaced(st *catalog.State, n ids.Node) bool {
	_, is := st.RemovalOf(n, ids.Pool{})

	return is
}

// poolAt returns the id of the pool with a path on a node.
func poolAt(st *catalog.State, node, path string) (id ids.Pool) {
	for _, n := range st.Nodes {
		for _, p := range n.Pools {
			if n.Name == node && p.Path == path && (id.IsZero() || !p.Draining) {
				id = p.ID
			}
		}
	}

	return id
}

// poolMoves returns a task for each replica that moves to another pool of its node, for whatever reason.
func (v Volume) poolMoves(st *catalog.State) (out []task.Task) {
	for _, r := range v.Shown.Replicas {
		if m := r.Move; m != nil {
			t := v.task(api.TaskMove, task.OfPoolMove(v.ID, r.Node, poolAt(st, r.Node, m.To)))
			if m.Reason == catalog.WhyAsked {
				t.Stop = api.CallOf(api.AddReplicaEndpoint, api.NewReplica{Instead: r.Node, Pool: r.Pool}, v.Name)
			}
			t.Title += " to pool " + m.To + " of " + r.Node
			t.Node, t.Pool, t.State, t.Why, t.Done, t.Total = r.Node, m.To, task.State(m.State), m.Why, m.Done, m.Total
			out = append(out, t)
		}
	}
	return out
}

// scrubAndFlattenTasks returns the tasks that go through the whole volume on all replicas: its scrub and its flatten.
func (v Volume) scrubAndFlattenTasks() (out []task.Task) {
	if s := v.Shown.Scrub; s != nil && (s.Running || s.Interrupted) {
		t := v.task(api.TaskScrub, task.OfScrub(v.ID, s.Began))
		t.Stop = api.CallOf(api.ScrubEndpoint, api.NewScrub{Stop: true}, v.Name)
		t.Done, t.Total, t.Request = s.Done, s.Total, s.Request
		if now := v.Mirror.Scrub; now != nil {
			t.Progress = task.OfScan(now.Report.Bytes/int64(max(len(v.InSync), 1)), now.Total-now.Done).Within(v.Data)
		}
		if s.Interrupted {
			t.State, t.Why = task.Waiting, "it was interrupted, and resumes in its turn"
		}
		out = append(out, t)
	}
	if f := v.Shown.Flatten; f != nil {
		t := v.flattenTask()
		if now := v.Mirror.Flatten; now != nil {
			t.Progress = task.OfScan(now.Copied, now.Total-now.Done).Within(v.Data)
		}
		if f.Error != "" {
			t.State, t.Why = task.Failed, f.Error
		}
		out = append(out, t)
	}
	return out
}

func (v Volume) flattenTask() task.Task {
	t := v.task(api.TaskFlatten, task.Key(api.TaskFlatten, v.ID))
	t.Stop = api.CallOf(api.FlattenVolumeEndpoint, api.Flatten{Stop: true}, v.Name)

	return t
}

// snapshotCopies returns a task for each in-sync replica that lacks snapshots.
func (v Volume) snapshotCopies(st *catalog.State) (out []task.Task) {
	for _, m := range v.Missed {
		t := v.task(api.TaskSnapshotCopy, "snapshot-copy."+v.ID.String()+"."+m.Node.String())
		t.Node = st.NodeName(m.Node)
		t.Title, t.Why = "copy of snapshots of "+v.Name+" to "+t.Node, fmt.Sprintf("it lacks %d of them", m.Snapshots)
		switch {
		case m.Left >= 0:
			t.Why += ", and " + humanize.Bytes(m.Left) + " are left of the present one"
		case m.WaitsForSpace:
			t.State, t.Why = task.Waiting, "a pool has no space"
		case m.Err != "":
			t.State, t.Why = task.Failed, m.Err
		default:
			t.State = task.Waiting
		}
		out = append(out, paused(st, t))
	}
	return out
}

// rollbackTask returns the task that rolls a volume back to a snapshot.
func (v Volume) rollbackTask(st *catalog.State) task.Task {
	t, r := v.task(api.TaskRestore, task.Key(api.TaskRestore, v.ID, v.Rollback.To)), v.RollbackProgress
	t.Why = "to snapshot " + v.Rollback.To.String()
	t.Progress = task.Progress{Done: r.Done, Total: r.Total, Seconds: r.Seconds}
	if x, err := st.SnapshotOf(v.ID, v.Rollback.To.String()); err == nil {
		t.Why = "to snapshot " + x.Name
	}
	t.Title = "rollback of " + v.Name + " " + t.Why
	switch {
	case r.Waits != "":
		t.State, t.Why = task.Waiting, t.Why+": "+r.Waits
	case r.Total == 0: // it has not begun here
		t.State, t.Seconds = task.Waiting, -1
	}
	return t
}

// paused marks a task as waiting if an admin has paused resyncs and scrubs.
func paused(st *catalog.State, t task.Task) task.Task {
	if st.Resync.Paused && t.State != task.Failed {
		t.State, t.Why, t.Seconds = task.Waiting, "resyncs and scrubs are paused: pmsapp resync resume", -1
	}
	return t
}
