package datapath

import (
	"bytes"
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/seed"
	"github.com/pmsapp/pmsapp/replication/peer"
	"github.com/pmsapp/pmsapp/replication/snapshot"
)

// dropPoint drops a snapshot point on all replicas.
func (x *mirrored) dropPoint(t testing.TB, id ids.ID) {
	for _, s := range x.all {
		done := make(chan error, 1)
		s.Submit(&peer.Call{Done: func(c *peer.Call) { done <- c.Err },
			Kind: peer.DropSnapshot, Volume: x.volume.ID, Point: peer.SnapshotPoint{ID: id}})

		if err := <-done; err != nil {
			t.Fatal(err)
		}
	}
}

func (x *mirrored) zero(t testing.TB, off, n int64) {
	if err := do(x.m, &block.Request{Op: block.Zero, Off: off, Len: n}); err != nil {
		t.Fatal(err)
	}
}

// fill writes a byte to a range of whole MiB.
func (x *mirrored) fill(t testing.TB, from, to int64, value byte) {
	for at := from; at < to; at++ {
		x.write(t, bytes.Repeat([]byte{value}, 1<<20), at<<20)
	}
}

// TestRollbackInPlaceKeepsAllOtherSnapshots writes, discards, makes snapshots and rolls back at random. Most rollbacks
// are interrupted first.
func TestRollbackInPlaceKeepsAllOtherSnapshots(t *testing.T) {
	const size = 4 << 20

	x, rnd := openMirrored(t, size), seed.Rand(t)
	content := map[ids.ID][]byte{}
	var points []ids.ID

	for range 6 {
		for range 3 {
			points = append(points, x.snapshotPoint(t))
			content[points[len(points)-1]] = x.read(t, 0, size)

			for range 6 {
				off := rnd.Int64N(size/512) * 512
				n := min(size-off, 512+rnd.Int64N(1024)*512)

				if rnd.IntN(3) == 0 {
					x.zero(t, off, n)
				} else {
					x.write(t, bytes.Repeat([]byte{byte(1 + rnd.IntN(255))}, int(n)), off)
				}
			}
		}

		at := rnd.IntN(len(points))
		target, newer := points[at], points[at+1:]
		points = points[: at+1 : at+1]

		for _, id := range newer {
			if rnd.IntN(4) == 0 {
				points = append(points, id)
			} else {
				x.dropPoint(t, id)
			}
		}

		x.rollBackTwice(t, target, points[len(points)-1], 1+rnd.Int64N(8))
		if !bytes.Equal(x.read(t, 0, size), content[target]) {
			t.Fatal("expected the content of the target, but the volume differs")
		}

		for i, id := range points {
			got := make([]byte, size)
			if err := x.snapshot(t, id).ReadAt(t.Context(), got, 0); err != nil || !bytes.Equal(got, content[id]) {
				t.Fatalf("expected that snapshot %d of %d is unchanged, but it differs: %v", i, len(points), err)
			}
		}

		left, err := x.snapshot(t, target).RollbackBytes(t.Context(), x.m)
		if err != nil || (left != 0 && len(points) == at+1) {
			t.Fatalf("expected no old bytes after the target, got %d bytes and %v", left, err)
		}
	}
}

// rollBackTwice rolls back in place. The first attempt is cancelled after some writes.
func (x *mirrored) rollBackTwice(t *testing.T, target, newestKept ids.ID, writes int64) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()

	counter := &writeCounter{Device: x.m, stop: cancel}
	counter.left.Store(writes)
	d := x.snapshot(t, target)

	err := d.RollbackInPlace(ctx, counter, newestKept, snapshot.RollbackOptions{})
	if errors.Is(err, context.Canceled) {
		err = d.RollbackInPlace(t.Context(), x.m, newestKept, snapshot.RollbackOptions{})
	}

	if err != nil {
		t.Fatal(err)
	}
}

func TestRollbackInPlaceWaitsForEarlierWrites(t *testing.T) {
	x := openMirrored(t, 8<<20)
	x.fill(t, 0, 8, 1)
	target := x.snapshotPoint(t)

	late := make(chan error, 1)
	x.m.Submit(&block.Request{Op: block.Zero, Len: 8 << 20, Done: func(r *block.Request) { late <- r.Err }})

	err := x.snapshot(t, target).RollbackInPlace(t.Context(), x.m, target, snapshot.RollbackOptions{})
	if err = errors.Join(err, <-late); err != nil {
		t.Fatal(err)
	}

	if !bytes.Equal(x.read(t, 0, 8<<20), bytes.Repeat([]byte{1}, 8<<20)) {
		t.Error("expected the content of the target, but the volume differs")
	}
}

// barrierWatch is a volume that notes when it has got the barrier, a Map request for all of it.
type barrierWatch struct {
	block.Device
	isSettled atomic.Bool // no member was pruned since the last barrier
}

func (w *barrierWatch) Submit(r *block.Request) {
	if r.Op == block.Map && r.Most == 1 && r.Len == w.Geometry().Size {
		w.isSettled.Store(true)
	}

	w.Device.Submit(r)
}

// diffWatch is a member that counts how often it is asked for differences between a pruning and the next barrier.
type diffWatch struct {
	peer.Session
	volume *barrierWatch
	early  *atomic.Int32
}

func (w diffWatch) Submit(c *peer.Call) {
	if c.Kind == peer.Prune {
		w.volume.isSettled.Store(false)
	}

	if c.Kind == peer.SnapshotDiff && !w.volume.isSettled.Load() {
		w.early.Add(1)
	}

	w.Session.Submit(c)
}

// TestEachPassBeginsWithTheBarrier: pruning shortens the differences of a member, and only one member is asked.
func TestEachPassBeginsWithTheBarrier(t *testing.T) {
	x := openMirrored(t, 2<<20)
	x.fill(t, 0, 2, 1)
	target := x.snapshotPoint(t)
	x.fill(t, 0, 1, 2)
	x.zero(t, 1<<20, 1<<20)

	volume, early, watched := &barrierWatch{Device: x.m}, new(atomic.Int32), sessions{}
	for node, session := range x.all {
		watched[node] = diffWatch{session, volume, early}
	}
	x.all = watched

	err := x.snapshot(t, target).RollbackInPlace(t.Context(), volume, target, snapshot.RollbackOptions{})
	if err != nil || early.Load() > 0 {
		t.Errorf("expected a barrier before each query for differences, got %d without, and %v", early.Load(), err)
	}
}

// writeOrder records the offsets of writes.
type writeOrder struct {
	block.Device
	mu      sync.Mutex
	offsets []int64
}

func (w *writeOrder) Submit(r *block.Request) {
	if r.Op == block.Write || r.Op == block.Zero {
		w.mu.Lock()
		w.offsets = append(w.offsets, r.Off)
		w.mu.Unlock()
	}

	w.Device.Submit(r)
}

// TestRangesThatReturnSpaceComeFirst: the new MiB 0 and the overwritten MiB 1 cost space because a snapshot stays, and
// MiB 2 because it was deleted.
func TestRangesThatReturnSpaceComeFirst(t *testing.T) {
	x := openMirrored(t, 5<<20)
	x.fill(t, 1, 4, 1)
	target := x.snapshotPoint(t)
	x.fill(t, 0, 2, 2)
	locked := x.snapshotPoint(t)
	x.zero(t, 2<<20, 1<<20)
	x.fill(t, 3, 5, 2)

	order := &writeOrder{Device: x.m}

	err := x.snapshot(t, target).RollbackInPlace(t.Context(), order, locked, snapshot.RollbackOptions{})
	if err != nil {
		t.Fatal(err)
	}

	hasCostSpace := false
	for _, off := range order.offsets {
		if hasCostSpace && off >= 3<<20 {
			t.Fatalf("expected the last 2 MiB to go back first, got the offsets %v", order.offsets)
		}

		hasCostSpace = off < 3<<20
	}
}

// tightPool is a session whose pool has little free space. Each write takes space until the next pruning.
type tightPool struct {
	peer.Session
	free            int64
	written, pruned *atomic.Int64
	mostBorrowed    *atomic.Int64
	pruneErr        error
}

func (p tightPool) Submit(c *peer.Call) {
	borrowed := p.written.Load() - p.pruned.Load()
	p.mostBorrowed.Store(max(p.mostBorrowed.Load(), borrowed))

	switch {
	case c.Kind == peer.Prune && p.pruneErr != nil:
		c.Response = peer.Response{Err: p.pruneErr}
		c.Done(c)
	case c.Kind == peer.EstimateRollback:
		c.Response = peer.Response{RollbackSpace: peer.RollbackSpace{Size: 1 << 30, Free: p.free - borrowed}}
		c.Done(c)
	case c.Kind == peer.Prune:
		p.pruned.Store(p.written.Load())
		p.Session.Submit(c)
	default:
		p.Session.Submit(c)
	}
}

func TestRoundsBorrowAQuarterOfTheFreeSpace(t *testing.T) {
	const size, free = 24 << 20, 32 << 20

	x := openMirrored(t, size)
	x.fill(t, 0, size>>20, 1)
	target := x.snapshotPoint(t)
	x.zero(t, 0, size)

	counter := &writeCounter{Device: x.m}
	pool := tightPool{x.all[x.nodes[1]], free, &counter.written, new(atomic.Int64), new(atomic.Int64), nil}
	x.all = sessions{x.nodes[0]: x.all[x.nodes[0]], x.nodes[1]: pool}

	err := x.snapshot(t, target).RollbackInPlace(t.Context(), counter, target, snapshot.RollbackOptions{})
	if most := pool.mostBorrowed.Load(); err != nil || most == 0 || most > free/4 {
		t.Errorf("expected that at most %d bytes are borrowed, got %d and %v", free/4, most, err)
	}

	if !bytes.Equal(x.read(t, 0, size), bytes.Repeat([]byte{1}, size)) {
		t.Error("expected the content of the target, but the volume differs")
	}
}

func TestMemberThatCannotPruneKeepsFreeSpace(t *testing.T) {
	const size, free = 24 << 20, 16 << 20

	x := openMirrored(t, size)
	x.fill(t, 0, size>>20, 1)
	target := x.snapshotPoint(t)
	x.zero(t, 0, size)

	counter := &writeCounter{Device: x.m}
	pool := tightPool{x.all[x.nodes[1]], free, &counter.written, new(atomic.Int64), new(atomic.Int64), peer.ErrMedium}
	x.all = sessions{x.nodes[0]: x.all[x.nodes[0]], x.nodes[1]: pool}

	err := x.snapshot(t, target).RollbackInPlace(t.Context(), counter, target, snapshot.RollbackOptions{})
	if written := counter.written.Load(); !errors.Is(err, block.ErrNoSpace) || written >= free {
		t.Errorf("expected ErrNoSpace before the pool is full, got %v after %d bytes", err, written)
	}
}
