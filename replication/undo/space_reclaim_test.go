package undo

import (
	"context"
	"encoding/binary"
	"errors"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/sim"
)

func (b bench) free(id ids.ID, want int64) {
	b.Helper()
	delete(b.names, id)
	if n, err := b.l.Free(context.Background(), id); err != nil || n < want || want == 0 && n != 0 {
		b.Fatalf("%d bytes are free, not %d: %v", n, want, err)
	}
}

// usedSpace returns how many bytes in the files are not zeros.
func (b bench) usedSpace() (n int) {
	for _, f := range b.d.names {
		for at := int64(0); at < f.Size(); at += Chunk {
			if !block.IsZero(f.Read(at, Chunk)) {
				n += Chunk
			}
		}
	}
	return n
}

// TestFree: in a full pool the old bytes of a snapshot point are freed as soon as the point is dropped, whether it is
// the newest or has others around it. The other points can still be read, even after a crash.
func TestFree(t *testing.T) {
	b := newBench(t)
	first := b.snap()
	b.put(1, 0, 1, 2, 3)
	second := b.snap()
	b.put(2, 1, 2, 3, 4, 5)
	third := b.snap()
	b.put(3, 2, 3, 6)
	b.maintain()
	b.d.full = true
	for _, x := range []struct {
		id    ids.ID
		frees int64
	}{{second, 3 * Chunk}, {third, 2 * Chunk}} {
		if n, err := b.l.WouldFree(t.Context(), x.id, false); err != nil || n != x.frees {
			t.Fatal(n, err)
		}
		before := b.usedSpace()
		b.free(x.id, x.frees)
		// The newest log may continue in another file, which has a header.
		if got := before - b.usedSpace() + Chunk; got < int(x.frees) {
			t.Errorf("%d bytes are free, not %d", got, x.frees)
		}
		b.must(b.checkAll())
	}
	b.free(ids.ID{}, 0)
	b.d.crash()
	b.again()
	if c := b.l.Points(); len(c) != 1 || c[0].ID != first {
		t.Errorf("a crash brings back what some is missing of: %+v", c)
	}
	b.must(b.check(first))
	b.d.full = false
	b.maintain()
	b.must(b.check(first))
	b.free(first, Chunk)
}

// TestFreeNewest: the pool is completely full, and no file was made in advance. When the newest snapshot point is
// dropped, its old bytes can still be freed. New ones then go to a small file, which uses the space that the old file
// had in reserve.
func TestFreeNewest(t *testing.T) {
	b := newBench(t)
	first := b.snap()
	b.put(1, 0, 1, 2, 3)
	newest := b.snap()
	b.put(2, 0, 1, 2, 3, 4, 5)
	b.maintain()
	b.must(b.l.removeSpare())
	b.d.full, b.d.counted, b.d.left = true, true, 0
	b.free(newest, 4*Chunk)
	b.must(b.checkAll())
	b.put(3, 6)
	b.again()
	b.must(b.check(first))
}

// TestRecoverSaved: in a full pool, a chunk may be changed again if a former process has already saved its old bytes.
func TestRecoverSaved(t *testing.T) {
	b := newBench(t)
	id := b.snap()
	b.put(1, 0, 1, 2)
	b.again()
	b.d.full = true
	var err error
	for p := int64(4); err == nil; p++ {
		err = b.l.Save(Range{Off: p * Chunk, Len: Chunk})
	}
	if !errors.Is(err, syscall.ENOSPC) {
		t.Fatal(err)
	}
	for _, x := range b.l.logs {
		if x != b.l.newest {
			x.index = nil // as if no snapshot had been read since the logs were opened
		}
	}
	clear(b.d.reads)
	b.l.RecoverSaved(Range{Off: 0, Len: liveSize})
	for name, n := range b.d.reads {
		if n >= liveSize/Chunk {
			t.Errorf("%s is read %d times, as if for each piece anew", name, n)
		}
	}
	if !b.l.IsSaved(0, 3*Chunk) || b.l.IsSaved(3*Chunk, Chunk) {
		t.Fatal("what was kept is not known, or what was not")
	}
	b.put(2, 0, 1, 2)
	b.must(b.check(id))
}

// sized is a disk that says how much space files take: all that was made for them.
type sized struct{ *memDisk }

func (d sized) AllocatedBytes(name string) (int64, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if f := d.names[name]; f != nil {
		return f.Size(), nil
	}
	return 0, os.ErrNotExist
}

// TestFreesFiles: nothing has changed since two snapshot points, but their files take space. The deletion of the older
// point frees its file. After that, the deletion of the other one frees all the rest, also the file for the next point.
func TestFreesFiles(t *testing.T) {
	b := newBench(t)
	b.l.disk = sized{b.d}
	first, second := b.snap(), b.snap()
	b.maintain()
	all := func() (n int64) {
		for _, f := range b.d.names {
			n += f.Size()
		}
		return n
	}
	for _, id := range []ids.ID{first, second} {
		if n, err := b.l.WouldFree(t.Context(), id, false); n != 0 || err != nil {
			t.Errorf("%d old bytes are kept, though nothing has changed: %v", n, err)
		}
		would, err := b.l.WouldFree(t.Context(), id, true)
		b.must(err)
		reported, err := b.l.ReclaimableBytes(t.Context(), id)
		b.must(err)
		var listed int64
		for _, name := range b.l.Files()[id] {
			listed += b.d.names[name].Size()
		}
		had := all()
		b.free(id, 1)
		if freed := had - all(); freed == 0 || would != freed || reported != freed || listed != freed {
			t.Errorf("%d bytes are free, and not %d, %d or %d", freed, would, reported, listed)
		}
	}
	if n := all(); n != 0 {
		t.Errorf("%d bytes are left", n)
	}
}

// TestWouldFreeWakes: a merge of logs stops while WouldFree runs. After that it is woken up, and must not be told to
// stop again.
func TestWouldFreeWakes(t *testing.T) {
	b := newBench(t)
	id := b.snap()
	b.put(1, 0)
	woken, wake := false, b.l.opt.Wake
	b.l.opt.Wake = func() {
		wake()
		if woken = true; b.l.maintenanceMu.isPreempted() {
			t.Error("it would end at once, and not be woken again")
		}
	}
	if _, err := b.l.WouldFree(t.Context(), id, false); err != nil || !woken {
		t.Error(woken, err)
	}
}

// holes is a file in a full pool, so that its holes cannot be written.
type holes struct{ File }

func (holes) WriteAt([]byte, int64) error { return syscall.ENOSPC }

// TestFreeChain: three logs lead to one another, and the snapshot points of the last two were dropped. The last two
// logs have the same old bytes for one chunk, and the first log has its own. In the second log these bytes were freed
// already, and there is no space to write them again.
func TestFreeChain(t *testing.T) {
	b := newBench(t)
	b.snap()
	var logs []*log
	for _, v := range []uint64{5, 6, 5} {
		b.put(v, 0, 1)
		b.snap()
		logs = append(logs, b.l.newest)
	}
	b.put(7, 0, 2)
	b.snap()
	b.maintain()
	f, err := b.d.Open(nameOf(logs[0].number))
	b.must(err)
	from, err := b.d.Open(nameOf(logs[2].number))
	b.must(err)
	x, _, _ := newTableReader(f, logs[0].point.from, logs[0].header.table).find(0)
	y, _, _ := newTableReader(from, logs[2].point.from, logs[2].header.table).find(0)
	if x.sums != y.sums {
		t.Fatal("they are not the same")
	}
	b.must(f.Zero(int64(x.slot)*Chunk, Chunk))
	d := duplicates{f: &logFile{File: holes{f}, l: b.l}, from: &logFile{File: from, l: b.l}, buf: make([]byte, Chunk),
		slots: newChunkSet(1 << 20)}
	b.must(d.add(&x, &y))
	b.must(d.add(&entry{chunk: 1}, &entry{chunk: 1, slot: y.slot + 1}))
	if d.slots.has(y.slot) || !d.slots.has(y.slot+1) {
		t.Errorf("expected that of the slots %d and %d only the second is to be freed", y.slot, y.slot+1)
	}
}

// TestFreesEnds: ReclaimableBytes does not wait for a merge of logs.
func TestFreesEnds(t *testing.T) {
	b := newBench(t)
	id := b.snap()
	b.l.maintenanceMu.held <- struct{}{} // as if another goroutine was merging logs
	ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
	defer cancel()
	if _, err := b.l.ReclaimableBytes(ctx, id); !errors.Is(err, context.DeadlineExceeded) {
		t.Error(err)
	}
}

// TestRotateBesideRun: the newest log continues in another file at the moment when a run was written, but its chunks
// are not released yet.
func TestRotateBesideRun(t *testing.T) {
	b := newBench(t)
	for p := range int64(5) {
		b.put(10+uint64(p), p)
	}
	first := b.snap()
	b.put(1, 0)
	second := b.snap()
	b.put(2, 1)
	delete(b.names, second)
	b.l.Drop(second)
	k, _, err := b.l.claimChunks([]Range{{Off: 2 * Chunk, Len: Chunk}})
	b.must(err)
	b.l.readOld(k)
	batch := []*claim{k}
	_, err = b.l.writeRun(batch)
	b.must(err)
	b.l.maintenanceMu.Lock()
	b.must(b.l.rotate(b.l.newest))
	b.l.maintenanceMu.Unlock()
	b.l.mu.Lock()
	b.l.releaseClaims(batch, nil)
	b.l.mu.Unlock()
	b.put(3, 2, 3, 4)
	s, err := b.l.Snapshot(first)
	b.must(err)
	defer s.Close()
	chunk := make([]byte, Chunk)
	b.must(s.ReadAt(chunk, 2*Chunk))
	if got := binary.BigEndian.Uint64(chunk); got != 12 {
		t.Error("a snapshot has", got)
	}
}

// TestSnapshotWithoutSpace: in a full pool an attempt to make a snapshot point fails. After that, hosts can still
// change the same chunks as before.
func TestSnapshotWithoutSpace(t *testing.T) {
	b := newBench(t)
	id := b.snap()
	b.put(1, 0, 1, 2)
	b.maintain()
	b.must(b.l.removeSpare())
	b.d.full = true
	void := ids.New()
	b.must(b.l.Begin(void))
	if err := b.l.Persist(void); !errors.Is(err, syscall.ENOSPC) {
		t.Fatal(err)
	}
	b.l.Drop(void)
	b.l.Maintain(context.Background()) // it fails, since there is no space to make a file in advance
	b.l.RecoverSaved(Range{Off: 0, Len: liveSize})
	if !b.l.IsSaved(0, 3*Chunk) || b.l.IsSaved(3*Chunk, Chunk) {
		t.Fatal("what was kept before is not known, or what was not")
	}
	b.put(2, 0, 1, 2)
	b.must(b.check(id))
	b.d.full = false
	b.put(3, 0, 1, 2, 3)
	b.must(b.check(id))
	b.again()
	b.must(b.check(id))
	if c := b.l.Points(); len(c) != 1 {
		t.Errorf("%+v", c)
	}
}

// inFullPool makes writers free space themselves, and use old bytes that a former process has kept.
func (m *machine) inFullPool() {
	m.keep = func(list ...Range) error {
		if m.rnd.Chance(0.3) {
			if _, err := m.l.Free(context.Background(), ids.ID{}); err != nil {
				return err
			}
		}
		m.l.RecoverSaved(list...)
		return m.l.Save(list...)
	}
}

// TestCrashPointsFree is TestCrashPoints in a full pool.
func TestCrashPointsFree(t *testing.T) {
	for first := 1; first <= 80; first++ {
		if err := survive(uint64(first)*19, first, (*machine).inFullPool); err != nil {
			t.Fatal(err)
		}
	}
}

// TestFreePreallocated: the newest log gives back the space that was made in advance, but keeps enough for its table.
func TestFreePreallocated(t *testing.T) {
	b := newBench(t)
	b.snap()
	b.put(1, 0, 1, 2, 3, 4, 5, 6) // this fills a step
	b.must(b.l.ensureCapacity(b.l.tail, 5*b.l.opt.geo.chunks()))
	b.must(b.l.freePreallocated())
	if has, needs := b.l.tail.steps(), b.l.tail.capacityNeeded(0)/b.l.opt.geo.chunks(); has != needs || needs != 2 {
		t.Errorf("it has room for %d steps, and needs %d", has, needs)
	}
}

// TestFreeOfIncomingCopy: Free gives up a snapshot point that is being copied to the replica, and frees the point to
// which the copy would have led.
func TestFreeOfIncomingCopy(t *testing.T) {
	b := newBench(t)
	first := b.snap()
	b.put(1, 0)
	passing := b.snap()
	b.put(2, 0, 1, 2)
	b.maintain()
	missed := ids.New()
	_, err := b.l.BeginCopy(missed, passing, liveSize)
	b.must(err)
	some := make([]byte, 8*Chunk)
	fill(some, 9)
	b.must(b.l.FillCopy(missed, some, 0))
	b.l.Drop(passing)
	delete(b.names, passing)
	b.maintain()
	b.d.full = true
	before := b.usedSpace()
	b.free(ids.ID{}, 9*Chunk)
	if got := before - b.usedSpace(); got < 9*Chunk {
		t.Errorf("%d bytes are free", got)
	}
	if err := b.l.FillCopy(missed, some, 8*Chunk); !errors.Is(err, ErrNoPoint) {
		t.Error("it goes on:", err)
	}
	if c := b.l.Points(); len(c) != 1 || c[0].ID != first {
		t.Errorf("%+v", c)
	}
	b.must(b.checkAll())
	b.d.full = false
	b.maintain()
	b.must(b.checkAll())
}

// TestFreeBesideWriters: Free, RepairSnapshot and RecoverSaved work while others write, make snapshot points, read and
// drop points.
func TestFreeBesideWriters(t *testing.T) {
	b := newBench(t)
	var cutting sync.RWMutex // writers hold it, shared; a snapshot point waits for all of them
	var value atomic.Uint64
	ctx, cancel := context.WithCancel(t.Context())
	var writers, others sync.WaitGroup
	failed := func(err error) {
		if err != nil {
			t.Error(err)
			cancel()
		}
	}
	for w := range int64(3) {
		writers.Go(func() {
			rnd := sim.NewRand(uint64(w))
			for range 150 {
				r := Range{Off: (w*8 + int64(rnd.Intn(8))) * Chunk, Len: Chunk}
				data := make([]byte, Chunk)
				fill(data, value.Add(1))
				cutting.RLock()
				b.l.RecoverSaved(r)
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
		for ctx.Err() == nil {
			cutting.Lock()
			err := b.cut()
			cutting.Unlock()
			failed(err)
			id, then := b.begun, b.then
			failed(b.l.Persist(id))
			b.names[id] = then
			failed(b.checkAll())
			right := make([]byte, Chunk)
			binary.BigEndian.PutUint64(right, then[0])
			// it may be refused while logs are merged
			if err := b.l.RepairSnapshot(id, right, 0); err != nil && !errors.Is(err, ErrMedium) {
				failed(err)
			}
			if all := b.all(); len(all) > 3 {
				id := all[b.rnd.Intn(len(all))]
				delete(b.names, id)
				if _, err := b.l.Free(ctx, id); ctx.Err() == nil {
					failed(err)
				}
			}
		}
	})
	writers.Wait()
	cancel()
	others.Wait()
	b.must(b.checkAll())
}
