package admin

import (
	"context"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/health"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/replication/controller"
)

// Tasks implements api.Backend. It derives the tasks from what the catalog and the controller know of long work. There
// is no separate record of them.
func (b *Backend) Tasks(context.Context) ([]api.Task, error) {
	st := b.Cluster.State()
	states := statesOf(b.Controller.Status())
	mirrors, returns, out := b.Node.Mirrors(), b.Controller.Returns(), []api.Task{}
	for _, v := range st.VolumesByName() {
		now := b.gatherVolume(st, v, states[v.ID], mirrors[v.ID])
		out = append(out, replicaTasks(st, v, now.Replicas, b.showVolume(st, v, states[v.ID], now))...)
		if v.GoingBack != nil {
			out = append(out, returnTask(st, v, returns[v.ID]))
		}
		if t, ok := b.restores.task(v.ID); ok {
			out = append(out, t)
		}
	}
	return out, nil
}

// replicaTasks returns the tasks that copy or scrub the replicas of a volume. shown describes the volume as the API
// has it.
func replicaTasks(st *catalog.State, v catalog.Volume, replicas []health.Replica, shown api.Volume) (out []api.Task) {
	if v.Foreign { // it waits for an admin, and nothing is under way
		return nil
	}
	for _, r := range replicas {
		if catalog.HasNode(v.InSync, r.Node) || v.Leaves(r.Node) {
			continue
		}
		t := api.Task{ID: "resync." + shown.ID + "." + r.Node.String(), Kind: api.TaskResync, Volume: v.Name,
			Node: nodeName(st, r.Node),
			Done: r.Done, Total: r.Total, Seconds: r.Seconds, State: "running"}
		for _, l := range v.Leaving {
			if l.For == r.Node {
				t.Kind, t.From = api.TaskMove, nodeName(st, l.Node)
			}
		}
		switch r.State {
		case health.Resyncing, health.Starting:
		case health.ResyncFailed:
			t.State, t.Why = "failed", r.Error
		case health.Unreachable:
			t.State, t.Why = "waiting", "its node, or its disk, does not answer"
		default:
			t.State, t.Why = "waiting", "others come first"
		}
		out = append(out, paused(st, t))
	}
	out = append(out, poolMoveTasks(st, shown)...)
	if s := shown.Scrub; s != nil && s.Running {
		out = append(out, paused(st, api.Task{ID: "scrub." + shown.ID, Kind: api.TaskScrub, Volume: v.Name,
			State: "running",
			Done:  s.Done, Total: s.Total, Seconds: -1, Request: s.Request}))
	}
	if f := shown.Flatten; f != nil {
		t := api.Task{ID: "flatten." + shown.ID, Kind: api.TaskFlatten, Volume: v.Name, State: "running", Done: f.Done,
			Total: f.Total, Seconds: -1}
		if f.Error != "" {
			t.State, t.Why = "failed", f.Error
		}
		out = append(out, paused(st, t))
	}
	return out
}

// paused returns a task that waits, if an admin has paused resyncs and scrubs.
func paused(st *catalog.State, t api.Task) api.Task {
	if st.Resync.Paused && t.State != "failed" {
		t.State, t.Why, t.Seconds = "waiting", "resyncs and scrubs are paused: pmsapp resync resume", -1
	}
	return t
}

// returnTask returns the task that brings a volume back to a snapshot.
func returnTask(st *catalog.State, v catalog.Volume, r controller.Return) api.Task {
	t := api.Task{ID: "restore." + v.ID.String(), Kind: api.TaskRestore, Volume: v.Name, State: "running", Done: r.Done,
		Total: r.Total, Seconds: r.Seconds, Why: "to snapshot " + v.GoingBack.To.String()}
	if x, err := st.SnapshotOf(v.ID, v.GoingBack.To.String()); err == nil {
		t.Why = "to snapshot " + x.Name
	}
	switch {
	case r.Waits != "":
		t.State, t.Why = "waiting", t.Why+": "+r.Waits
	case r.Total == 0: // it has not begun here
		t.State, t.Seconds = "waiting", -1
	}
	return t
}
