package monitor

import (
	"context"
	"errors"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base/task"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/event"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/controller"
)

func noQuorum(context.Context, catalog.Command) (catalog.Result, error) {
	return catalog.Result{}, catalog.ErrUnknown
}

// leaderWithClone is a leader whose catalog has one clone, which is being flattened.
type leaderWithClone struct {
	TaskList
	st    *catalog.State
	clone catalog.Volume
}

func newLeaderWithClone(upgraded int) *leaderWithClone {
	l := &leaderWithClone{st: catalog.Empty()}
	l.st.Upgraded = upgraded
	l.clone = catalog.Volume{ID: ids.NewVolume(), Name: "pve-web", Flatten: true, Source: &catalog.CloneSource{}}

	l.TaskList = TaskList{
		State: func() *catalog.State {
			l.st.Volumes = map[ids.Volume]catalog.Volume{l.clone.ID: l.clone}
			return l.st
		},
		Volumes:  func(*catalog.State) []Volume { return []Volume{{Volume: l.clone}} },
		Subjects: func(*catalog.State) []task.Task { return nil },
		Outcome:  func(*catalog.State, task.Ref) task.Task { return task.Task{} },
		Settling: new(sync.Mutex),
		Leads:    func() bool { return true },
		Propose: func(_ context.Context, c catalog.Command) (_ catalog.Result, err error) {
			l.st, err = l.st.After(c.Time, c.Body)
			return catalog.Result{}, err
		},
	}

	return l
}

func (l *leaderWithClone) listedID(t *testing.T) string {
	t.Helper()
	all, err := l.list(t.Context(), true)
	if err != nil || len(all) != 1 {
		t.Fatalf("expected one task, got %+v and %v", all, err)
	}

	return all[0].ID
}

func (l *leaderWithClone) expect(t *testing.T, id string, want task.State) {
	t.Helper()
	got, err := l.find(t.Context(), id)
	if got.State != want || (want == "") != errors.Is(err, api.ErrNotFound) {
		t.Errorf("expected %s to be %q, got %+v and %v", id, want, got, err)
	}
}

func TestLaterSuccessDoesNotChangeAResult(t *testing.T) {
	l := newLeaderWithClone(catalog.Version)
	first := l.listedID(t)
	l.expect(t, first, task.Waiting)

	l.clone.Flatten = false
	l.expect(t, first, api.TaskCancelled)

	l.clone.Flatten = true
	second := l.listedID(t)
	l.clone.Flatten, l.clone.Source = false, nil
	l.expect(t, second, api.TaskDone)
	l.expect(t, first, api.TaskCancelled)

	l.st.Tasks.Records = nil
	l.expect(t, second, "")
	l.expect(t, task.Key(api.TaskFlatten, l.clone.ID), "")
}

func TestEvidenceDecidesUntilTheUpgradeIsFinished(t *testing.T) {
	l := newLeaderWithClone(catalog.TaskResultsSince - 1)
	l.Propose = nil // Nothing may be stored.

	id := l.listedID(t)
	l.expect(t, id, task.Waiting)
	l.clone.Flatten = false
	l.expect(t, id, api.TaskCancelled)
	l.clone.Source = nil
	l.expect(t, id, api.TaskDone)
	l.expect(t, "flatten-1", "")
}

func TestRollbackIsDoneOnlyAtItsOwnSnapshot(t *testing.T) {
	l := newLeaderWithClone(catalog.Version)
	monday, before := ids.New(), ids.New()
	l.st.Snapshots = map[ids.Volume][]catalog.Snapshot{l.clone.ID: {{ID: monday, Name: "monday"}}}
	id := task.Key(api.TaskRestore, l.clone.ID, monday)
	isDone := func() bool { return volumeOutcome(l.State(), task.Ref{Key: id}).State == api.TaskDone }

	l.clone.Rollback = &catalog.Rollback{To: monday, Before: before}
	err := l.cancel(t.Context(), "key", id)
	if err == nil || !strings.Contains(err.Error(), "cannot be cancelled: a part") {
		t.Errorf("expected a refusal with its reason, got %v", err)
	}

	l.clone.Rollback = nil
	for reached, want := range map[ids.ID]bool{monday: true, before: false, {}: false} {
		l.clone.RolledBackTo = reached
		if isDone() != want {
			t.Errorf("expected done to be %t after a rollback to %v", want, reached)
		}
	}

	l.st.Upgraded, l.clone.RolledBackTo = catalog.TaskResultsSince-1, ids.ID{}
	for reached, want := range map[string]bool{"monday": true, "before-going-back": false} {
		l.st.Events = []catalog.Event{catalog.EntryOf(event.Event{Kind: event.RollbackDone, Volume: l.clone.ID,
			Args: event.Args{Snapshot: reached}})}
		if isDone() != want {
			t.Errorf("expected done to be %t after the event of a rollback to %s", want, reached)
		}
	}
}

func TestEarlierScrubIsNoEvidence(t *testing.T) {
	began := time.Unix(1000, 5)

	for want, report := range map[task.State]catalog.ScrubReport{
		api.TaskCancelled: {Began: began.Add(-time.Hour)},
		api.TaskDone:      {Began: began},
		api.TaskFailed:    {Began: began, Unreadable: 4096},
	} {
		if got := scrubOutcome(catalog.Volume{Scrub: &report}, task.OfScrub(ids.Volume{1}, began)); got.State != want {
			t.Errorf("expected %s after the report %+v, got %+v", want, report, got)
		}
	}
}

func TestPluginSeesOnlyTasksOfItsVolumes(t *testing.T) {
	plugin := api.Caller{Role: "plugin", Prefix: "pve-"}

	for shown, want := range map[[2]string]bool{
		{api.TaskFlatten, "pve-web"}: true,
		{api.TaskFlatten, "k8s-web"}: false,
		{api.TaskResync, ""}:         false,
		{api.TaskBackup, "pve-web"}:  false,
	} {
		if maySee(plugin, shown[0], shown[1]) != want || !maySee(api.Caller{Role: "read-only"}, shown[0], shown[1]) {
			t.Errorf("expected %t for the plugin and true for a user, for %q", want, shown)
		}
	}
}

func TestChangedGoalIsNoSuccess(t *testing.T) {
	a, b := catalog.Place{Node: ids.Node{1}}, catalog.Place{Node: ids.Node{2}}
	on := func(wanted int, class string, places ...catalog.Place) catalog.Volume {
		return catalog.Volume{ID: ids.Volume{1}, Wanted: wanted, Class: class, Replicas: places, InSync: places}
	}
	move, rebuild := task.OfNodeMove(ids.Volume{1}, b.Node, a.Node), task.OfRebuild(on(2, ""))

	moving := on(1, "", a, b)
	moving.InSync, moving.Leaving = []catalog.Place{a}, []catalog.LeavingReplica{{Node: a.Node, For: b.Node}}

	began := time.Unix(1000, 0)
	scrubbed := on(1, "", a)
	scrubbed.Scrub = &catalog.ScrubReport{Began: began.Add(time.Hour)}
	scrubbed.Cursors.Scrub = &catalog.ScrubCursor{Report: catalog.ScrubReport{Began: began}}

	for name, c := range map[string]struct {
		key  string
		now  catalog.Volume
		want task.State
	}{
		"the replica is being copied":   {move, moving, task.Running},
		"the replica has moved":         {move, on(1, "", b), api.TaskDone},
		"the old replica stays":         {move, on(2, "", a, b), api.TaskCancelled},
		"the replica is rebuilt":        {rebuild, on(2, "", a, b), api.TaskDone},
		"the replica is missing":        {rebuild, on(2, "", a), task.Running},
		"fewer replicas are wanted":     {rebuild, on(1, "", a), api.TaskCancelled},
		"the class is taken back":       {task.OfClassMove(on(1, "ssd")), on(1, "", a), api.TaskCancelled},
		"the earlier scrub looks later": {task.OfScrub(scrubbed.ID, began), scrubbed, task.Running},
	} {
		st := catalog.Empty()
		st.Volumes = map[ids.Volume]catalog.Volume{c.now.ID: c.now}

		if got := volumeOutcome(st, task.Ref{Key: c.key}); got.State != c.want {
			t.Errorf("%s: expected %s, got %+v", name, c.want, got)
		}
	}
}

func TestSnapshotCopyIsAwaitedUnderTheNextLeader(t *testing.T) {
	l := newLeaderWithClone(catalog.Version)
	first := catalog.Place{Node: ids.Node{1}, Pool: ids.Pool{1}}
	late := catalog.Place{Node: ids.Node{2}, Pool: ids.Pool{2}}
	l.clone = catalog.Volume{ID: l.clone.ID, Name: "vm1", Replicas: []catalog.Place{first, late}}
	l.st.Snapshots = map[ids.Volume][]catalog.Snapshot{l.clone.ID: {{CompleteIn: []ids.Pool{first.Pool}}}}

	missed := []controller.MissedStatus{{Node: late.Node, Snapshots: 1, Left: -1, WaitsForSpace: true}}
	l.Volumes = func(*catalog.State) []Volume { return []Volume{{Volume: l.clone, Missed: missed}} }
	id := l.listedID(t)
	l.expect(t, id, task.Waiting)

	if err := l.cancel(t.Context(), "key", id); err == nil || !strings.Contains(err.Error(), "needs this copy") {
		t.Errorf("expected the cancellation to be refused, got %v", err)
	}

	missed = nil // The next leader does not know yet what is missing.
	l.expect(t, id, task.Running)

	l.st.Snapshots[l.clone.ID][0].CompleteIn = []ids.Pool{first.Pool, late.Pool}
	l.expect(t, id, api.TaskDone)
}
