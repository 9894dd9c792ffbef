package datapath

import (
	"bytes"
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/replication/snapshot"
)

// read returns the data of a range of the volume.
func (x *mirrored) read(t testing.TB, off, n int64) []byte {
	b := make([]byte, n)
	for at := int64(0); at < n; at += 1 << 20 {
		part := b[at:min(at+1<<20, n)]
		r := &block.Request{Op: block.Read, Off: off + at, Len: int64(len(part)), Data: part}
		if err := do(x.m, r); err != nil {
			t.Fatal(err)
		}
	}
	return b
}

// writeCounter counts the bytes that are written, and can fail after a number of writes.
type writeCounter struct {
	block.Device
	written, left atomic.Int64
	stop          func()
}

func (c *writeCounter) Submit(r *block.Request) {
	if r.Op == block.Write || r.Op == block.Zero {
		c.written.Add(r.Len)
		if c.left.Add(-1) == 0 {
			c.stop()
		}
	}
	c.Device.Submit(r)
}

// TestRollback: a volume gets the content of a snapshot back, even if that takes two attempts. Only differing data is
// written, and the snapshots before and after do not change.
func TestRollback(t *testing.T) {
	x := openMirrored(t, small)
	rnd := rand.NewChaCha8([32]byte{4})
	old := make([]byte, small)
	rnd.Read(old[:small/2])
	for off := int64(0); off < small/2; off += 1 << 20 {
		x.write(t, old[off:][:1<<20], off)
	}
	monday := x.snapshotPoint(t)
	b := make([]byte, 64<<10)
	var changed int64
	for off := int64(0); off < small; off += small / 16 {
		rnd.Read(b)
		x.write(t, b[:20<<10], off+8192)
		changed += 20 << 10
	}
	if err := do(x.m, &block.Request{Op: block.Zero, Off: 1 << 20, Len: 128 << 10}); err != nil {
		t.Fatal(err)
	}
	changed += 128 << 10
	then := x.read(t, 0, small)
	before := x.snapshotPoint(t)
	d := x.snapshot(t, monday)
	apart, err := d.RollbackBytes(t.Context(), x.m)
	if err != nil || apart < changed || apart > 2*changed {
		t.Errorf("%d bytes may differ, where %d were changed: %v", apart, changed, err)
	}
	ctx, cancel := context.WithCancelCause(t.Context())
	crash := errors.New("crashed")
	c := &writeCounter{Device: x.m, stop: func() { cancel(crash) }}
	c.left.Store(7)
	if err := d.Rollback(ctx, c, snapshot.RollbackOptions{}); !errors.Is(err, crash) {
		t.Fatal(err)
	}
	var done atomic.Int64
	if err := d.Rollback(t.Context(), c,
		snapshot.RollbackOptions{Progress: func(n int64) { done.Add(n) }}); err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(x.read(t, 0, small), old) {
		t.Error("the volume is not what it was")
	}
	if n := c.written.Load(); n != changed {
		t.Errorf("%d bytes were written, where %d had been changed", n, changed)
	}
	if done.Load() < apart {
		t.Errorf("%d bytes were told to be done, of %d", done.Load(), apart)
	}
	for id, want := range map[*[16]byte][]byte{(*[16]byte)(&monday): old, (*[16]byte)(&before): then} {
		got := make([]byte, small)
		if err := x.snapshot(t, *id).ReadAt(t.Context(), got, 0); err != nil || !bytes.Equal(got, want) {
			t.Error("a snapshot is another than it was:", err)
		}
	}
}

// TestRollbackBehind: writes that a host had sent before it disconnected may still be under way. They end before
// anything is compared.
func TestRollbackBehind(t *testing.T) {
	x := openMirrored(t, small)
	old := bytes.Repeat([]byte("monday  "), small/8)
	for off := int64(0); off < small; off += 1 << 20 {
		x.write(t, old[off:][:1<<20], off)
	}
	monday := x.snapshotPoint(t)
	late := make(chan error, 1)
	x.m.Submit(&block.Request{Op: block.Zero, Len: small, Done: func(r *block.Request) { late <- r.Err }})
	err := x.snapshot(t, monday).Rollback(t.Context(), x.m, snapshot.RollbackOptions{})
	if err = errors.Join(err, <-late); err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(x.read(t, 0, small), old) {
		t.Error("the volume is not what it was")
	}
}

// BenchmarkRollback changes 5 % of a volume, in parts of 64 KiB, and measures how long it takes to roll back to the
// snapshot. The result is a multiple of the time that it takes to copy the same amount of data within the volume, 32
// parts at a time. Both are measured in turn, and the medians are compared.
func BenchmarkRollback(b *testing.B) {
	const size, part = 1 << 30, 64 << 10
	x := openMirrored(b, size)
	buf := make([]byte, 1<<20)
	rand.NewChaCha8([32]byte{5}).Read(buf)
	for off := int64(0); off < size; off += int64(len(buf)) {
		x.write(b, buf, off)
	}
	var places []int64
	for i, p := range rand.New(rand.NewPCG(1, 2)).Perm(size / part) {
		if i < size/part/20 {
			places = append(places, int64(p)*part)
		}
	}
	change := func(from int64) {
		next := make(chan int64)
		var work sync.WaitGroup
		for range 32 {
			work.Go(func() {
				for off := range next {
					x.write(b, x.read(b, (off+from)%size, part), off)
				}
			})
		}
		for _, off := range places {
			next <- off
		}
		close(next)
		work.Wait()
	}
	// The pause lets the logs finish their postponed work, so that neither measurement includes it.
	const pause = 300 * time.Millisecond
	var copying, back []time.Duration
	for b.Loop() {
		b.StopTimer()
		change(part / 2)
		time.Sleep(pause)
		begun := b.Elapsed()
		b.StartTimer()
		change(part / 4)
		b.StopTimer()
		copying = append(copying, b.Elapsed()-begun)
		id := x.snapshotPoint(b)
		change(part / 8)
		x.snapshotPoint(b) // a rollback makes such a snapshot point as well
		time.Sleep(pause)
		begun = b.Elapsed()
		b.StartTimer()
		if err := x.snapshot(b, id).Rollback(b.Context(), x.m, snapshot.RollbackOptions{}); err != nil {
			b.Fatal(err)
		}
		back = append(back, b.Elapsed()-begun)
	}
	median := func(list []time.Duration) float64 {
		slices.Sort(list)
		return float64(list[len(list)/2])
	}
	b.ReportMetric(median(back)/median(copying), "x-copying")
}
