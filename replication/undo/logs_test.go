package undo

import (
	"context"
	"errors"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/sim"
)

// bench is a machine that does only what the test asks for.
type bench struct {
	*testing.T
	*machine
}

func newBench(t *testing.T) bench { return newWatchedBench(t, &lockOrder{}) }

// newWatchedBench lets a test with many rounds pass nil, because checking the order of locks takes most of the time.
func newWatchedBench(t *testing.T, watch lockWatch) bench {
	b := bench{t, newMachine(1)}
	b.watch = watch
	data := make([]byte, liveSize)
	fill(data, 77)
	put(b.d.live, 0, data)
	b.must(b.open())
	return b
}

func (b bench) must(err error) {
	b.Helper()
	if err != nil {
		b.Fatal(err)
	}
}

// put writes a value to some chunks, as a replica does.
func (b bench) put(v uint64, pieces ...int64) {
	b.Helper()
	for _, p := range pieces {
		data := make([]byte, Chunk)
		fill(data, v)
		if !b.l.IsSaved(p*Chunk, Chunk) {
			b.must(b.l.Save(Range{Off: p * Chunk, Len: Chunk}))
		}
		b.must(b.live.WriteAt(data, p*Chunk))
	}
	b.must(b.live.Flush())
}

// snap makes a snapshot.
func (b bench) snap() ids.ID {
	b.Helper()
	b.must(b.cut())
	id := b.begun
	b.must(b.commit())
	return id
}

func (b bench) maintain() {
	b.Helper()
	b.must(b.l.Maintain(context.Background()))
}

func (b bench) again() {
	b.Helper()
	b.must(errors.Join(b.l.Close(), b.machine.open()))
}

// TestUnreadableNewest: while the newest log cannot be read, old bytes are still kept. So its snapshot is whole when
// the log can be read again.
func TestUnreadableNewest(t *testing.T) {
	b := newBench(t)
	b.hurt = true
	id := b.snap()
	f := b.d.names[nameOf(b.l.newest.number)]
	at := int64(Chunk)
	was := slices.Clone(f.Read(at, sectorSize))
	put(f, at, make([]byte, sectorSize-1))
	put(f, at+8, []byte{1})
	b.again()
	if _, err := b.l.Snapshot(id); !errors.Is(err, ErrNoPoint) {
		t.Fatal(err)
	}
	b.put(5, 3)
	put(f, at, was)
	b.hurt = false
	for range 2 {
		b.again()
		b.maintain()
	}
}

// TestUnreadableForNow: a log cannot be read when the logs are opened. When it can be read, it is there as before, even
// if it is the newest one. If it can never be read, it prevents the other logs from being maintained only for a while.
func TestUnreadableForNow(t *testing.T) {
	for _, heals := range []bool{true, false} {
		for _, which := range []int{1, 2} {
			synctest.Test(t, func(t *testing.T) {
				b := newBench(t)
				var all []ids.ID
				for p := range int64(3) {
					all = append(all, b.snap())
					b.put(uint64(p)+1, 0, p+1)
				}
				b.maintain()
				name := nameOf(b.l.logs[all[which]].number)
				b.hurt, b.d.sick = true, name
				b.again()
				b.put(9, 0, 1, 2, 3, 4)
				b.maintain()
				if b.d.names[name] == nil {
					t.Fatal("what could not be read for a moment is gone")
				}
				if n, err := b.l.ReclaimableBytes(t.Context(), all[0]); n != 0 || err != nil || b.l.ReadError() == nil {
					t.Error("it promises room, and removes nothing for now:", n, err)
				}
				if heals {
					b.d.sick = ""
					time.Sleep(retryAfter)
					b.maintain()
					b.hurt = false
					b.must(b.checkAll())
					b.again()
					b.must(b.checkAll())
					return
				}
				for range corruptAfter / retryAfter {
					b.woken.Store(false)
					time.Sleep(retryAfter + time.Second)
					if !b.woken.Load() {
						t.Fatal("nobody tries again")
					}
					b.maintain()
				}
				if b.d.names[name] != nil {
					t.Error("it stays for ever")
				}
				b.must(b.check(all[2]))
			})
		}
	}
}

// lostSync is a disk on which one removal fails to become durable.
type lostSync struct {
	Disk
	removed, failed bool
}

func (d *lostSync) Remove(name string) error {
	d.removed = true
	return d.Disk.Remove(name)
}

func (d *lostSync) Sync() error {
	if d.removed && !d.failed {
		d.failed = true
		return syscall.EIO
	}
	return d.Disk.Sync()
}

// TestRemovalFails: if a file cannot be removed for a moment, everything else is maintained all the same.
func TestRemovalFails(t *testing.T) {
	b := newBench(t)
	var all []ids.ID
	for p := range int64(5) {
		all = append(all, b.snap())
		b.put(uint64(p)+1, 0, p+1)
	}
	b.maintain()
	for _, id := range all[:2] {
		put(b.d.names[nameOf(b.l.logs[id].number)], 0, make([]byte, 2*blockSize))
	}
	b.hurt = true
	b.again()
	d := &lostSync{Disk: b.l.disk}
	b.l.disk = d
	if err := b.l.Maintain(t.Context()); err == nil || !d.failed {
		t.Fatal("the disk has not failed:", err)
	}
	name := nameOf(b.l.logs[all[2]].number)
	b.l.Drop(all[2])
	delete(b.names, all[2])
	b.maintain()
	if b.d.names[name] != nil {
		t.Error("what nobody wants stays")
	}
	b.must(b.checkAll())
}

// TestMergeOfUnreadable: while the disk fails to read one of two logs, they are not merged, since old bytes would be
// lost. That is so each time when the disk fails.
func TestMergeOfUnreadable(t *testing.T) {
	for _, which := range []int{0, 1} {
		synctest.Test(t, func(t *testing.T) {
			b := newBench(t)
			var all []ids.ID
			for p := range int64(4) {
				all = append(all, b.snap())
				b.put(uint64(p)+1, 0, p+1)
			}
			b.maintain()
			for i := 1; i < 3; i++ {
				b.d.sick = nameOf(b.l.logs[all[which*i]].number)
				b.l.Drop(all[i])
				delete(b.names, all[i])
				if err := b.l.Maintain(t.Context()); !errors.Is(err, ErrUnreadable) {
					t.Error("it is joined:", err)
				}
				if n, err := b.l.ReclaimableBytes(t.Context(), all[i]); n != 0 || err != nil {
					t.Error("it promises room for now:", n, err)
				}
				b.d.sick = ""
				time.Sleep(retryAfter)
				b.maintain()
				b.must(b.checkAll())
				if len(b.l.logs) != 4-i {
					t.Error("it is not joined")
				}
				time.Sleep(time.Hour)
			}
		})
	}
}

// TestMergeOfBadBlock: if a block can never be read, only that block is lost, and not its neighbours.
func TestMergeOfBadBlock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t)
		first := b.snap()
		b.put(1, 0)
		second := b.snap()
		b.put(2, 2)
		b.snap()
		b.maintain()
		x := b.l.logs[second]
		b.must(b.l.withCursor(x, func(c *cursor) error {
			e, _ := c.peek()
			b.d.sick, b.d.sickAt = nameOf(x.number), Range{Off: int64(e.slot)*Chunk + blockSize, Len: blockSize}
			return nil
		}))
		b.l.Drop(second)
		delete(b.names, second)
		for range 10 {
			if err := b.l.Maintain(t.Context()); !errors.Is(err, ErrUnreadable) {
				t.Fatal("it is joined:", err)
			}
			time.Sleep(retryAfter)
		}
		b.maintain()
		if len(b.l.logs) != 2 {
			t.Error("it is not joined")
		}
		for i := range int64(blocksPerChunk) {
			if _, err := b.reads(first, 2*Chunk+i*blockSize, blockSize); (err != nil) != (i == 1) {
				t.Error(i, err)
			}
		}
	})
}

// TestFinalizeOfUnreadable: while the entries of a log cannot be read, it gets no table.
func TestFinalizeOfUnreadable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t)
		id := b.snap()
		b.put(1, 0, 1, 2, 3, 4, 5, 6, 7, 8, 9)
		b.snap()
		b.put(2, 0)
		b.d.sick, b.d.sickAt = nameOf(b.l.logs[id].number), Range{Off: b.l.opt.geo.stepOffset(1), Len: blockSize}
		if err := b.l.Maintain(t.Context()); !errors.Is(err, ErrUnreadable) {
			t.Error(err)
		}
		if n, err := b.l.Free(t.Context(), ids.ID{}); n != 0 || err != nil {
			// Free may still free something in the other logs.
			t.Error("a write that only has to wait for room has failed because of a bad disk:", n, err)
		}
		b.d.sick = ""
		time.Sleep(retryAfter)
		b.maintain()
		b.must(b.checkAll())
	})
}

// TestCorruptIsNotMerged: if a block of a log's table is corrupt, only the chunks in that block are unknown. That does
// not change when snapshot points are dropped later.
func TestCorruptIsNotMerged(t *testing.T) {
	for _, which := range []int{0, 1} {
		b := newBench(t)
		b.d.live.Grow(600 * Chunk)
		b.l.opt.records = 1000
		var all []ids.ID
		for i := range int64(2) {
			all = append(all, b.snap())
			for p := range int64(200) {
				b.put(uint64(i)+1, 3*p+i)
			}
		}
		b.snap()
		b.maintain()
		x := b.l.logs[all[which]]
		put(b.d.names[nameOf(x.number)], x.header.table.at+blockSize+100, []byte{0xff})
		b.l.Drop(all[1])
		delete(b.names, all[1])
		b.maintain()
		if _, err := b.reads(all[0], 0, 400*Chunk); err != nil {
			t.Error(which, err)
		}
		if _, err := b.reads(all[0], 580*Chunk, Chunk); !errors.Is(err, ErrMedium) {
			t.Error(which, "it reads what is not known:", err)
		}
	}
}

// TestStop: when the last snapshot point is dropped, writes go on without keeping old bytes. After a crash at that
// moment the log's file may be there again, but no snapshot that lacks these old bytes.
func TestStop(t *testing.T) {
	b := newBench(t)
	id := b.snap()
	b.put(1, 0, 1)
	b.d.skip = func(what, name string) bool {
		if what == "sync" && b.l.IsSaved(5*Chunk, Chunk) {
			put(b.d.live, 5*Chunk, make([]byte, Chunk)) // another writer changes the chunk just then
			return true
		}
		return false
	}
	b.l.Drop(id)
	b.maintain()
	if !b.l.IsSaved(0, liveSize) {
		t.Fatal("old bytes are kept for nobody")
	}
	b.d.skip = nil
	b.d.names, b.d.pending = b.d.durable, nil // the removal of the file is lost
	b.hurt = true
	b.again() // this also checks all snapshots
}

// TestFull: without space, no old bytes can be kept, so nothing may be changed. A snapshot point can be dropped without
// space.
func TestFull(t *testing.T) {
	b := newBench(t)
	first := b.snap()
	b.put(1, 0, 1, 2)
	second := b.snap()
	b.d.full = true
	var err error
	n := int64(0)
	for ; n < liveSize/Chunk && err == nil; n++ {
		err = b.l.Save(Range{Off: n * Chunk, Len: Chunk})
	}
	if !errors.Is(err, syscall.ENOSPC) || b.l.IsSaved((n-1)*Chunk, Chunk) {
		t.Fatal(n, err)
	}
	b.must(b.checkAll())
	b.l.Drop(first)
	// there is no space to make files ahead
	if err := b.l.Maintain(context.Background()); err != nil && !errors.Is(err, syscall.ENOSPC) {
		t.Fatal(err)
	}
	delete(b.names, first)
	if names, _ := b.d.List(); len(names) > 2 || len(b.l.Points()) != 1 {
		t.Fatal(names, b.l.Points())
	}
	b.d.full = false
	b.put(2, 0, 1, 2, 3, 4, 5, 6, 7, 8)
	b.must(b.check(second))
}

// TestFrees: ReclaimableBytes counts the old bytes that no other snapshot point needs.
func TestFrees(t *testing.T) {
	b := newBench(t)
	first := b.snap()
	b.put(1, 0, 1, 2)
	second := b.snap()
	b.put(2, 1, 2, 3, 4)
	b.must(b.cut())
	for range 2 {
		for id, want := range map[ids.ID]int64{first: 3 * Chunk, second: 2 * Chunk} {
			if got, err := b.l.ReclaimableBytes(t.Context(), id); err != nil || got != want {
				t.Fatalf("%d bytes, not %d: %v", got, want, err)
			}
		}
		b.maintain() // this gives the logs their tables
	}
}

// TestFreesAfterStart: what is kept after a start of the process is in another file, and counts for the same snapshot
// point.
func TestFreesAfterStart(t *testing.T) {
	b := newBench(t)
	frees := func(id ids.ID, want int64) {
		t.Helper()
		if got, err := b.l.ReclaimableBytes(t.Context(), id); err != nil || got != want*Chunk {
			t.Errorf("%d bytes, not %d: %v", got, want*Chunk, err)
		}
	}
	first := b.snap()
	b.again()
	b.put(1, 0, 1, 2)
	frees(first, 3)
	b.again()
	b.put(2, 3)
	frees(first, 4)
	second := b.snap()
	b.put(3, 0, 5)
	b.again()
	b.put(4, 3, 6)
	frees(first, 4)
	frees(second, 2) // the first snapshot point needs what was in the chunks 5 and 6
}

// TestFreesOfLost: ReclaimableBytes does no harm for a snapshot point that was lost, even if another point is still
// read through it. The same holds for the point beside it.
func TestFreesOfLost(t *testing.T) {
	b := newBench(t)
	var all []ids.ID
	for p := range int64(3) {
		all = append(all, b.snap())
		b.put(uint64(p)+1, 0, p+1)
	}
	b.maintain()
	put(b.d.names[nameOf(b.l.logs[all[1]].number)], 0, make([]byte, 2*blockSize))
	b.hurt = true
	b.again()
	b.maintain()
	for i, want := range []error{nil, ErrNoPoint, nil} {
		if _, err := b.l.ReclaimableBytes(t.Context(), all[i]); !errors.Is(err, want) {
			t.Error(i, err)
		}
	}
}

// TestConcurrent runs writers, snapshot points, deletions and readers at the same time.
func TestConcurrent(t *testing.T) {
	b := newBench(t)
	var cutting sync.RWMutex // writers hold it, shared; a snapshot point waits for all of them
	var value atomic.Uint64
	ctx, cancel := context.WithCancel(context.Background())
	var writers, others sync.WaitGroup
	failed := func(err error) {
		if err != nil {
			t.Error(err)
			cancel()
		}
	}
	for w := range 4 {
		writers.Go(func() {
			rnd := sim.NewRand(uint64(w))
			// blocks; each writer has its own, since the mirror never sends writes that overlap
			own := int64(liveSize / 4 / blockSize)
			for range 150 {
				from := int64(w)*own + int64(rnd.Intn(int(own)))
				r := Range{Off: from * blockSize, Len: int64(1+rnd.Intn(int(int64(w+1)*own-from))) * blockSize}
				data := make([]byte, r.Len)
				fill(data, value.Add(1))
				cutting.RLock()
				err := b.l.Save(r)
				if err == nil {
					err = b.live.WriteAt(data, r.Off)
				}
				cutting.RUnlock()
				failed(err)
			}
		})
	}
	others.Go(func() {
		for ctx.Err() == nil {
			if err := b.l.Maintain(ctx); ctx.Err() == nil { // the end of ctx ends a merge
				failed(err)
			}
		}
	})
	others.Go(func() {
		for round := 0; ctx.Err() == nil; round++ {
			cutting.Lock()
			err := b.cut()
			cutting.Unlock()
			failed(err)
			id, then := b.begun, b.then
			failed(b.l.Persist(id))
			b.names[id] = then
			for range 4 {
				failed(b.checkAll())
			}
			if round%3 > 0 {
				b.drop()
			}
		}
	})
	writers.Wait()
	cancel()
	others.Wait()
	b.must(b.checkAll())
}

// TestRepair: while live bytes are only partly repaired, they are neither kept for a log nor read by a snapshot.
func TestRepair(t *testing.T) {
	b := newBench(t)
	id := b.snap()
	right := make([]byte, Chunk)
	fill(right, 88)
	read := func() {
		s, err := b.l.Snapshot(id)
		got := make([]byte, Chunk)
		if err = errors.Join(err, s.ReadAt(got, 0), s.Close()); err != nil || !slices.Equal(got, right) {
			t.Error("the snapshot has it as it was mended in part:", err)
		}
	}
	end := b.l.BeginRepair()
	b.must(b.live.WriteAt(right[:blockSize], 0))
	var all sync.WaitGroup
	all.Go(func() {
		if err := b.l.Save(Range{Off: 0, Len: 512}); err != nil {
			t.Error(err)
		}
	})
	all.Go(read)
	for range 10000 {
		runtime.Gosched() // without the lock, both would have ended long ago
	}
	b.must(b.live.WriteAt(right[blockSize:], blockSize))
	end()
	all.Wait()
	read()
}

// held is a disk on which no file can grow before the test allows it.
type held struct {
	Disk
	grows chan struct{} // closed when a file is to grow
	goOn  chan struct{}
	once  sync.Once
}

func (h *held) Extend(name string, size int64) error {
	h.once.Do(func() { close(h.grows) })
	<-h.goOn
	return h.Disk.Extend(name, size)
}

// TestNameBesideMerge: a snapshot gets its name while logs are being merged. A merge may take minutes, and a node that
// answers so late would count as one whose disk hangs.
func TestNameBesideMerge(t *testing.T) {
	b := newBench(t)
	b.snap()
	b.put(1, 1)
	second := b.snap()
	b.put(2, 2, 3)
	b.snap()
	b.put(3, 4)
	b.maintain()
	delete(b.names, second)
	b.l.Drop(second)
	h := &held{Disk: b.l.disk, grows: make(chan struct{}), goOn: make(chan struct{})}
	b.l.disk = h
	tended := make(chan error, 1)
	go func() { tended <- b.l.Maintain(context.Background()) }()
	<-h.grows
	named := make(chan error, 1)
	go func() { named <- b.l.Label(b.all()[0], ids.ID{7}, 70) }()
	select {
	case err := <-named:
		b.must(err)
	case <-time.After(10 * time.Second):
		t.Error("it waits for the logs to be joined")
	}
	close(h.goOn)
	b.must(<-tended)
	b.again()
	for _, c := range b.l.Points() {
		if c.ID == b.all()[0] && c.Index != 70 {
			t.Errorf("the name is lost: %+v", c)
		}
	}
	b.must(b.checkAll())
}
