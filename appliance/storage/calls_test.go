package storage

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/panicguard"
	"github.com/pmsapp/pmsapp/replication/placement"
	"github.com/pmsapp/pmsapp/replication/replica"
)

// TestSpace: the provisioning limit comes from the file until an admin sets one. A dead node has no space.
func TestSpace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		leader, ctx := s.on[0], t.Context()
		isTight := func(over bool) bool {
			t.Helper()
			all := leader.SpaceFor(ctx, 250*gib, over)
			if len(all) != 2 || all[0].Overprovisioned != all[1].Overprovisioned {
				t.Fatalf("%+v", all)
			}
			return all[0].Overprovisioned
		}
		if !isTight(false) || isTight(true) {
			t.Error("the limit of the file does not apply, or cannot be overruled")
		}
		_, err := leader.SetSpace(ctx, api.NewRequest(), api.SetSpace{OverSubscription: new(3.0), Trash: "sometimes"})
		if !errors.Is(err, api.ErrInvalid) || !isTight(false) {
			t.Error("a call with a wrong word:", err)
		}
		got, err := leader.SetSpace(ctx, api.NewRequest(), api.SetSpace{OverSubscription: new(3.0)})
		if err != nil || got.From != "cluster" || isTight(false) {
			t.Errorf("%+v, %v", got, err)
		}
		s.Nodes[1].Kill()
		if all := leader.Space(ctx); len(all) != 1 || all[0].Node != s.Nodes[0].Self() {
			t.Errorf("%+v", all)
		}
	})
}

// TestPoolClass: an admin names the class of another node's pool.
func TestPoolClass(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		pool := s.on[1].disks.open[0].ID
		_, err := s.on[0].SetPoolClass(t.Context(), api.NewRequest(), "node2",
			api.PoolClass{Pool: "/pool", Class: "fast"})
		if err != nil || s.State().ClassOf(pool) != "fast" {
			t.Error(err, s.State().Classes)
		}
		if _, err := s.on[0].ClassFor(t.Context(), "fast", 1, nil); err != nil {
			t.Error(err)
		}
		if _, err := s.on[0].ClassFor(t.Context(), "fast", 2, nil); err == nil {
			t.Error("two replicas are to lie in a class that one node has")
		}
	})
}

// TestMoveToPool: the node of a replica measures it, and it moves only to a pool with enough free space. To name the
// pool that has it cancels the move.
func TestMoveToPool(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		v, from := s.Volume("vm1", 50*gib, s.Nodes[1]), s.on[1].disks.open[0].ID
		s.addPool("/small", 20*gib)
		large := s.addPool("/large", 90*gib)
		s.on[1].disks.taken = func() []replica.SpaceUsage {
			return []replica.SpaceUsage{{Volume: v.ID, Pool: from, Data: 30 * gib}}
		}
		move := func(to string) error {
			return s.on[0].MoveToPool(t.Context(), api.NewRequest(), v, api.NewReplica{Instead: "node2", Pool: to})
		}
		if err := move("/small"); !errors.Is(err, api.ErrConflict) || len(s.State().PoolMoves) > 0 {
			t.Fatal("to a pool without room:", err)
		}
		err := move("/large")
		if all := s.State().PoolMoves; err != nil || len(all) != 1 || all[0].To != large {
			t.Fatalf("%+v, %v", all, err)
		}
		if err := move("/pool"); err != nil || !s.State().PoolMoves[0].Cancelled {
			t.Errorf("%+v, %v", s.State().PoolMoves, err)
		}
	})
}

// TestMeasure: a disk that hangs holds a call up for a second. A panic in the look at a disk ends only the call.
func TestMeasure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		all := []catalog.Volume{s.Volume("vm1", gib, s.Nodes[0])}
		s.on[0].disks.taken = func() []replica.SpaceUsage { panic("a bug") }
		if p := panicguard.Catch(func() { s.on[0].Measure(t.Context(), all) }); p == nil || p.Value != "a bug" {
			t.Errorf("the call has got the panic %v", p)
		}
		s.on[0].disks.taken = func() []replica.SpaceUsage { <-t.Context().Done(); return nil }
		began := time.Now()
		if used := s.on[0].Measure(t.Context(), all); len(used) > 0 || time.Since(began) != measureTimeout {
			t.Errorf("%+v after %v", used, time.Since(began))
		}
	})
}

// TestMoveToUnencryptedPool: an admin cannot move an encrypted replica to an unencrypted pool of its node.
func TestMoveToUnencryptedPool(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		v, plain := s.Volume("vm1", gib, s.Nodes[1]), s.addPool("/plain", 90*gib)
		s.Do(catalog.SetDiskEncryption{Key: "key"})
		s.Do(catalog.SetNodeEncryption{Node: s.Nodes[1].Self(), Lock: catalog.NodeEncryption{StateEncrypted: true,
			UnencryptedPools: []ids.Pool{plain}}})
		err := s.on[0].MoveToPool(t.Context(), api.NewRequest(), v, api.NewReplica{Instead: "node2", Pool: "/plain"})
		if reported, _ := errors.AsType[*api.Error](err); reported == nil ||
			reported.Hint != placement.UnencryptedHint {
			t.Errorf("got %v, and the moves %v", err, s.State().PoolMoves)
		}
	})
}
