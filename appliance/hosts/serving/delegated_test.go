package serving

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// TestIsOffered: a node offers a volume that the leader has given to it as soon as its copy of the catalog has that
// service, and as long as it is the present one.
func TestIsOffered(t *testing.T) {
	v := catalog.Volume{ID: ids.NewVolume(), LastServed: 5, Servings: 8}
	for name, x := range map[string]struct {
		epoch  uint64
		change func(*catalog.Volume)
		want   bool
	}{
		"served":               {5, func(*catalog.Volume) {}, true},
		"the copy is late":     {5, func(v *catalog.Volume) { v.Servings = 7 }, false},
		"later still":          {4, func(v *catalog.Volume) { v.LastServed, v.Servings = 4, 7 }, false},
		"another node serves":  {5, func(v *catalog.Volume) { v.Servings = 9 }, false},
		"another leader":       {6, func(*catalog.Volume) {}, false},
		"being put back":       {5, func(v *catalog.Volume) { v.Rollback = &catalog.Rollback{} }, false},
		"it has a new replica": {5, func(v *catalog.Volume) { v.Version++ }, true},
	} {
		now := v
		x.change(&now)
		st := &catalog.State{Epoch: x.epoch, Volumes: map[ids.Volume]catalog.Volume{v.ID: now}}
		if got := isOffered(st, v); got != x.want {
			t.Errorf("%s: %v", name, got)
		}
	}
	if isOffered(&catalog.State{Epoch: 5}, v) {
		t.Error("a volume that was deleted is offered")
	}
}

// TestIsUsable: a volume is not offered while its server is isolated. Afterwards the copy of the catalog must have what
// the service has had committed.
func TestIsUsable(t *testing.T) {
	v := catalog.Volume{ID: ids.NewVolume(), LastServed: 5, Servings: 8}
	st := &catalog.State{Index: 20, Epoch: 5, Volumes: map[ids.Volume]catalog.Volume{v.ID: v}}
	for name, x := range map[string]struct {
		delegatedVolume
		want bool
	}{
		"served":           {delegatedVolume{volume: v}, true},
		"isolated":         {delegatedVolume{volume: v, isolated: true}, false},
		"rejoined":         {delegatedVolume{volume: v, committed: 20}, true},
		"the copy is late": {delegatedVolume{volume: v, committed: 21}, false},
	} {
		if got := x.isUsable(st); got != x.want {
			t.Errorf("%s: %v", name, got)
		}
	}
}

// TestEndedServices: a copy of the catalog is out of date if it goes on listing a service that has ended on this node.
func TestEndedServices(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		v := catalog.Volume{ID: ids.NewVolume(), LastServed: 5, Servings: 8}
		st := &catalog.State{Epoch: 5, Volumes: map[ids.Volume]catalog.Volume{v.ID: v}}
		later := &catalog.State{Epoch: 6, Volumes: st.Volumes}
		var l endedServices
		expect := func(when string, st *catalog.State, want bool) {
			t.Helper()
			if got := l.showsStaleServer(st, v.ID); got != want {
				t.Errorf("%s: %v", when, got)
			}
		}
		l.add(v)
		expect("during a move", st, false)
		time.Sleep(maxCatalogLag)
		l.add(v)
		l.prune(st)
		expect("long after the service was first left", st, true)
		expect("under the next leader", later, false)
		l.forget(v.ID)
		expect("when it is offered again", st, false)
		l.add(v)
		if l.prune(later); len(l.all) > 0 {
			t.Error("a service is kept that the catalog does not have any more")
		}
	})
}

// TestAwaitService: a node opens the mirror of a volume as soon as its copy of the catalog has that service. If the
// copy stands still, it refuses, so that the leader has the volume served elsewhere.
func TestAwaitService(t *testing.T) {
	v := catalog.Volume{ID: ids.NewVolume(), LastServed: 5, Servings: 8}
	const lag, limit = 100 * time.Millisecond, time.Second
	for name, x := range map[string]struct {
		epoch, servings uint64 // what the copy has after lag
		took            time.Duration
	}{
		"the copy follows":      {5, 8, lag},
		"it is further already": {6, 9, lag},
		"it stands still":       {5, 7, limit},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var p catalogWatch
				var state atomic.Pointer[catalog.State]
				set := func(epoch, servings uint64) {
					state.Store(&catalog.State{Epoch: epoch, Volumes: map[ids.Volume]catalog.Volume{
						v.ID: {ID: v.ID, LastServed: epoch, Servings: servings}}})
					p.changed()
				}
				set(4, 6)
				time.AfterFunc(lag, func() { set(x.epoch, x.servings) })
				ctx, cancel := context.WithTimeout(t.Context(), limit)
				defer cancel()
				began := time.Now()
				err := awaitService(ctx, &p, state.Load, v)
				if took := time.Since(began); took != x.took || (err != nil) != (took == limit) {
					t.Errorf("after %v: %v", took, err)
				}
			})
		})
	}
}

// TestOtherServer: forwarded commands about a volume go to the node that serves it, and to the leader if no node does.
func TestOtherServer(t *testing.T) {
	leader, server, other := ids.Node(ids.New()), ids.Node(ids.New()), ids.Node(ids.New())
	v := ids.NewVolume()
	for name, x := range map[string]struct {
		volume catalog.Volume
		self   ids.Node
		want   ids.Node
	}{
		"another node serves":     {catalog.Volume{LastServed: 5, ServedBy: server}, other, server},
		"the leader asks":         {catalog.Volume{LastServed: 5, ServedBy: server}, leader, server},
		"this node is to serve":   {catalog.Volume{LastServed: 5, ServedBy: server}, server, ids.Node{}},
		"the leader serves":       {catalog.Volume{LastServed: 5}, other, ids.Node{}},
		"it was served earlier":   {catalog.Volume{LastServed: 4, ServedBy: server}, other, ids.Node{}},
		"it is a snapshot's unit": {catalog.Volume{}, other, ids.Node{}},
	} {
		st := &catalog.State{Epoch: 5, Leader: leader, Volumes: map[ids.Volume]catalog.Volume{v: x.volume}}
		if got := otherServer(st, x.self, v); got != x.want {
			t.Errorf("%s: %v", name, got)
		}
	}
}
