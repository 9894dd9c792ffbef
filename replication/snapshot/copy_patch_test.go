package snapshot

import (
	"bytes"
	"context"
	"log/slog"
	"math/rand/v2"
	"sync/atomic"
	"testing"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
	"github.com/pmsapp/pmsapp/replication/replica"
)

// realNode is a session with a replica on a disk of this machine. It counts the data that its commands carry.
type realNode struct {
	peer.Session
	data atomic.Int64
}

func (n *realNode) Submit(c *peer.Call) {
	if n.data.Add(int64(len(c.Data))); c.Patch != nil {
		n.data.Add(int64(len(c.Patch.Blocks)))
	}
	n.Session.Submit(c)
}

type realNodes map[ids.Node]*realNode

func (all realNodes) Session(_ context.Context, n ids.Node) (peer.Session, error) { return all[n], nil }

// TestCopyByPatches: of the chunks in which a missed snapshot differs from the base, only those blocks are read and
// sent that the receiving replica has in neither the base nor the older snapshot.
func TestCopyByPatches(t *testing.T) {
	ok := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	from, to, volume, all := ids.Node{1}, ids.Node{2}, ids.NewVolume(), realNodes{}
	on := func(c peer.Command, nodes ...ids.Node) {
		t.Helper()
		c.Volume = volume
		for _, n := range nodes {
			ok(queryNode(t.Context(), all, n, c).Err)
		}
	}
	for _, n := range []ids.Node{from, to} {
		store, err := replica.OpenStore(replica.Config{Dir: t.TempDir(), Cluster: ids.Cluster{1},
			Log: slog.New(slog.DiscardHandler)})
		ok(err)
		pool, err := store.AddPool(t.TempDir(), true)
		t.Cleanup(store.Close)
		ok(err)
		s, err := store.Open(t.Context(), 1)
		ok(err)
		all[n] = &realNode{Session: s}
		on(peer.Command{Kind: peer.Create, Spec: peer.Spec{Volume: volume, Lineage: ids.Lineage{1}, Pool: pool,
			Size: size, Region: 1 << 20}}, n)
	}
	live, random := make([]byte, size), rand.NewChaCha8([32]byte{2})
	write := func(off, n int64) {
		random.Read(live[off:][:n])
		on(peer.Command{Kind: peer.Write, Off: off, Len: n, Data: live[off:][:n], Seq: 1}, from, to)
	}
	point := func(nodes ...ids.Node) ids.ID {
		p := peer.SnapshotPoint{ID: ids.New()}
		on(peer.Command{Kind: peer.BeginSnapshot, Point: p}, nodes...)
		on(peer.Command{Kind: peer.PersistSnapshot, Point: p}, nodes...)
		return p.ID
	}
	write(0, size)
	older := point(from, to)
	write(64<<10, 8192)
	write(76<<10, 4096)
	missed, want := point(from), bytes.Clone(live)
	write(64<<10, 16<<10)  // three of these blocks are only in the missed snapshot
	write(132<<10, 4096)   // this one is in the older snapshot, too
	write(512<<10, 96<<10) // a long range is sent as it is
	base := point(from, to)

	open := func(n ids.Node) *Device {
		d := Open(Config{Volume: volume, Point: missed, Nodes: func() []ids.Node { return []ids.Node{n} },
			Sessions: all, Geometry: block.Geometry{Size: size, Logical: 512, Physical: 4096, MaxLen: 8 << 20}})
		t.Cleanup(d.Close)
		return d
	}
	all[from].data.Store(0)
	all[to].data.Store(0)
	ok(open(from).CopyToReplica(t.Context(), CopyOptions{To: to, Base: base, Older: older,
		Remaining: func(int64) {}}))
	for id, n := range all {
		if got := n.data.Load(); got != 3*4096+96<<10 {
			t.Errorf("node %d: %d bytes were sent", id[0], got)
		}
	}
	got := make([]byte, size)
	_, err := open(to).query(t.Context(), peer.Command{Kind: peer.ReadSnapshot, Len: size, Data: got})
	if err != nil || !bytes.Equal(got, want) {
		t.Errorf("the copy of the snapshot is another: %v", err)
	}
}
