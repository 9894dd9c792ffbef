package snapshot

import (
	"bytes"
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
	"github.com/pmsapp/pmsapp/replication/peer/peertest"
)

// node is a node that has a snapshot, or a part of it.
type node struct {
	*peertest.SessionBase
	data    []byte
	bad     []int64 // the blocks that it cannot read
	damaged bool    // its logs are corrupt: it does not know what differs
	sick    func() bool
	foreign bool // it is of another lineage, and has no other snapshot point to compare with
	lacks   bool // it does not have the snapshot whole
	// dense is the only range that differs, if it is not empty. If a response would have more than 256 MiB of it, the
	// node also names everything behind that.
	dense block.Extent
	away  atomic.Bool
	empty bool // its pool is unreachable
	asked atomic.Int32
}

func (n *node) Submit(c *peer.Call) {
	n.asked.Add(1)
	c.Response = peer.Response{}
	switch {
	case n.empty:
		c.Err = peer.ErrNoReplica
	case n.lacks, n.foreign && c.Kind == peer.SnapshotDiff:
		c.Err = peer.ErrInvalid
	case n.sick != nil && n.sick(), n.damaged && c.Kind != peer.ReadSnapshot,
		(c.Kind == peer.ReadSnapshot || c.Kind == peer.SnapshotChecksums || c.Kind == peer.SnapshotDigests) &&
			slices.ContainsFunc(n.bad, func(b int64) bool {
				return b*blockSize >= c.Off && b*blockSize < c.Off+c.Len
			}):
		c.Err = peer.ErrMedium
	case c.Kind == peer.ReadSnapshot:
		copy(c.Data, n.data[min(c.Off, size):])
	case c.Kind == peer.SnapshotDigests:
		b := make([]byte, c.Len)
		copy(b, n.data[min(c.Off, size):])
		c.Digests = peer.DigestsOf(b, peer.DigestBlock)
	case n.foreign: // it has data everywhere
		c.Extents = []peer.Extent{{Off: c.Off, Len: c.Len}}
	case n.dense.Len > 0:
		from, to := max(n.dense.Off, c.Off), min(n.dense.Off+n.dense.Len, c.Off+c.Len)
		if to-from > 256<<20 {
			to = c.Off + c.Len
		}
		if from < to {
			c.Extents = []peer.Extent{{Off: from, Len: to - from}}
		}
	default: // every other chunk differs
		for at := c.Off; at < c.Off+c.Len; at += 32 << 10 {
			if int64(len(c.Extents))+1 == c.MaxExtents {
				c.Extents = append(c.Extents, peer.Extent{Off: at, Len: c.Off + c.Len - at})
				break
			}
			c.Extents = append(c.Extents, peer.Extent{Off: at, Len: min(16<<10, c.Off+c.Len-at)})
		}
	}
	c.Done(c)
}

// cluster has the nodes to which a leader has sessions. It also acts as the mirror of the volume.
type cluster struct {
	order []ids.Node
	stale int // how many nodes, from the first on, are not in sync
	nodes map[ids.Node]*node
	gone  error // the mirror's response
}

func (c *cluster) Session(_ context.Context, n ids.Node) (peer.Session, error) {
	if c.nodes[n].away.Load() {
		return nil, peer.ErrLost
	}
	return c.nodes[n], nil
}

func (c *cluster) Geometry() block.Geometry { return block.Geometry{} }
func (c *cluster) Submit(r *block.Request)  { r.Err = c.gone; r.Done(r) }

const size = 1 << 20

func open(t *testing.T) (*cluster, *Device, []byte) {
	data := make([]byte, size)
	rand.NewChaCha8([32]byte{1}).Read(data)
	c := &cluster{nodes: map[ids.Node]*node{}}
	for range 3 {
		id := ids.NewNode()
		c.order = append(c.order, id)
		c.nodes[id] = &node{SessionBase: peertest.NewSessionBase(peer.FenceReport{}), data: data}
	}
	d := Open(Config{Volume: ids.NewVolume(), Point: ids.New(), Nodes: func() []ids.Node { return c.order },
		Members:  func() []ids.Node { return c.order[c.stale:] },
		Sessions: c, Live: c, Hold: 30 * time.Second, Geometry: block.Geometry{Size: size, Logical: 512, Physical: 4096,
			MaxLen: 8 << 20}})
	t.Cleanup(d.Close)
	return c, d, data
}

func do(d *Device, r block.Request) *block.Request {
	done := make(chan struct{})
	r.Done = func(*block.Request) { close(done) }
	d.Submit(&r)
	<-done
	return &r
}

func (c *cluster) node(i int) *node { return c.nodes[c.order[i]] }

// TestRead: as long as the best node has the bytes, only that node is asked. What it cannot read is read from the
// other nodes, each of which may have only a part.
func TestRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, d, data := open(t)
		read := func(what string, want error) {
			t.Helper()
			b := make([]byte, size-512)
			r := do(d, block.Request{Op: block.Read, Off: 512, Len: size - 512, Data: b})
			if !errors.Is(r.Err, want) || want == nil && !bytes.Equal(b, data[512:]) {
				t.Errorf("%s: %v", what, r.Err)
			}
		}
		read("all have it", nil)
		if c.node(1).asked.Load()+c.node(2).asked.Load() > 0 {
			t.Error("others were asked than the best")
		}
		c.node(0).bad, c.node(1).bad, c.node(2).lacks = []int64{3, 9}, []int64{4, 200}, true
		read("each can read some", nil)
		c.node(1).bad = []int64{9}
		read("nobody can read a block", block.ErrMedium)
		c.node(0).away.Store(true)
		asked := c.node(1).asked.Load()
		c.node(1).bad = nil
		read("one is away", nil)
		if c.node(1).asked.Load() == asked {
			t.Error("the other was not asked")
		}
		c.node(1).away.Store(true)
		begun := time.Now()
		read("nobody is there that has it", block.ErrHeld)
		if took := time.Since(begun); took < 30*time.Second || took > 31*time.Second {
			t.Error("it was held for", took)
		}
		go func() {
			time.Sleep(5 * time.Second)
			c.node(1).away.Store(false)
		}()
		read("one comes back", nil)
		for i := range c.order {
			c.node(i).away.Store(false)
			c.node(i).lacks = true
		}
		read("nobody has it whole", block.ErrMedium)
		c.node(2).empty = true
		read("a pool is away that may have it", block.ErrHeld)
	})
}

// TestGuards: a snapshot cannot be changed. A node that does not serve the volume any more gives no response, and
// neither does a Device that was closed.
func TestGuards(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, d, data := open(t)
		b := make([]byte, 4096)
		for _, op := range []block.Op{block.Write, block.Zero, block.Update} {
			if r := do(d, block.Request{Op: op, Len: 4096, Data: b}); !errors.Is(r.Err, ErrReadOnly) {
				t.Error(op, r.Err)
			}
		}
		for _, r := range []block.Request{{Off: size}, {Off: 100}, {Off: -4096}} {
			r.Op, r.Len, r.Data = block.Read, 4096, b
			if r := do(d, r); !errors.Is(r.Err, block.ErrRange) {
				t.Error(r.Off, r.Err)
			}
		}
		c.gone = block.ErrEnded
		for _, n := range []int64{0, 4096} {
			if r := do(d, block.Request{Op: block.Read, Len: n, Data: b[:n]}); !errors.Is(r.Err, block.ErrEnded) {
				t.Error("a stale answer:", n, r.Err)
			}
		}
		c.gone = nil
		if r := do(d, block.Request{Op: block.Read, Len: 4096, Data: b}); r.Err != nil || !bytes.Equal(b, data[:4096]) {
			t.Error(r.Err)
		}
		for i := range c.order {
			c.node(i).away.Store(true)
		}
		held := make(chan error, 1)
		d.Submit(&block.Request{Op: block.Read, Len: 4096, Data: b, Done: func(r *block.Request) { held <- r.Err }})
		synctest.Wait()
		d.Close()
		if err := <-held; !errors.Is(err, block.ErrEnded) {
			t.Error("held:", err)
		}
		if r := do(d, block.Request{Op: block.Read, Len: 4096, Data: b}); !errors.Is(r.Err, block.ErrEnded) {
			t.Error("closed:", r.Err)
		}
	})
}

// TestDiffOfStale: a replica that has missed writes is not asked how the snapshot differs from the current volume. If
// no other replica has the snapshot, everything may differ.
func TestDiffOfStale(t *testing.T) {
	c, d, _ := open(t)
	diff := func(base ids.ID) (n int64) {
		t.Helper()
		if err := d.Diff(t.Context(), base, 0, size,
			func(x block.Extent) error { n += x.Len; return nil }); err != nil {
			t.Error(err)
		}
		return n
	}
	c.stale = 2
	if n := diff(ids.ID{}); n != size/2 || c.node(0).asked.Load()+c.node(1).asked.Load() > 0 ||
		c.node(2).asked.Load() == 0 {
		t.Errorf("%d bytes; the stale ones were asked %d and %d times", n, c.node(0).asked.Load(),
			c.node(1).asked.Load())
	}
	c.node(2).lacks = true
	if n := diff(ids.ID{}); n != size || c.node(0).asked.Load() > 0 {
		t.Errorf("%d bytes may differ, of %d", n, size)
	}
	if n := diff(ids.New()); n != size/2 || c.node(0).asked.Load() == 0 {
		t.Errorf("%d bytes differ between snapshots: any replica that has them knows", n)
	}
	c.stale, c.gone = 0, block.ErrEnded
	if err := d.Diff(t.Context(), ids.ID{}, 0, size, func(block.Extent) error { return nil }); !errors.Is(err, c.gone) {
		t.Error("another leader's writes are missing:", err)
	}
}

// TestChanged: a backup reads everything if only a node that is offline has its base. It waits for that node once.
func TestChanged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, d, _ := open(t)
		changed := func(what string, want int64, wantErr error, least, most time.Duration) {
			t.Helper()
			named, begun := int64(0), time.Now()
			err := d.Changed(t.Context(), ids.New(), 0, size, func(x block.Extent) error { named += x.Len; return nil })
			if took := time.Since(begun); named != want || !errors.Is(err, wantErr) || took < least || took > most {
				t.Errorf("%s: %d bytes after %v: %v", what, named, took, err)
			}
		}
		c.order = c.order[:2]
		c.node(1).foreign = true
		changed("the base is there", size/2, nil, 0, 0)

		c.node(0).away.Store(true)
		c.node(1).away.Store(true)
		changed("nobody is there", 0, block.ErrHeld, 30*time.Second, time.Minute)
		time.AfterFunc(20*time.Second, func() { c.node(0).away.Store(false) })
		changed("the node with both comes back", size/2, nil, 20*time.Second, 21*time.Second)

		c.node(0).away.Store(true)
		c.node(1).away.Store(false)
		changed("only the base is away", size, nil, failurePenalty, failurePenalty+time.Second)
		changed("the next question", size, nil, 0, 0)
	})
}

// TestDiff: ranges are returned in ascending order. They are exact, even if there are very many.
func TestDiff(t *testing.T) {
	c, d, _ := open(t)
	const end = 1 << 30
	n, at := 0, int64(0)
	if err := d.Diff(t.Context(), ids.ID{}, 0, end, func(x block.Extent) error {
		if x != (block.Extent{Off: at, Len: 16 << 10}) {
			t.Fatal(x, at)
		}
		n, at = n+1, at+32<<10
		return nil
	}); err != nil || n != end>>15 {
		t.Error(n, err)
	}
	dense := block.Extent{Off: 1<<40 + 16<<10, Len: 3 << 30}
	for i := range c.order {
		c.node(i).dense = dense
	}
	next := dense.Off
	if err := d.Diff(t.Context(), ids.ID{}, 0, 4<<40, func(x block.Extent) error {
		if x.Off != next {
			t.Errorf("%d bytes at %d, not at %d", x.Len, x.Off, next)
		}
		next = x.Off + x.Len
		return nil
	}); err != nil || next != dense.Off+dense.Len {
		t.Errorf("where much differs in one place, all does up to %d: %v", next, err)
	}
	for i := range c.order {
		c.node(i).dense = block.Extent{}
	}
	stop := errors.New("enough")
	if err := d.Data(t.Context(), 0, end, func(block.Extent) error { return stop }); err != stop {
		t.Error(err)
	}
	for i := range c.order {
		c.node(i).damaged = true
	}
	var got []block.Extent
	err := d.Data(t.Context(), 0, size, func(x block.Extent) error { got = append(got, x); return nil })
	if err != nil || !slices.Equal(got, []block.Extent{{Len: size}}) {
		t.Error("what nobody knows is data:", got, err)
	}
}

// copyTarget is a node to which a snapshot is copied.
type copyTarget struct {
	*peertest.SessionBase
	data   []byte
	bad    []block.Extent
	filled int64
	next   int64 // it has everything before this offset already
	ended  int   // how often it got EndSnapshotCopy
}

func (n *copyTarget) Submit(c *peer.Call) {
	switch c.Response = (peer.Response{}); c.Kind {
	case peer.BeginSnapshotCopy:
		if n.bad = nil; n.next < c.Len {
			c.Extents = []peer.Extent{{Off: n.next, Len: c.Len - n.next}}
		}
	case peer.EndSnapshotCopy:
		n.ended++
	case peer.PoisonSnapshotCopy:
		n.bad = append(n.bad, block.Extent{Off: c.Off, Len: c.Len})
	case peer.FillSnapshotCopy:
		n.filled += c.Len
		copy(n.data[min(c.Off, size):], c.Data)
	case peer.ContinueSnapshotCopy: // It has sent no digests, so the patch has all blocks.
		n.filled += c.Len
		blocks := c.Patch.Blocks
		for _, x := range c.Patch.Ranges {
			copy(n.data[min(x.Off, size):], blocks[:x.Len])
			blocks = blocks[x.Len:]
		}
	}
	c.Done(c)
}

// brought is a cluster with an additional node, which lacks the snapshot.
type brought struct {
	*cluster
	id ids.Node
	to *copyTarget
}

func (b *brought) Session(ctx context.Context, n ids.Node) (peer.Session, error) {
	if n == b.id {
		return b.to, nil
	}
	return b.cluster.Session(ctx, n)
}

// bringing returns the node that lacks the snapshot, and a function that copies the snapshot to it. The function
// returns the ranges that were reported as unreadable.
func bringing(t *testing.T, c *cluster, d *Device) (to *copyTarget, bring func() ([]block.Extent, error)) {
	b := &brought{c, ids.NewNode(), &copyTarget{SessionBase: peertest.NewSessionBase(peer.FenceReport{}),
		data: make([]byte,
			size)}}
	d.cfg.Sessions = b
	return b.to, func() (progress []block.Extent, err error) {
		err = d.CopyToReplica(t.Context(), CopyOptions{To: b.id, Base: ids.New(), Remaining: func(int64) {},
			Wait:       func(context.Context, int64) error { time.Sleep(time.Second); return nil },
			Unreadable: func(x block.Extent) { progress = append(progress, x) }})
		return progress, err
	}
}

// TestCopySome: what one node cannot read of a snapshot is read from another one. What no node can read is reported,
// and everything else is copied.
func TestCopySome(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, d, data := open(t)
		to, bring := bringing(t, c, d)
		for i, n := range c.order {
			c.nodes[n].bad = []int64{8, 9, 32 + int64(i)} // these blocks are in chunks that differ
		}
		progress, err := bring()
		if err != nil {
			t.Fatal(err)
		}
		want := []block.Extent{{Off: 8 * blockSize, Len: 2 * blockSize}}
		if !slices.Equal(progress, want) || !slices.Equal(to.bad, want) {
			t.Errorf("nobody can read %v; told %v", to.bad, progress)
		}
		to.has(t, data, 8, 9)
		for _, n := range c.order {
			c.nodes[n].foreign, c.nodes[n].bad = true, nil
		}
		if _, err := bring(); err != nil || !bytes.Equal(to.data, data) {
			t.Error("nobody has the other cut, so all may differ:", err)
		}
		for _, n := range c.order {
			c.nodes[n].lacks = true
		}
		if _, err := bring(); err == nil {
			t.Error("nobody has it, and it was brought")
		}
	})
}

// has checks that everything that differs was copied, which is every other chunk, except for the blocks in but.
func (n *copyTarget) has(t *testing.T, data []byte, but ...int64) {
	t.Helper()
	for at := int64(0); at < size; at += 32 << 10 {
		for i := at; i < at+16<<10; i += blockSize {
			right := data[i:][:blockSize]
			if slices.Contains(but, i/blockSize) {
				right = make([]byte, blockSize)
			}
			if !bytes.Equal(n.data[i:][:blockSize], right) {
				t.Error("something else arrived at", i)
			}
		}
	}
}

// TestCopyOfFailingDisk: a disk fails to read anything for a while, but has lost nothing. The new replica must not get
// medium errors for that, even if another node can read a part of the snapshot in the meantime.
func TestCopyOfFailingDisk(t *testing.T) {
	for _, lasts := range []time.Duration{2 * time.Second, 10 * time.Minute} {
		for _, others := range []bool{false, true} {
			synctest.Test(t, func(t *testing.T) {
				c, d, data := open(t)
				to, bring := bringing(t, c, d)
				begun := time.Now()
				c.node(0).sick = func() bool {
					now := time.Since(begun)
					return now > 5*time.Second && now < 5*time.Second+lasts
				}
				c.node(1).bad, c.node(1).lacks, c.node(2).lacks = []int64{48, 80}, !others, true
				for tries := 0; ; tries++ {
					progress, err := bring()
					if len(progress) > 0 || tries == 1000 {
						t.Fatalf("%v cannot be read: %v", progress, err)
					}
					if err == nil {
						break
					}
					time.Sleep(time.Second)
				}
				if len(to.bad) > 0 {
					t.Error("it was given up:", to.bad)
				}
				to.has(t, data)
			})
		}
	}
}

// TestCopyGoesOn: disks fail to read something for a moment. It is read a little later, and nothing is copied twice
// because of that.
func TestCopyGoesOn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, d, data := open(t)
		to, bring := bringing(t, c, d)
		begun := time.Now()
		for i := range c.order {
			c.node(i).sick = func() bool { return time.Since(begun).Truncate(10*time.Second) == 10*time.Second }
		}
		if progress, err := bring(); err != nil || len(progress) > 0 || len(to.bad) > 0 || to.filled > size/2 {
			t.Errorf("%d bytes were brought, nobody can read %v: %v", to.filled, progress, err)
		}
		to.has(t, data)
	})
}

// TestCopyOfCorrupt: a node with corrupt logs is not used as a source. That is noticed before much was read and
// written.
func TestCopyOfCorrupt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, d, _ := open(t)
		to, bring := bringing(t, c, d)
		for i := range c.order {
			c.node(i).damaged = true
		}
		if _, err := bring(); !errors.Is(err, block.ErrMedium) || to.filled > 0 {
			t.Errorf("%d bytes were brought: %v", to.filled, err)
		}
		for i := range c.order {
			c.node(i).damaged, c.node(i).dense = false, block.Extent{Len: 1 << 30}
			c.node(i).sick = func() bool { return to.filled > 0 }
		}
		d.cfg.Geometry.Size = 1 << 30
		if _, err := bring(); !errors.Is(err, block.ErrMedium) || to.filled > maxUnreadable+8*copyStep {
			t.Errorf("%d bytes were brought: %v", to.filled, err)
		}
	})
}

// TestCopyFrom: a snapshot is copied from a replica of another lineage, which cannot compare it with anything. Nodes
// on which the snapshot is corrupt are not asked.
func TestCopyFrom(t *testing.T) {
	c, d, data := open(t)
	to, bring := bringing(t, c, d)
	c.node(0).foreign, c.node(1).damaged, c.node(2).damaged = true, true, true
	d.cfg.Nodes = func() []ids.Node { return c.order[:1] }
	if _, err := bring(); err != nil || !bytes.Equal(to.data, data) || c.node(1).asked.Load() > 0 {
		t.Error(err)
	}
}

// TestCopyEnd: everything was copied, but the session was lost before EndSnapshotCopy.
func TestCopyEnd(t *testing.T) {
	c, d, _ := open(t)
	to, bring := bringing(t, c, d)
	to.next = size
	if _, err := bring(); err != nil || to.filled > 0 || to.ended != 1 {
		t.Errorf("%d bytes came, and %d ends: %v", to.filled, to.ended, err)
	}
}

// TestCopyOfBad: the only blocks that differ cannot be read on any node. The nodes can read other blocks, so no disk
// has failed as a whole, and these blocks count as lost.
func TestCopyOfBad(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, d, _ := open(t)
		_, bring := bringing(t, c, d)
		for i := range c.order {
			c.node(i).dense = block.Extent{Off: 16 << 10, Len: 16 << 10}
			c.node(i).bad = []int64{4, 5, 6, 7}
		}
		if progress, err := bring(); err != nil || !slices.Equal(progress, []block.Extent{c.node(0).dense}) {
			t.Error(progress, err)
		}
		for i := range c.order {
			c.node(i).bad = append(c.node(i).bad, 0, size/2/blockSize, size/blockSize-1)
		}
		if _, err := bring(); !errors.Is(err, block.ErrMedium) {
			t.Error("nothing can be read at all, and it counts as lost:", err)
		}
	})
}
