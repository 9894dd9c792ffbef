package undo

import (
	"bytes"
	"testing"

	"github.com/pmsapp/pmsapp/internal/block"
)

// sparseLive is a replica that knows its holes, and counts the bytes that are read.
type sparseLive struct {
	Live
	data []Range
	read int
}

func (v *sparseLive) DataIn(r Range) ([]Range, error) {
	return block.Intersect(v.data, []Range{r}), nil
}

func (v *sparseLive) ReadAt(b []byte, off int64) error {
	v.read += len(b)

	return v.Live.ReadAt(b, off)
}

func TestHolesAreSavedAheadWithoutReadsOrSlots(t *testing.T) {
	const size, data = 600 * Chunk, 300 * Chunk

	b := newBench(t)
	b.d.live.Grow(size)
	b.put(5, data/Chunk)
	id := b.snap()

	want := make([]byte, size)
	b.must(b.live.ReadAt(want, 0))

	live := &sparseLive{Live: b.l.opt.Live, data: []Range{{Len: liveSize}, {Off: data, Len: Chunk}}}
	b.l.opt.LiveToSave = live
	window := Range{Off: 50 * Chunk, Len: size - 50*Chunk}
	b.must(b.l.SaveAhead(window))

	if !b.l.IsSaved(window.Off, window.Len) || live.read != Chunk {
		t.Errorf("got %d bytes read, want the whole window saved by a read of one chunk", live.read)
	}
	if capacity := b.l.tail.capacity.Load(); capacity > 100 {
		t.Errorf("got a capacity of %d chunks, want little more than the sectors of the entries", capacity)
	}

	b.put(6, 60, data/Chunk, 599)
	b.again()

	s, err := b.l.Snapshot(id)
	b.must(err)
	defer s.Close()

	got := make([]byte, size)
	b.must(s.ReadAt(got, 0))
	if !bytes.Equal(got, want) {
		t.Error("the snapshot has changed, want its former bytes")
	}
}

// TestAheadFails: if the chunks ahead cannot be saved, the snapshot stays whole. The next attempt is made after the
// next snapshot point.
func TestAheadFails(t *testing.T) {
	for name, fault := range map[string]func(*memDisk){
		"a block cannot be read": func(d *memDisk) {
			d.sick, d.sickAt = "live", Range{Off: 12 * Chunk, Len: blockSize}
		},
		"there is no space": func(d *memDisk) { d.full = true },
	} {
		t.Run(name, func(t *testing.T) {
			b := newBench(t)
			id := b.snap()
			b.must(b.l.Save(Range{Off: 0, Len: 9 * Chunk}))
			window := Range{Off: 9 * Chunk, Len: liveSize - 9*Chunk}

			fault(b.d)
			if b.l.SaveAhead(window) == nil {
				t.Error("saving ahead has succeeded, want an error")
			}

			b.d.sick, b.d.full = "", false
			b.must(b.l.SaveAhead(window))
			if b.l.IsSaved(window.Off, Chunk) {
				t.Error("chunks were saved ahead, want none before the next point")
			}

			s, err := b.l.Snapshot(id)
			b.must(err)
			b.must(s.ReadAt(make([]byte, liveSize), 0))
			s.Close()

			b.snap()
			b.must(b.l.SaveAhead(window))
			if !b.l.IsSaved(window.Off, window.Len) {
				t.Error("nothing is saved ahead after the next point, want the whole window")
			}
			b.must(b.checkAll())
		})
	}
}

// TestCrashPointsAhead is like TestCrashPoints, but some other chunks are saved before each write.
func TestCrashPointsAhead(t *testing.T) {
	for first := 1; first <= 80; first += 3 {
		if err := survive(uint64(first)*19, first, func(m *machine) {
			m.keep = func(list ...Range) error {
				_ = m.l.SaveAhead(Range{Off: int64(m.rnd.Intn(20)) * Chunk, Len: 4 * Chunk}) // As in a replica.

				return m.l.Save(list...)
			}
		}); err != nil {
			t.Fatal(err)
		}
	}
}
