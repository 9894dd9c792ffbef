package stream

import (
	"testing"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/seed"
)

const (
	grain = 16 << 10
	apart = 1 << 30 // the distance between two streams
)

// guest writes one command at a time, and prepares each window at once.
type guest struct {
	Detector
	written, prepared []block.Extent
	windows, misses   int // a miss is a write that was not prepared
}

func newGuest() *guest {
	g := &guest{}
	g.Reset(grain)

	return g
}

func (g *guest) write(off, n int64) {
	x := block.Extent{Off: off, Len: n}
	if len(block.Subtract([]block.Extent{x}, g.prepared)) > 0 {
		g.misses++
	}
	g.written = append(g.written, x)

	g.Note(off, n, true)
	if !g.EndBatch() {
		return
	}

	for _, w := range g.TakeDue(nil) {
		g.prepared = block.Union(append(g.prepared, w.Extent))
		g.windows++
	}
}

func TestEachOfManyStreamsIsPreparedAmongScatteredWrites(t *testing.T) {
	const writes, size, mostWindows = 384, 64 << 10, 27

	for _, streams := range []int{1, 2, 16, 40} {
		g, random, scattered := newGuest(), seed.Rand(t), 0
		for i := range int64(writes) {
			for s := range int64(streams) {
				g.write(s*apart+i*size, size)
			}
			for range 8 {
				g.write(100*apart+random.Int64N(1<<30)*4096, 4096)
				scattered++
			}
		}

		if misses := g.misses - scattered; misses > minWrites*streams || g.windows > mostWindows*streams {
			t.Errorf("%d streams: got %d misses and %d windows, want at most %d and %d for each", streams, misses,
				g.windows, minWrites, mostWindows)
		}
	}
}

func TestAtMostAQuarterIsPreparedInVain(t *testing.T) {
	random := seed.Rand(t)

	for range 200 {
		g, ends := newGuest(), make([]int64, 1+random.IntN(5))
		size, jumps := int64(512)<<random.IntN(12), 1+random.IntN(200)

		for range random.IntN(600) {
			end := &ends[random.IntN(len(ends))]
			switch {
			case random.IntN(jumps) == 0:
				*end = random.Int64N(1<<20) * 512
			case random.IntN(10) == 0:
				*end = max(0, *end-size)
			}

			g.write(*end, size)
			*end += size
		}

		wasted := block.TotalLen(block.Subtract(g.prepared, block.Union(g.written)))
		if written := block.TotalLen(block.Union(g.written)); wasted > written/lengthPerWindow {
			t.Fatalf("writes of %d bytes: got %d bytes in vain, want at most a quarter of %d", size, wasted, written)
		}
	}
}

func TestOnlyAdjacentWritesAreAStream(t *testing.T) {
	for name, c := range map[string]struct {
		size     int64
		offsetOf func(i int64) int64
		want     bool
	}{
		"a log that rewrites its last page": {8192, func(i int64) int64 { return i * 4096 }, true},
		"writes that overtake each other":   {64 << 10, func(i int64) int64 { return (i ^ 3) << 16 }, true},
		"unaligned writes":                  {7680, func(i int64) int64 { return 512 + i*7680 }, true},
		"every other block":                 {4096, func(i int64) int64 { return i * 8192 }, false},
		"the same range again and again":    {1 << 20, func(int64) int64 { return 0 }, false},
		"three long writes at a time":       {1 << 20, func(i int64) int64 { return i/3*apart + i%3<<20 }, false},
	} {
		g := newGuest()
		for i := range int64(200) {
			g.write(c.offsetOf(i), c.size)
		}

		if got := g.windows > 0; got != c.want {
			t.Errorf("%s: got windows %v, want %v", name, got, c.want)
		}
	}
}

func TestLongStreamGetsItsWindowBeforeTheLastOneIsUsedUp(t *testing.T) {
	const size = 64 << 10

	g := newGuest()
	for off := int64(0); off < 64<<20; off += size {
		g.write(off, size)

		lead := block.TotalLen(block.Subtract(g.prepared, []block.Extent{{Len: off + size}}))
		if lead > MaxWindow || (off > 32<<20 && lead < 8*size) {
			t.Fatalf("at %d: got %d bytes ahead, want eight writes to %d bytes", off, lead, MaxWindow)
		}
	}
}

func TestOverwriteIsSearchedForHolesOnlyNowAndThen(t *testing.T) {
	const size = 64 << 10

	g, searches := newGuest(), 0
	for off := int64(0); off < 64<<20; off += size {
		g.Note(off, size, true)
		g.EndBatch()

		for _, w := range g.TakeDue(nil) {
			if !w.IsOverwrite {
				searches++
				g.NoteNoHoles(w)
			}
		}
	}

	if searches < 3 || searches > 6 {
		t.Errorf("got %d searches, want 3 to 6", searches)
	}
}

func TestWindowsOfManyStreamsAreTakenInShortRounds(t *testing.T) {
	const streams, size = 40, 1 << 20

	g := newGuest()
	for off := int64(0); off < 16*size; off += size {
		for s := range int64(streams) {
			g.Note(s*apart+off, size, true)
		}
		g.EndBatch()
	}

	windows := 0
	for round := 0; round < streams && g.EndBatch(); round++ {
		total := int64(0)
		for _, w := range g.TakeDue(nil) {
			total += w.Len
			windows++
		}

		if total > MaxWindow {
			t.Fatalf("got a round of %d bytes, want at most %d", total, MaxWindow)
		}
	}

	if windows != streams {
		t.Errorf("got %d windows, want one for each of %d streams", windows, streams)
	}
}

func TestDetectorAllocatesNothing(t *testing.T) {
	g, list, off := newGuest(), make([]Window, 0, maxStreams), int64(0)

	allocations := testing.AllocsPerRun(1000, func() {
		g.Note(off, 4096, true)
		g.EndBatch()
		list = g.TakeDue(list[:0])
		off += 4096
	})
	if allocations != 0 {
		t.Errorf("got %v allocations for each write, want none", allocations)
	}
}
