package replace

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

var spareOfNode3 = api.Spare{Node: "node3", Pool: "/pool", By: "/new"}

// withSpare returns a world whose states are still unencrypted, and in which node3 has a spare disk.
func withSpare(t *testing.T) *world {
	w := newWorld(t)
	all, err := w.manager().CheckSpares(t.Context(), []api.Spare{spareOfNode3})
	if err != nil {
		t.Fatal(err)
	}
	w.encrypt(false)
	w.Do(catalog.PutSpare{Spare: all[0]})
	return w
}

func (w *world) poolsOfNode3() int { return len(w.State().Nodes[w.old.Node].Pools) }

// TestSpareIsTaken: nothing begins while a state is unencrypted. Then the pool is replaced, before whichever command
// the leader changes, and the volume always has its two copies.
func TestSpareIsTaken(t *testing.T) {
	for n, hasChanged := 0, true; hasChanged; n++ {
		synctest.Test(t, func(t *testing.T) {
			w := withSpare(t)
			if w.pass(time.Minute); w.poolsOfNode3() != 1 || !w.hasOld() {
				t.Fatal("the disk was taken while the states were plain")
			}
			w.encrypt(true)
			hasChanged = false
			w.before(n, func() { hasChanged = true; w.changeLeader() })
			for range 20 {
				if w.pass(loopInterval); len(w.vm().InSync) != 2 {
					t.Fatalf("command %d: the volume has lost a copy", n)
				}
			}
			job{pool: "/pool", to: "node3/new"}.checkDone(w, fmt.Sprint("command ", n))
			again, err := w.manager().CheckSpares(t.Context(), []api.Spare{spareOfNode3})
			if all := w.State().DiskEncryption.Spares; len(all) != 1 || !all[0].RemovalStarted || again != nil ||
				err != nil {
				t.Errorf("command %d: the records are %+v, and the same call gives %v, %v", n, all, again, err)
			}
		})
	}
}

// TestSpareIsCancelled: the cancellation of an evacuation ends the order, before and after the replacement has begun.
func TestSpareIsCancelled(t *testing.T) {
	for _, hasBegun := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			w := withSpare(t)
			w.isPaused = true
			w.encrypt(hasBegun)
			if w.pass(time.Minute); w.isDrained() != hasBegun {
				t.Fatal("drained:", w.isDrained())
			}
			if err := (job{pool: "/pool"}).cancel(w); err != nil {
				t.Fatal(err)
			}
			w.isPaused = false
			w.encrypt(true)
			if w.pass(time.Minute); w.isDrained() || w.vm().Replicas[0] != w.old ||
				w.State().DiskEncryption.Spares != nil {
				t.Errorf("begun: %v: the replacement has gone on", hasBegun)
			}
		})
	}
}

// TestOnlyTheNamedDisk: the path leads to another disk or to an unencrypted pool when its time comes, or the old pool
// is absent then. Nothing is changed.
func TestOnlyTheNamedDisk(t *testing.T) {
	for wantText, change := range map[string]func(*world){
		"may not be the disk that was named": func(w *world) { w.disks = map[string]string{"/new": "/other"} },
		"has a former pool":                  func(w *world) { w.former = "/new" },
		"does not work":                      func(w *world) { w.dead[w.old.Pool] = true },
		"is an unencrypted pool": func(w *world) {
			w.putPools(append(slices.Clone(w.State().Nodes[w.old.Node].Pools),
				catalog.Pool{ID: ids.NewPool(), Path: "/new"}))
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			w := withSpare(t)
			change(w)
			w.encrypt(true)
			before := w.State().Index
			w.pass(time.Minute)
			why := strings.Join(w.manager().HeldUp(w.State())[w.old], "")
			if w.State().Index != before || !strings.Contains(why, wantText) {
				t.Errorf("%s: %d commands, and the reason is %q", wantText, w.State().Index-before, why)
			}
		})
	}
}

// TestRenamedPools: disks get other names when their machine restarts. Advice and records have the name that the pool
// has now, and a command for another pool is not taken for the repetition of one that is done.
func TestRenamedPools(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := withSpare(t)
		w.putPools([]catalog.Pool{{ID: w.old.Pool, Path: "/renamed"}})
		w.disks = map[string]string{"/new": "/other"}
		w.encrypt(true)
		w.pass(time.Minute)
		if why := strings.Join(w.manager().HeldUp(w.State())[w.old], ""); !strings.Contains(why, "node3:/renamed=") {
			t.Errorf("the advice is %q", why)
		}
		w.disks = nil
		if w.pass(time.Minute); w.hasOld() || w.State().DiskEncryption.Spares[0].Path != "/renamed" {
			t.Errorf("the admin will be told to overwrite %+v", w.State().DiskEncryption.Spares)
		}

		done := w.State().DiskEncryption.Spares[0]
		sealed, next := w.State().Nodes[w.old.Node].Pools[0].ID, ids.NewPool()
		w.putPools([]catalog.Pool{{ID: sealed, Path: "/sealed"}, {ID: next, Path: done.Path}})
		w.encrypt(true, sealed)
		all, err := w.manager().CheckSpares(t.Context(), []api.Spare{{Node: "node3", Pool: done.Path, By: "/new"}})
		if err != nil || len(all) != 1 || all[0].Pool != next {
			t.Errorf("the same paths for another pool give %+v, %v", all, err)
		}
	})
}

// TestBadSpares: one bad disk among good ones is refused with advice.
func TestBadSpares(t *testing.T) {
	for wantText, bad := range map[string]api.Spare{
		`there is no node "node9"`:                {Node: "node9", Pool: "/pool", By: "/x"},
		`node2 has no pool "/none"`:               {Node: "node2", Pool: "/none", By: "/x"},
		"needs another disk":                      {Node: "node2", Pool: "/pool", By: "/pool"},
		"/pool of node3 is named twice":           {Node: "node3", Pool: "/pool", By: "/x"},
		"is the disk that /pool is to move":       {Node: "node3", Pool: "/second", By: "/alias"},
		"/second of node3 is an unencrypted pool": {Node: "node3", Pool: "/pool", By: "/second"},
	} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t)
			w.disks = map[string]string{"/alias": "/new"}
			w.putPools(append(slices.Clone(w.State().Nodes[w.old.Node].Pools),
				catalog.Pool{ID: ids.NewPool(), Path: "/second"}))
			all, err := w.manager().CheckSpares(t.Context(), []api.Spare{spareOfNode3, bad})
			if apiErr, _ := errors.AsType[*api.Error](err); apiErr == nil || all != nil ||
				!strings.Contains(apiErr.Message, wantText) {
				t.Errorf("%s: got %v", wantText, err)
			}
		})
	}
}
