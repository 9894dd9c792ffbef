package undo

import (
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// site is a large replica with the program's own settings. Its live bytes are zeros, except where a test fills them.
type site struct {
	bench
	points []ids.ID
}

func newSite(t *testing.T, size int64) *site {
	b := bench{t, newMachine(1)}
	b.d.live.Grow(size)
	b.tables = &TableCache{}
	var err error
	b.l, err = Open(b.d, Options{Live: b.live, NewID: b.id, HasAmpleSpace: func() bool { return true },
		Wake: func() { b.woken.Store(true) }, TableCache: func() *TableCache { return b.tables }})
	b.must(err)
	t.Cleanup(func() { b.l.Close() })
	return &site{bench: b}
}

// snapshot makes a snapshot with the commands of a leader.
func (s *site) snapshot() {
	s.Helper()
	id := s.id()
	s.must(s.l.Prepare())
	s.must(s.l.Begin(id))
	s.must(s.l.Persist(id))
	s.must(s.l.Label(id, ids.ID{1}, 7))
	s.points = append(s.points, id)
	s.maintain()
}

// save does the copy-on-write of chunks in one run, and then the background work.
func (s *site) save(first, count int64) {
	s.Helper()
	s.must(s.l.Save(Range{Off: first * Chunk, Len: count * Chunk}))
	if s.woken.Swap(false) {
		s.maintain()
	}
}

// fillLive gives the first chunks of the replica bytes that are not zeros.
func (s *site) fillLive(chunks int64) {
	data := make([]byte, chunks*Chunk)
	fill(data, 77)
	put(s.d.live, 0, data)
}

// allocated returns how much space the files of the logs take.
func (s *site) allocated() (bytes int64) {
	for _, f := range s.d.names {
		bytes += int64(len(s.d.written[f])) * blockSize
	}
	return bytes
}

// TestQuietSnapshot: a snapshot of a disk that hardly changes costs little, with or without a deletion, and so does the
// first one. That is so again after the disk was busy.
func TestQuietSnapshot(t *testing.T) {
	for _, unit := range []int64{0, 1 << 20} {
		s := newSite(t, 32<<30)
		s.d.unit = unit
		s.fillLive(600)
		for round := range 9 {
			s.d.cost = diskCost{}
			s.snapshot()
			switch {
			case round == 3:
				s.save(0, 600)
				continue
			case round == 2, round > 5:
				s.l.Drop(s.points[round-2])
				s.maintain()
			}
			s.put(uint64(round), int64(round%2))
			s.maintain()
			if s.d.cost.written > 640<<10 || s.d.cost.flushes > 20 {
				t.Errorf("unit %d, snapshot %d: %+v", unit, round, s.d.cost)
			}
			if n := s.allocated(); round < 3 && n > 1<<20 {
				t.Errorf("unit %d, snapshot %d: the logs take %d bytes", unit, round, n)
			}
		}
	}
}

// TestBusySnapshot: the runs of a busy disk never wait for space if Maintain keeps up, and its next log begins with a
// whole step.
func TestBusySnapshot(t *testing.T) {
	const chunks = 1200
	s := newSite(t, 32<<30)
	s.fillLive(chunks)
	s.snapshot()
	s.d.cost = diskCost{}
	for p := range int64(chunks) {
		if tail := s.l.tail; tail.capacity.Load() < tail.capacityNeeded(1) {
			t.Fatalf("chunk %d waits for space", p)
		}
		s.save(p, 1)
	}
	if extra := s.d.cost.flushes - chunks; extra > 14 {
		t.Errorf("preallocating has taken %d flushes", extra)
	}
	s.snapshot()
	if steps := s.l.tail.steps(); steps != 1 {
		t.Errorf("the next log begins with %d steps", steps)
	}
}

func TestFileForTheNextLogStaysSmallInAPoolThatFillsUp(t *testing.T) {
	const chunks = 200
	s := newSite(t, 32<<30)
	s.l.opt.HasAmpleSpace = func() bool { return false }
	s.fillLive(chunks)
	s.snapshot()

	s.save(0, chunks)
	if got := s.l.spare.capacity.Load(); got != firstCapacity {
		t.Errorf("the file for the next log has space for %d chunks, want %d", got, firstCapacity)
	}
}

// TestRunsStayInCapacity: a run writes only to space that was preallocated, so a full pool cannot make it fail halfway.
func TestRunsStayInCapacity(t *testing.T) {
	s := newSite(t, 64<<20)
	s.l.opt.long, s.l.opt.quickRun = maxRun+1, -1 // The test's disk does not record reserved space.
	s.fillLive(300)
	s.snapshot()
	for p := int64(0); p < 600; {
		n := int64(1 + s.rnd.Intn(5))
		s.must(s.l.ensureCapacity(s.l.tail, s.l.tail.capacityNeeded(uint32(n))))
		before := s.allocated()
		s.must(s.l.Save(Range{Off: p * Chunk, Len: n * Chunk}))
		if p += n; s.allocated() != before {
			t.Fatalf("the run before chunk %d has written into a hole", p)
		}
	}
}

// TestZerosAreSkipped: space is filled with zeros only where that makes runs faster.
func TestZerosAreSkipped(t *testing.T) {
	for name, c := range map[string]struct {
		run, unit    int64
		quick, zeros bool
	}{
		"short runs":                  {run: 2, quick: true, zeros: true},
		"medium runs on a slow disk":  {run: 16, zeros: true},
		"medium runs on a quick disk": {run: 16, quick: true},
		"long runs":                   {run: 32},
		"a block device":              {run: 2, unit: 1 << 20},
	} {
		s := newSite(t, 128<<20)
		s.d.unit, s.l.opt.quickRun = c.unit, map[bool]time.Duration{false: -1, true: time.Hour}[c.quick]
		s.fillLive(512)
		s.snapshot()
		for p := int64(0); p < 512; p += c.run {
			if p == 256 { // By now the average length of the runs is known.
				s.d.zeroed = 0
			}
			s.save(p, c.run)
		}
		if zeros := s.d.zeroed > 256*Chunk/2; zeros != c.zeros {
			t.Errorf("%s: %d bytes of zeros", name, s.d.zeroed)
		}
	}
}

// TestSpareInFullPool: if the file for the next log cannot grow, it gives back what the attempt has taken.
func TestSpareInFullPool(t *testing.T) {
	s := newSite(t, 1<<30)
	s.snapshot()
	s.d.unwritable, s.d.unwritableAt = nameOf(s.l.spareNumber), Range{Off: 3 << 20, Len: blockSize}
	before := s.allocated()
	if err := s.l.growSpare(256); err == nil || s.allocated() > before+256*sectorSize {
		t.Errorf("it has taken %d bytes: %v", s.allocated()-before, err)
	}
}
