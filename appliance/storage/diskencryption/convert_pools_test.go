package diskencryption

import (
	"context"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base/task"
	"github.com/pmsapp/pmsapp/appliance/health"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// replacer accepts one spare disk, and has copied half of each pool that is being replaced.
type replacer struct {
	spare  catalog.SpareDisk
	heldUp map[catalog.Place][]string
}

func (r *replacer) CheckSpares(_ context.Context, named []api.Spare) ([]catalog.SpareDisk, error) {
	if named[0].By != r.spare.NewPath {
		return nil, api.ErrConflict
	}
	return []catalog.SpareDisk{r.spare}, nil
}

func (r *replacer) HeldUp(*catalog.State) map[catalog.Place][]string { return r.heldUp }

func (r *replacer) DrainTasks(st *catalog.State) (all []task.Task) {
	for _, x := range st.Removals {
		all = append(all, task.Task{Node: st.NodeName(x.Node), Pool: x.Path,
			Done: 1, Total: 2})
	}
	return all
}

// TestOneTask follows the task from an unencrypted pool to what is left for the admin.
func TestOneTask(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 2)
		m, n := w.machines[0].manager, w.State().Nodes[w.Nodes[0].Self()]
		old, lock := n.Pools[0], w.State().DiskEncryption.NodeStatus[n.ID]
		r := &replacer{spare: catalog.SpareDisk{Node: n.ID, Pool: old.ID, Path: old.Path, NewPath: "/new"}}
		m.cfg.Replacer, lock.UnencryptedPools = r, []ids.Pool{old.ID}
		w.Do(catalog.SetNodeEncryption{Node: n.ID, Lock: lock})
		expect := func(state task.State, why string, total int64) {
			t.Helper()
			all := m.Tasks(w.State())
			if len(all) != 1 || all[0].State != state || all[0].Why != why || all[0].Total != total {
				t.Errorf("got %+v, want %q", all, why)
			}
			if left := m.Status(t.Context()).Left; left != nil {
				t.Errorf("it is too early for %q", left)
			}
		}

		before := w.State().Index
		if err := w.call(api.EncryptDisks{Interrupt: true, Replace: &[]api.Spare{{By: "/bad"}}}); err == nil ||
			w.State().Index != before {
			t.Errorf("a bad disk: %v", err)
		}
		expect(task.Waiting, "a pool is still unencrypted: pmsapp pool replace node1 /pool NEW-DISK", 0)
		for _, e := range []api.EncryptDisks{{Replace: &[]api.Spare{{By: "/new"}}}, {}} {
			if err := w.call(e); err != nil {
				t.Fatal(err)
			}
			expect(task.Running, "one pool waits for its turn", 0)
		}
		r.heldUp = map[catalog.Place][]string{{Node: n.ID, Pool: old.ID}: {"it is gone"}}
		expect(task.Waiting, "/pool of node1 is held up: it is gone", 0)

		r.heldUp = nil
		w.Do(catalog.Batch{catalog.SetDrain{Node: n.ID, On: true},
			catalog.PutRemoval{Removal: catalog.Removal{Node: n.ID, By: w.Nodes[1].Self()}}})
		expect(task.Waiting, "/pool of node1 waits for another replacement or removal on that node", 0)
		w.Do(catalog.SetDrain{Node: n.ID})

		r.spare.RemovalStarted = true
		w.Do(catalog.Batch{catalog.SetDrain{Node: n.ID, Pool: old.ID, On: true}, catalog.PutSpare{Spare: r.spare},
			catalog.PutRemoval{Removal: catalog.Removal{Node: n.ID, Pool: old.ID, Path: old.Path, NewPath: "/new"}}})
		expect(task.Running, "/pool of node1 moves to /new", 2)

		n.Pools = []catalog.Pool{{ID: ids.NewPool(), Path: "/new"}}
		w.Do(catalog.PutNode{Node: n})
		s := m.Status(t.Context())
		if s.Waits != "" || !slices.ContainsFunc(s.Left, func(x string) bool {
			return strings.Contains(x, "unencrypted data: /pool of node1.")
		}) {
			t.Errorf("%+v", s)
		}
		n.Pools = append(n.Pools, catalog.Pool{ID: ids.NewPool(), Path: old.Path})
		w.Do(catalog.PutNode{Node: n})
		left := strings.Join(m.Status(t.Context()).Left, "")
		if strings.Contains(left, "Overwrite the old") || !strings.Contains(left, "in use again: /pool of node1.") {
			t.Errorf("the old disk is a pool again, and the admin is told %q", left)
		}
	})
}

// TestWaitsForDeadNode: the task names a node that has died before it had its keys, and not those that wait for it.
func TestWaitsForDeadNode(t *testing.T) {
	st := catalog.Empty()
	st.DiskEncryption.Key, st.Nodes = "key", map[ids.Node]catalog.Node{{1}: {ID: ids.Node{1}}, {2}: {ID: ids.Node{2}}}
	f := health.Facts{State: st, Leading: true, Leader: ids.Node{1}, Nodes: []health.Node{
		{ID: ids.Node{1}, Name: "a", State: health.Alive, Votes: true, Machine: &health.Machine{},
			Virtual: &health.VirtualView{}},
		{ID: ids.Node{2}, Name: "b", State: health.Dead, Votes: true}}}
	if got := nextStep(f, nil); !strings.HasPrefix(got.heldUp, "node b is") {
		t.Errorf("%+v", got)
	}
}
