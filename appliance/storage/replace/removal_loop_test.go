package replace

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

// job is a command of an admin that gives up node3, or its pool.
type job struct {
	name   string
	isDead bool   // the pool does not work
	pool   string // what a cancellation names
	to     string // the node and the pool that get the replica
	call   func(ctx context.Context, m *Manager, request string, finish bool) (api.Emptying, error)
}

func jobs() []job {
	replaceBy := func(path string) func(context.Context, *Manager, string, bool) (api.Emptying, error) {
		return func(ctx context.Context, m *Manager, request string, finish bool) (api.Emptying, error) {
			return m.ReplacePool(ctx, request, "node3", api.ReplacePool{Pool: "/pool", By: path, Finish: finish})
		}
	}
	return []job{
		{"a pool that works", false, "/pool", "node3/new", replaceBy("/new")},
		{"a dead pool", true, "/pool", "node3/new", replaceBy("/new")},
		{"a dead pool at its path", true, "/pool", "node3/pool", replaceBy("/pool")},
		{"pool remove", false, "/pool", "node1/pool",
			func(ctx context.Context, m *Manager, request string, finish bool) (api.Emptying, error) {
				return m.RemovePool(ctx, request, "node3", api.RemovePool{Pool: "/pool", Finish: finish})
			}},
		{"a node", false, "", "node1/pool",
			func(ctx context.Context, m *Manager, request string, finish bool) (api.Emptying, error) {
				return m.ReplaceNode(ctx, request, "node3", api.ReplaceNode{By: "node1", Remove: true, Finish: finish})
			}},
	}
}

// eachJob runs a test for each job, in virtual time.
func eachJob(t *testing.T, test func(*testing.T, job)) {
	for _, j := range jobs() {
		t.Run(j.name, func(t *testing.T) { synctest.Test(t, func(t *testing.T) { test(t, j) }) })
	}
}

// begin makes the first call of a job in a new world.
func (j job) begin(t *testing.T, finish bool) (*world, api.Emptying) {
	t.Helper()
	w := newWorld(t)
	w.dead[w.old.Pool] = j.isDead
	out, err := j.call(t.Context(), w.manager(), api.NewRequest(), finish)
	if err != nil || out.Done {
		t.Fatalf("the first call: %+v, %v", out, err)
	}
	return w, out
}

func (j job) cancel(w *world) error {
	_, err := w.manager().Drain(w.t.Context(), api.NewRequest(), "node3", api.Drain{Pool: j.pool, Cancel: true})
	return err
}

// checkDone ends the test unless the old pool is gone, and the volume is whole where it is to be.
func (j job) checkDone(w *world, when string) {
	w.t.Helper()
	st, on := w.State(), []string{}
	for _, p := range w.vm().InSync {
		on = append(on, st.Nodes[p.Node].Name+pathOf(scope{st.Nodes[p.Node], p.Pool}))
	}
	if w.hasOld() || w.closed[w.old.Pool] != (j.pool != "") || len(st.Removals) > 0 || len(on) != 2 ||
		!slices.Contains(on, j.to) || len(w.manager().Tasks(st)) > 0 {
		w.t.Fatalf("%s: the old pool is there: %v; vm is on %v; %+v", when, w.hasOld(), on, w.manager().Tasks(st))
	}
}

func TestControllerNeverSeesADeadPoolDrainedWithoutItsNewDisk(t *testing.T) {
	for _, j := range slices.DeleteFunc(jobs(), func(j job) bool { return !j.isDead }) {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t)
			w.dead[w.old.Pool], w.isBusy = true, true

			var check func(catalog.Command)
			check = func(catalog.Command) {
				for _, n := range w.State().NodesView().Nodes {
					if !slices.Equal(n.Draining, n.Replaced) {
						t.Errorf("%s: expected each drained pool to have its new disk, got %+v", j.name, n)
					}
				}
				w.BeforeNext(check)
			}
			w.BeforeNext(check)

			out, err := j.call(t.Context(), w.manager(), api.NewRequest(), true)
			if err != nil || !out.Finishes || len(w.vm().Leaving) > 0 {
				t.Fatalf("%s: expected a replacement that waits for the volume, got %+v (%v)", j.name, out, err)
			}

			w.isBusy = false
			w.pass(time.Minute)
			j.checkDone(w, j.name)
		})
	}
}

// TestLeaderFinishes: after the first call no client is needed, before whichever command the leader dies. A client that
// comes back learns that all is done.
func TestLeaderFinishes(t *testing.T) {
	eachJob(t, func(t *testing.T, j job) {
		for n, hasDied := 0, true; hasDied; n++ {
			w, out := j.begin(t, true)
			if !out.Finishes {
				t.Fatalf("%+v", out)
			}
			hasDied = false
			w.before(n, func() { hasDied = true; w.Nodes[0].Kill() })
			w.pass(time.Minute)
			if w.BeforeNext(nil); hasDied {
				w.Nodes[0].Revive()
				w.changeLeader()
				w.pass(time.Minute)
			}
			when := fmt.Sprint("death before command ", n)
			j.checkDone(w, when)
			if out, err := j.call(t.Context(), w.manager(), api.NewRequest(), true); err != nil || !out.Done ||
				out.Finishes {
				t.Fatalf("%s: the client comes back: %+v, %v", when, out, err)
			}
			j.checkDone(w, when+", and another call")
		}
	})
}

// TestClientDiesInItsCall: the removal is recorded although the context of the call has ended.
func TestClientDiesInItsCall(t *testing.T) {
	eachJob(t, func(t *testing.T, j job) {
		w := newWorld(t)
		w.dead[w.old.Pool] = j.isDead
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		w.before(0, cancel)
		if _, err := j.call(ctx, w.manager(), api.NewRequest(), true); err != nil {
			t.Fatal(err)
		}
		w.pass(time.Minute)
		j.checkDone(w, "after a minute")
	})
}

// TestClientTakesTheSteps: the leader leaves the last step to a client that waits, so that this gets its answer.
func TestClientTakesTheSteps(t *testing.T) {
	eachJob(t, func(t *testing.T, j job) {
		w, out := j.begin(t, true)
		for n := 0; !out.Done; n++ {
			had := w.hasOld()
			if w.pass(time.Second); w.hasOld() != had || n == 20 {
				t.Fatalf("after %d calls the leader has acted, or nobody does: %+v", n, out)
			}
			var err error
			if out, err = j.call(t.Context(), w.manager(), api.NewRequest(), true); err != nil {
				t.Fatal(err)
			}
		}
		j.checkDone(w, "after the last call")
	})
}

// TestCancelBeforeEachCommand: a cancellation arrives while the leader takes a step, at that leader or at the next one.
// Either it is refused, and the job is finished, or nothing more is removed.
func TestCancelBeforeEachCommand(t *testing.T) {
	for _, atNextLeader := range []bool{false, true} {
		eachJob(t, func(t *testing.T, j job) {
			for n := 0; cancelBefore(t, j, n, atNextLeader); n++ {
			}
		})
	}
}

// cancelBefore cancels a job before the leader's command with the number n. It returns false if there is none.
func cancelBefore(t *testing.T, j job, n int, atNextLeader bool) bool {
	w, _ := j.begin(t, true)
	var answer chan error
	var had, wasClosed bool // when the admin got the answer
	w.before(n, func() {
		if answer = make(chan error, 1); atNextLeader {
			w.changeLeader()
		}
		go func() {
			err := j.cancel(w)
			had, wasClosed = w.hasOld(), w.closed[w.old.Pool]
			answer <- err
		}()
		synctest.Wait()
	})
	if w.pass(2 * time.Minute); answer == nil {
		return false
	}
	err := <-answer
	when := fmt.Sprintf("a cancellation before command %d, at the next leader: %v", n, atNextLeader)
	switch {
	case errors.Is(err, api.ErrConflict), errors.Is(err, api.ErrNotFound): // it has come too late
		j.checkDone(w, when)
	case err != nil:
		t.Fatalf("%s: %v", when, err)
	case w.hasOld() != had || w.closed[w.old.Pool] != wasClosed || had && wasClosed || w.isDrained() ||
		len(w.State().Removals) > 0:
		t.Fatalf("%s was accepted, but the job went on: %+v", when, w.State().Nodes[w.old.Node])
	}
	return true
}

// TestStepDoesNotRecordRemovalAgain: a node loses the leadership during a step, and has it again before the step ends.
// What was cancelled meanwhile is not removed.
func TestStepDoesNotRecordRemovalAgain(t *testing.T) {
	eachJob(t, func(t *testing.T, j job) {
		w, _ := j.begin(t, true)
		w.isPaused = true
		w.before(0, func() {
			w.changeLeader()
			if err := j.cancel(w); err != nil {
				t.Error(err)
			}
			w.changeLeader()
		})
		w.pass(time.Minute)
		w.isPaused = false
		if w.pass(time.Minute); !w.hasOld() || w.closed[w.old.Pool] || len(w.State().Removals) > 0 {
			t.Errorf("%+v", w.State().Nodes[w.old.Node])
		}
	})
}

// TestRemovalIsObsolete: the leader does not undo that an admin has added the old pool again, or has removed the new.
func TestRemovalIsObsolete(t *testing.T) {
	dead := jobs()[1]
	stays := func(w *world, pools ...catalog.Pool) {
		w.t.Helper()
		if len(w.State().Removals) != 1 {
			w.t.Fatal("the replacement is not under way")
		}
		w.putPools(pools)
		want := w.State().Nodes[w.old.Node].Pools
		w.pass(time.Minute)
		if st := w.State(); !slices.Equal(st.Nodes[w.old.Node].Pools, want) || len(st.Removals) > 0 {
			w.t.Errorf("%+v have become %+v; %+v", want, st.Nodes[w.old.Node].Pools, st.Removals)
		}
	}
	synctest.Test(t, func(t *testing.T) {
		old := func(w *world) catalog.Pool { return catalog.Pool{ID: w.old.Pool, Path: "/pool"} }
		w, _ := dead.begin(t, true)
		stays(w, old(w))

		w, _ = dead.begin(t, true)
		for n := 0; w.hasOld() && n < 20; n++ {
			w.pass(time.Second)
		}
		stays(w, w.State().Nodes[w.old.Node].Pools[0], old(w))
	})
}
