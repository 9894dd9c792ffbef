package undo

import (
	"testing"

	"github.com/pmsapp/pmsapp/internal/sim"
)

// keepForHost saves old bytes as a replica does for a host. It reports whether the write had to wait for that.
func (b bench) keepForHost(r Range) (waited bool) {
	b.Helper()
	ahead := b.l.AheadRange(r)
	if b.l.IsSaved(r.Off, r.Len) {
		return false
	}
	b.must(b.l.SaveAhead(ahead, r))
	if !b.l.IsSaved(r.Off, r.Len) {
		b.Fatalf("%v is not saved", r)
	}
	return true
}

// TestAhead: a writer that goes along the volume in short steps waits for few flushes. For other writers, nothing is
// saved that they do not overwrite.
func TestAhead(t *testing.T) {
	const all = 200
	rnd := sim.NewRand(1)
	for _, c := range []struct {
		name             string
		writes           int64
		next             func(i int64) Range
		waits, mostExtra int
	}{
		{"a log", 400, func(i int64) Range { return Range{Off: i * blockSize, Len: blockSize} },
			8 + 6, saveAheadChunks},
		{"up to the end", 12, func(i int64) Range { return Range{Off: (all - 12 + i) * Chunk, Len: Chunk} }, 8 + 1, 0},
		{"a log, and then long steps", 19,
			func(i int64) Range { return Range{Off: max(i, 16*i-120) * Chunk, Len: Chunk} },
			19, saveAheadChunks},
		{"long writes", 25, func(i int64) Range { return Range{Off: i * saveAheadMaxWrite, Len: saveAheadMaxWrite} },
			25, 0},
		{"scattered", 60, func(int64) Range { return Range{Off: int64(rnd.Intn(all)) * Chunk, Len: blockSize} }, 60, 0},
	} {
		b := newBench(t)
		b.d.live.Grow(all * Chunk)
		b.snap()
		waits, extra, written := 0, 0, map[int64]bool{}
		for i := range c.writes {
			r := c.next(i)
			if b.keepForHost(r) {
				waits++
			}
			for p := r.Off / Chunk; p*Chunk < r.Off+r.Len; p++ {
				written[p] = true
			}
		}
		for p := range int64(all + saveAheadChunks) {
			if b.l.IsSaved(p*Chunk, Chunk) && !written[p] {
				extra++
			}
		}
		if waits > c.waits || extra > c.mostExtra {
			t.Errorf("%s: %d writes have waited, and %d pieces were saved in vain", c.name, waits, extra)
		}
	}
}

// TestAheadFails: if the chunks ahead cannot be saved, the write goes on and the snapshot stays whole. The next attempt
// is made after the next snapshot point.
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
			b.keepForHost(Range{Off: 0, Len: 8 * Chunk})
			fault(b.d)
			b.keepForHost(Range{Off: 8 * Chunk, Len: blockSize})
			next := Range{Off: 9 * Chunk, Len: blockSize}
			if b.l.IsSaved(next.Off, next.Len) || b.l.AheadRange(next).Len > 0 {
				t.Error("pieces were saved ahead, or will be")
			}
			b.d.sick, b.d.full = "", false
			s, err := b.l.Snapshot(id)
			b.must(err)
			b.must(s.ReadAt(make([]byte, liveSize), 0))
			s.Close()

			b.snap()
			b.keepForHost(Range{Off: 0, Len: 8 * Chunk})
			b.keepForHost(Range{Off: 8 * Chunk, Len: blockSize})
			if !b.l.IsSaved(0, liveSize) {
				t.Error("nothing is saved ahead after the next cut")
			}
			b.must(b.checkAll())
		})
	}
}

// TestCrashPointsAhead is like TestCrashPoints, but each write saves some other chunks as well.
func TestCrashPointsAhead(t *testing.T) {
	for first := 1; first <= 80; first += 3 {
		if err := survive(uint64(first)*19, first, func(m *machine) {
			m.keep = func(list ...Range) error {
				return m.l.SaveAhead(Range{Off: int64(m.rnd.Intn(20)) * Chunk, Len: 4 * Chunk}, list...)
			}
		}); err != nil {
			t.Fatal(err)
		}
	}
}
