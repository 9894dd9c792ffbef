package replica

import (
	"testing"

	"github.com/pmsapp/pmsapp/replication/peer"
)

// TestRemovePool: after a pool was removed, the node goes on with the other one, whose replicas the next session
// serves. The pool can be added again as it was. If the disk of a removed pool hangs, nobody has to wait.
func TestRemovePool(t *testing.T) {
	h := newHost(t, 2)
	s := h.open(1)
	stays, goes := h.spec(0), h.spec(1)
	must(t, s, peer.Command{Kind: peer.Create, Spec: stays})
	must(t, s, peer.Command{Kind: peer.Create, Spec: goes})
	if err := h.node.RemovePool(t.Context(), h.ids[1]); err != nil {
		t.Fatal(err)
	}
	if err := h.node.RemovePool(t.Context(), h.ids[1]); err != nil {
		t.Fatal("a second time:", err)
	}
	if <-s.Done(); s.Err() == nil {
		t.Fatal("the session goes on")
	}
	s = h.open(1)
	if f := s.FenceReport(); len(f.Pools) != 1 || f.Pools[0].Pool != h.ids[0] {
		t.Fatalf("%+v", f)
	}
	must(t, s, write(stays.Volume, 0, make([]byte, 4096), 1))
	if a := do(t, s, write(goes.Volume, 0, make([]byte, 4096), 1)); a.Err == nil {
		t.Fatal("a replica in a removed pool was written")
	}
	if id, err := h.node.AddPool(h.pools[1], false); err != nil || id != h.ids[1] {
		t.Fatal(id, err)
	}
	s = h.open(2)
	must(t, s, write(goes.Volume, 0, make([]byte, 4096), 1))

	// A command in the pool does not end. The pool must be removed at once all the same, and closed later.
	p := h.node.pools[1]
	hung, release := make(chan struct{}), make(chan struct{})
	p.provisionMu.Lock()
	go func() { <-release; p.provisionMu.Unlock() }()
	del := &peer.Call{Kind: peer.Delete, Volume: goes.Volume, Done: func(*peer.Call) {
		close(hung)
	}}
	s.Submit(del)
	done := make(chan error)
	go func() { done <- h.node.RemovePool(t.Context(), h.ids[1]) }()
	<-s.Done()
	s = h.open(3)
	must(t, s, write(stays.Volume, 0, make([]byte, 4096), 2))
	close(release)
	if err := <-done; err != nil {
		t.Fatal(err)
	}
	<-hung
}
