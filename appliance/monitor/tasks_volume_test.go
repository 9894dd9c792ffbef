package monitor

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base/task"
	"github.com/pmsapp/pmsapp/appliance/health"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/controller"
	"github.com/pmsapp/pmsapp/replication/mirror"
)

// TestTasks: there is a task for each replica that is being copied or moved, for a scrub, and for a rollback. It says
// what it waits for. Replicas that are in sync or leaving have none.
func TestTasks(t *testing.T) {
	var n [4]ids.Node
	st := &catalog.State{Nodes: map[ids.Node]catalog.Node{}}
	v := catalog.Volume{ID: ids.NewVolume(), Name: "vm1"}
	for i, name := range []string{"a", "b", "c", "d"} {
		n[i] = ids.Node(ids.New())
		st.Nodes[n[i]] = catalog.Node{ID: n[i], Name: name}
		v.Replicas = append(v.Replicas, catalog.Place{Node: n[i]})
	}
	v.InSync = v.Replicas[:1]
	v.Leaving = []catalog.LeavingReplica{{Node: n[0], For: n[1]}, {Node: n[3]}}
	shown := api.Volume{ID: v.ID.String(), Scrub: &api.Scrub{Running: true, Done: 5, Total: 10, Request: "key"}}
	replicas := []health.Replica{{Place: v.Replicas[0], State: health.InSync},
		{Place: v.Replicas[1], State: health.Resyncing, Done: 1, Total: 2, Seconds: 3},
		{Place: v.Replicas[2], State: health.ResyncFailed, Error: "the pool is full", Seconds: -1},
		{Place: v.Replicas[3]}}
	resync := "resync." + shown.ID + "."
	moving := api.Task{ID: resync + n[1].String() + "." + n[0].String(),
		Kind: "move", Volume: "vm1", Node: "b", From: "a", State: "running", Done: 1, Total: 2, Seconds: 3}
	failed := api.Task{ID: resync + n[2].String(), Kind: "resync", Volume: "vm1", Node: "c", State: "failed",
		Why: "the pool is full", Seconds: -1}
	scrub := api.Task{ID: task.OfScrub(v.ID, shown.Scrub.Began), Kind: "scrub", Volume: "vm1", State: "running",
		Done: 5, Total: 10, Seconds: -1, Request: "key",
		AfterCancel: "What was found so far stays known, and the rest is not checked."}
	work := Volume{Volume: v, Shown: shown, Now: replicas,
		Mirror: mirror.Status{Scrub: &mirror.ScrubStatus{Done: 5, Total: 10, Report: mirror.ScrubReport{Bytes: 5}}}}
	list := TaskList{State: func() *catalog.State { return st },
		Volumes: func(*catalog.State) []Volume { return []Volume{work} }}
	listed := func() []api.Task {
		all, _ := list.list(t.Context(), false)
		return all
	}
	if d := cmp.Diff([]api.Task{moving, failed, scrub}, listed()); d != "" {
		t.Error(d)
	}
	st.Resync.Paused = true
	for _, x := range []*api.Task{&moving, &scrub} {
		x.State, x.Why, x.Seconds = "waiting", "resyncs and scrubs are paused: pmsapp resync resume", -1
	}
	if d := cmp.Diff([]api.Task{moving, failed, scrub}, listed()); d != "" {
		t.Error(d)
	}

	to := ids.New()
	v.Rollback = &catalog.Rollback{To: to}
	work = Volume{Volume: v}
	st.Snapshots = map[ids.Volume][]catalog.Snapshot{v.ID: {{ID: to, Name: "monday"}}}
	back := api.Task{ID: task.Key("restore", v.ID, to), Kind: "restore", Volume: "vm1", State: "waiting",
		Seconds: -1, Why: "to snapshot monday"}
	if d := cmp.Diff([]api.Task{back}, listed()); d != "" {
		t.Error(d)
	}
	back.State, back.Done, back.Total, back.Seconds = "running", 4, 8, 2
	work.RollbackProgress = controller.RollbackStatus{Done: 4, Total: 8, Seconds: 2}
	if d := cmp.Diff([]api.Task{back}, listed()); d != "" {
		t.Error(d)
	}
}

func TestScrubsAndFlattensCountOnlyData(t *testing.T) {
	v := Volume{Volume: catalog.Volume{InSync: make([]catalog.Place, 2)}, Data: 30,
		Shown: api.Volume{Scrub: &api.Scrub{Running: true}, Flatten: &api.Flattening{}},
		Mirror: mirror.Status{
			Scrub:   &mirror.ScrubStatus{Done: 50, Total: 128, Report: mirror.ScrubReport{Bytes: 2 * 10}},
			Flatten: &mirror.FlattenStatus{Done: 50, Total: 128, Copied: 10},
		}}

	for _, got := range v.scrubAndFlattenTasks() {
		if got.Done != 10 || got.Total != 30 {
			t.Errorf("%s: expected 10 of 30 bytes, got %d of %d", got.Kind, got.Done, got.Total)
		}
	}
}
