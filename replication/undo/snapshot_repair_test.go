package undo

import (
	"errors"
	"testing"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// flip damages all blocks of old bytes that have the value v, in whichever log they are.
func (b bench) flip(v uint64) {
	b.Helper()
	want := make([]byte, blockSize)
	fill(want, v)
	for _, f := range b.d.names {
		for at := int64(Chunk); at < f.Size(); at += blockSize {
			if string(f.Read(at, blockSize)) == string(want) {
				put(f, at+100, []byte{0xff})
				return
			}
		}
	}
	b.Fatal("nobody keeps", v)
}

func (b bench) reads(id ids.ID, off, n int64) ([]byte, error) {
	b.Helper()
	s, err := b.l.Snapshot(id)
	b.must(err)
	defer s.Close()
	data := make([]byte, n)
	return data, s.ReadAt(data, off)
}

// TestRepairSnapshot: a block is corrupt, or could not be read when it was saved. It is repaired with what another
// replica reads. Blocks that match their checksum are not changed, and bytes that differ from those that were saved are
// refused.
func TestRepairSnapshot(t *testing.T) {
	b := newBench(t)
	b.put(5, 3, 4)
	id := b.snap()
	b.put(6, 3, 4)
	right := make([]byte, 2*Chunk)
	fill(right, 5)
	wrong := make([]byte, 2*Chunk)
	fill(wrong, 9)
	for _, complete := range []bool{false, true} {
		if complete {
			b.snap()
			b.put(7, 9)
			b.maintain()
		}
		b.flip(5)
		if _, err := b.reads(id, 3*Chunk, 2*Chunk); !errors.Is(err, ErrMedium) {
			t.Fatal("it reads what was damaged:", err)
		}
		if err := b.l.RepairSnapshot(id, wrong, 3*Chunk); !errors.Is(err, ErrMismatch) {
			t.Error("it takes what is wrong:", err)
		}
		b.must(b.l.RepairSnapshot(id, right, 3*Chunk))
		b.must(b.checkAll())
		b.must(b.l.RepairSnapshot(id, wrong, 3*Chunk)) // all blocks fit their checksums
		b.again()
		b.must(b.checkAll())
	}
}

// badLive is a replica with one block that cannot be read.
type badLive struct {
	Live
	at int64
}

func (v badLive) ReadAt(b []byte, off int64) error {
	if off <= v.at && v.at < off+int64(len(b)) {
		return errors.New("a bad sector")
	}
	return v.Live.ReadAt(b, off)
}

// TestRepairUnreadable is TestRepairSnapshot for a block that could not be read when it was overwritten.
func TestRepairUnreadable(t *testing.T) {
	b := newBench(t)
	b.put(5, 3)
	id := b.snap()
	live := b.l.opt.Live
	b.l.opt.Live = badLive{live, 3*Chunk + blockSize}
	b.must(b.l.Save(Range{Off: 3 * Chunk, Len: Chunk}))
	b.l.opt.Live = live
	b.put(6, 3)
	right := make([]byte, Chunk)
	fill(right, 5)
	if err := b.l.RepairSnapshot(id, right, 3*Chunk); !errors.Is(err, ErrMedium) || errors.Is(err, ErrMismatch) {
		t.Fatal("a log that goes on has another sum:", err)
	}
	b.snap()
	b.put(7, 9)
	b.maintain()
	if _, err := b.reads(id, 3*Chunk, Chunk); !errors.Is(err, ErrMedium) {
		t.Fatal(err)
	}
	// The table of a log may have gigabytes, and a session waits for the repair. So the new table is written later.
	// After a crash before that, the block has to be repaired again.
	for _, tended := range []bool{false, true} {
		table := b.l.logs[id].header.table
		b.must(b.l.RepairSnapshot(id, right, 3*Chunk))
		b.must(b.checkAll())
		if b.l.logs[id].header.table != table {
			t.Error("a mend has written a table anew")
		}
		if tended {
			b.maintain()
			b.must(b.checkAll())
		}
		b.hurt = !tended
		b.again()
		if _, err := b.reads(id, 3*Chunk, Chunk); (err == nil) != tended {
			t.Error("opened anew:", err)
		}
	}
	b.must(b.checkAll())
	if len(b.l.newSums) > 0 {
		t.Error("the sums are not forgotten")
	}
}

// TestRepairBesideMerge: the log of a repaired block is merged before the new checksum is in a table. The block stays
// repaired.
func TestRepairBesideMerge(t *testing.T) {
	b := newBench(t)
	b.put(5, 3, 4)
	first := b.snap()
	b.put(1, 0)
	second := b.snap()
	live := b.l.opt.Live
	b.l.opt.Live = badLive{live, 3*Chunk + blockSize}
	b.must(b.l.Save(Range{Off: 3 * Chunk, Len: Chunk}))
	b.l.opt.Live = live
	b.put(6, 3)
	b.snap()
	b.put(7, 9)
	b.maintain()
	right := make([]byte, Chunk)
	fill(right, 5)
	b.must(b.l.RepairSnapshot(first, right, 3*Chunk))
	delete(b.names, second)
	b.l.Drop(second)
	b.l.maintenanceMu.Lock()
	err := b.l.mergeLogs(t.Context(), b.l.logs[first], b.l.logs[second])
	b.l.maintenanceMu.Unlock()
	b.must(err)
	for range 2 {
		if _, err := b.reads(first, 3*Chunk, Chunk); err != nil {
			t.Error("it is not mended any more:", err)
		}
		b.must(b.checkAll())
		b.again()
	}
}

// TestRepairWaits: too many repaired blocks wait until their checksums are written. A further repair is refused, and
// does not interrupt Maintain, which writes them.
func TestRepairWaits(t *testing.T) {
	b := newBench(t)
	id := b.snap()
	b.put(6, 3)
	b.maintain()
	b.l.newSums = map[chunkInLog]entry{}
	for i := range uint32(maxNewSums) {
		b.l.newSums[chunkInLog{1 << 40, i}] = entry{}
	}
	b.woken.Store(false)
	if err := b.l.RepairSnapshot(id, make([]byte, Chunk), 3*Chunk); !errors.Is(err, ErrMedium) || b.woken.Load() {
		t.Error("it has ended who makes place for it:", err)
	}
}
