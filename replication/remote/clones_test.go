package remote

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// TestClones: what only replicas of clones need reaches the node as the leader has sent it, and back.
func TestClones(t *testing.T) {
	n := &fakeNode{fenced: bigFenceReport(5), extents: []peer.Extent{{Off: 0, Len: peer.CloneChunk}}}
	source := peer.CloneSource{Volume: ids.NewVolume(), Point: ids.New(), Size: 1 << 40}
	for _, i := range []int{0, 3} { // not the last one: what follows must be found
		n.fenced.Pools[1].Replicas[i].Spec.Source = source
	}
	s := open(t, serve(t, n), 42)
	if diff := cmp.Diff(n.fenced, s.FenceReport()); diff != "" {
		t.Error(diff)
	}
	v := ids.NewVolume()
	spec := peer.Spec{Volume: v, Lineage: ids.NewLineage(), Pool: ids.NewPool(), Size: 1 << 40, Region: 1 << 20,
		Source: source}
	want := []peer.Command{
		{Kind: peer.Create, Volume: v, Spec: spec},
		{Kind: peer.Reset, Volume: v, Spec: spec},
		{Kind: peer.AllocatedExtents, Volume: v, Len: 1 << 30, Grain: 7, MaxExtents: 9},
		{Kind: peer.Flatten, Volume: v, Off: 1 << 20, Len: 1 << 20, Seq: 7, Durable: 6, KeepReserve: true},
		{Kind: peer.DetachSource, Volume: v},
		{Kind: peer.Poison, Volume: v, Off: 1 << 20, Len: 4096, Seq: 7, Durable: 6},
	}
	for _, c := range want {
		k := call(s, c)
		if k.Err != nil {
			t.Error(c.Kind, k.Err)
		}
		if c.Kind == peer.AllocatedExtents && !cmp.Equal(k.Extents, n.extents) {
			t.Error(k.Extents)
		}
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if diff := cmp.Diff(want, n.got); diff != "" {
		t.Error(diff)
	}
}

// TestSpecWithoutSource: a replica that is no clone is described as nodes of earlier releases expect it.
func TestSpecWithoutSource(t *testing.T) {
	if b := appendSpec(nil, &peer.Spec{Volume: ids.NewVolume(), Size: 5, Region: 6}); len(b) != 72 || b[5] != 1 {
		t.Error(len(b), b[:8])
	}
}
