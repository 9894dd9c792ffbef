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

// realPair is a volume with replicas on the nodes from and to.
type realPair struct {
	t        *testing.T
	from, to ids.Node
	volume   ids.Volume
	all      realNodes
	live     []byte
	random   *rand.ChaCha8
}

func newRealPair(t *testing.T, size int64) *realPair {
	p := &realPair{t: t, from: ids.Node{1}, to: ids.Node{2}, volume: ids.NewVolume(), all: realNodes{},
		live: make([]byte, size), random: rand.NewChaCha8([32]byte{2})}

	for _, n := range []ids.Node{p.from, p.to} {
		store, err := replica.OpenStore(replica.Config{Dir: t.TempDir(), Cluster: ids.Cluster{1},
			Log: slog.New(slog.DiscardHandler)})
		p.must(err)
		pool, err := store.AddPool(t.TempDir(), true)
		t.Cleanup(store.Close)
		p.must(err)
		s, err := store.Open(t.Context(), 1)
		p.must(err)

		p.all[n] = &realNode{Session: s}
		p.send(peer.Command{Kind: peer.Create, Spec: peer.Spec{Volume: p.volume, Lineage: ids.Lineage{1}, Pool: pool,
			Size: size, Region: 1 << 20}}, n)
	}
	p.write(0, size)

	return p
}

func (p *realPair) must(err error) {
	p.t.Helper()
	if err != nil {
		p.t.Fatal(err)
	}
}

func (p *realPair) send(c peer.Command, nodes ...ids.Node) {
	p.t.Helper()
	c.Volume = p.volume
	for _, n := range nodes {
		p.must(queryNode(p.t.Context(), p.all, n, c).Err)
	}
}

func (p *realPair) write(off, n int64) {
	p.random.Read(p.live[off:][:n])
	p.send(peer.Command{Kind: peer.Write, Off: off, Len: n, Data: p.live[off:][:n], Seq: 1}, p.from, p.to)
}

func (p *realPair) point(nodes ...ids.Node) ids.ID {
	point := peer.SnapshotPoint{ID: ids.New()}
	p.send(peer.Command{Kind: peer.BeginSnapshot, Point: point}, nodes...)
	p.send(peer.Command{Kind: peer.PersistSnapshot, Point: point}, nodes...)

	return point.ID
}

// open returns a snapshot that is read from one node.
func (p *realPair) open(point ids.ID, n ids.Node) *Device {
	d := Open(Config{Volume: p.volume, Point: point, Nodes: func() []ids.Node { return []ids.Node{n} }, Sessions: p.all,
		Geometry: block.Geometry{Size: int64(len(p.live)), Logical: 512, Physical: 4096, MaxLen: 8 << 20}})
	p.t.Cleanup(d.Close)

	return d
}

func (p *realPair) expectCopy(point ids.ID, want []byte) {
	p.t.Helper()

	got := make([]byte, len(want))
	if err := p.open(point, p.to).ReadAt(p.t.Context(), got, 0); err != nil || !bytes.Equal(got, want) {
		p.t.Errorf("expected the copy to have the bytes of the snapshot, but it has others (error: %v)", err)
	}
}

// TestCopyByPatches: of the chunks in which a missed snapshot differs from the base, only those blocks are read and
// sent that the receiving replica has in neither the base nor the older snapshot.
func TestCopyByPatches(t *testing.T) {
	p := newRealPair(t, size)
	older := p.point(p.from, p.to)
	p.write(64<<10, 8192)
	p.write(76<<10, 4096)
	missed, want := p.point(p.from), bytes.Clone(p.live)
	p.write(64<<10, 16<<10)  // three of these blocks are only in the missed snapshot
	p.write(132<<10, 4096)   // this one is in the older snapshot, too
	p.write(512<<10, 96<<10) // a long range is sent as it is
	base := p.point(p.from, p.to)

	p.all[p.from].data.Store(0)
	p.all[p.to].data.Store(0)
	p.must(p.open(missed, p.from).CopyToReplica(t.Context(), CopyOptions{To: p.to, Base: base, Older: older,
		Remaining: func(int64) {}}))

	for id, n := range p.all {
		if got := n.data.Load(); got != 3*4096+96<<10 {
			t.Errorf("node %d: %d bytes were sent", id[0], got)
		}
	}
	p.expectCopy(missed, want)
}
