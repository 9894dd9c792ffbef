package replace

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base/task"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

// TestNoOrderNoRemoval: the leader removes nothing after a call without finish, which --no-wait makes. The client
// finishes by repeating its call.
func TestNoOrderNoRemoval(t *testing.T) {
	eachJob(t, func(t *testing.T, j job) {
		w, out := j.begin(t, false)
		if w.pass(time.Minute); out.Finishes || !w.hasOld() || len(w.closed) > 0 {
			t.Fatalf("got %+v and %+v, want the leader to remove nothing", out, w.State().Nodes[w.old.Node])
		}
		for n := 0; !out.Done; n++ {
			var err error
			out, err = j.call(t.Context(), w.manager(), api.NewRequest(), false)
			removes := func(r catalog.Removal) bool { return !r.Keep }
			if err != nil || n == 20 || slices.ContainsFunc(w.State().Removals, removes) {
				t.Fatalf("got %+v and %v, want the repeated call to finish without an order to remove", out, err)
			}
			w.pass(time.Second)
		}
		j.checkDone(w, "after the last call")
	})
}

// TestKeep: a call that keeps the node empties it, and ends an order to remove it.
func TestKeep(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		call := func(remove, finish bool) (api.Emptying, error) {
			return w.manager().ReplaceNode(t.Context(), api.NewRequest(), "node3",
				api.ReplaceNode{By: "node1", Remove: remove, Finish: finish})
		}
		if _, err := call(false, true); !errors.Is(err, api.ErrInvalid) || w.isDrained() {
			t.Fatal("finish without remove:", err)
		}
		for _, c := range []struct{ remove, finish, finishes bool }{
			{true, true, true},
			{true, false, true}, // it only asks how far the replacement is
			{false, false, false},
		} {
			if out, err := call(c.remove, c.finish); err != nil || out.Finishes != c.finishes {
				t.Fatalf("%+v: %+v, %v", c, out, err)
			}
		}
		w.pass(time.Minute)
		if out, err := call(false, false); err != nil || !out.Done || !w.hasOld() || !w.isDrained() {
			t.Errorf("%+v, %v", out, err)
		}
	})
}

// TestLateCallOrdersNothing: a call that arrives again after a cancellation does not bring the order back.
func TestLateCallOrdersNothing(t *testing.T) {
	eachJob(t, func(t *testing.T, j job) {
		w, request := newWorld(t), api.NewRequest()
		w.dead[w.old.Pool] = j.isDead
		_, first := j.call(t.Context(), w.manager(), request, true)
		cancelled := j.cancel(w)
		out, again := j.call(t.Context(), w.manager(), request, true)
		if w.pass(time.Minute); errors.Join(first, cancelled, again) != nil || out.Finishes || !w.hasOld() {
			t.Errorf("%v; %v; %+v, %v", first, cancelled, out, again)
		}
	})
}

// TestLeaderNeverPurges: the admin's consent covers only the volumes that were in the trash at the call. The leader
// waits, and says why, when the last copy of a volume that was deleted later cannot be saved.
func TestLeaderNeverPurges(t *testing.T) {
	for name, call := range map[string]func(context.Context, *Manager) (api.Emptying, error){
		"pool replace": func(ctx context.Context, m *Manager) (api.Emptying, error) {
			return m.ReplacePool(ctx, api.NewRequest(), "node3",
				api.ReplacePool{Pool: "/pool", By: "/new", Yes: true, Finish: true})
		},
		"pool remove": func(ctx context.Context, m *Manager) (api.Emptying, error) {
			return m.RemovePool(ctx, api.NewRequest(), "node3", api.RemovePool{Pool: "/pool", Yes: true, Finish: true})
		},
		"node replace": func(ctx context.Context, m *Manager) (api.Emptying, error) {
			return m.ReplaceNode(ctx, api.NewRequest(), "node3",
				api.ReplaceNode{By: "node1", Remove: true, Yes: true, Finish: true})
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t)
			id := w.Volume("only", 1<<20, w.Nodes[2]).ID
			if out, err := call(t.Context(), w.manager()); err != nil || !out.Finishes {
				t.Fatalf("%s: %+v, %v", name, out, err)
			}
			st := w.State()
			w.Do(catalog.DeleteVolume{Epoch: st.Epoch, Volume: id, Version: st.Volumes[id].Version, Keep: 1 << 20})
			w.dead[w.old.Pool], w.isPaused = true, true
			w.pass(time.Hour)
			st = w.State()
			tasks, why := w.manager().Tasks(st), w.manager().HeldUp(st)
			if _, isKept := st.InTrash(id); !isKept || !w.hasOld() || len(why) != 1 || len(tasks) != 1 ||
				tasks[0].State != task.Failed || !strings.Contains(tasks[0].Why, "--accept-loss only:trash:") {
				t.Fatalf("%s: it is kept: %v; %+v", name, isKept, tasks)
			}
			if out, err := call(t.Context(), w.manager()); err != nil || !slices.Equal(out.Purged, []string{"only"}) {
				t.Errorf("%s, with consent: %+v, %v", name, out, err)
			}
		})
	}
}

// TestTasks: what the leader finishes is listed as a replacement until it is done. Any other drain is listed while
// replicas are left.
func TestTasks(t *testing.T) {
	for finish, kind := range map[bool]task.Kind{true: api.TaskReplace, false: api.TaskDrain} {
		eachJob(t, func(t *testing.T, j job) {
			w, _ := j.begin(t, finish)
			w.isPaused = true
			for range 2 {
				w.pass(time.Minute)
				all := w.manager().Tasks(w.State())
				if len(all) != 1 || all[0].Kind != kind || all[0].Node != "node3" || all[0].Pool != j.pool ||
					all[0].State != task.Running {
					t.Fatalf("with finish %v: %+v", finish, all)
				}
				w.changeLeader()
			}
			w.isPaused = false
			w.pass(time.Minute)

			// A disk at the old pool's path gets its copies only after the step that the leader must not take.
			left := slices.DeleteFunc(w.manager().Tasks(w.State()), func(x task.Task) bool {
				return !finish && strings.Contains(x.Why, "needs the path of the old pool")
			})
			if len(left) > 0 {
				t.Errorf("with finish %v, at the end: %+v", finish, w.manager().Tasks(w.State()))
			}
		})
	}
}

// TestResultOfARemoval: only a removal that reaches its end is done, also at the next leader.
func TestResultOfARemoval(t *testing.T) {
	for _, want := range []task.State{api.TaskDone, api.TaskCancelled} {
		eachJob(t, func(t *testing.T, j job) {
			w, _ := j.begin(t, true)
			ref := task.Ref{Key: w.manager().Tasks(w.State())[0].ID}
			w.Do(catalog.TrackTasks{Records: []catalog.TaskRecord{{Key: ref.Key}}})
			if w.manager().outcome(w.State(), ref).Ended {
				t.Fatal("expected no result while the removal is recorded")
			}

			if want == api.TaskCancelled {
				if err := j.cancel(w); err != nil {
					t.Fatal(err)
				}
			}
			w.changeLeader()
			w.pass(time.Minute)

			stored, _ := w.State().Tasks.Newest(ref.Key)
			got := w.manager().outcome(w.State(), ref)
			if got.State != want || (stored.State == api.TaskDone) != (want == api.TaskDone) {
				t.Errorf("expected %s, got the evidence %+v and the record %+v", want, got, stored)
			}
		})
	}
}

// TestKeptNodeIsEmptiedWithoutItsClient: the first call adds only the copies, and the leader takes the other steps.
func TestKeptNodeIsEmptiedWithoutItsClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		st := w.State()
		by, _ := w.manager().c.Node.Named("node1")
		w.Do(catalog.PutRemoval{Removal: catalog.Removal{Node: w.old.Node, By: by.ID, Keep: true}})
		ref := task.Ref{Key: w.manager().Tasks(w.State())[0].ID}

		w.changeLeader()
		w.pass(time.Minute)

		got := w.manager().outcome(w.State(), ref)
		if got.State != api.TaskDone || !w.hasOld() || !w.isDrained() || len(w.State().Nodes) != len(st.Nodes) {
			t.Errorf("expected an empty node that stays, got %+v and %+v", got, w.State().Nodes)
		}
	})
}
