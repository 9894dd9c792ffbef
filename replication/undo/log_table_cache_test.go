package undo

import (
	"testing"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// newHistory returns a replica with 40 snapshots. Each log has 512 scattered chunks, and a third of all chunks is in
// some log. Only the first chunks have bytes that are not zeros.
func newHistory(t *testing.T) *site {
	s := newSite(t, historyChunks*Chunk)
	s.d.unit = 1 << 20 // so that the test need not wait for zeros
	s.fillLive(filledChunks)
	for k := range int64(40) {
		s.snapshot()
		var list []Range
		for i := range int64(512) {
			list = append(list, Range{Off: (120*i + k) * Chunk, Len: Chunk})
		}
		s.must(s.l.Save(list...))
	}
	s.snapshot()
	return s
}

const historyChunks, filledChunks = 512 * 120, 240

// costOfReader returns how many bytes fn reads from the disk, with a newly opened reader of the oldest snapshot.
func (s *site) costOfReader(fn func(*Snapshot) error) int64 {
	s.Helper()
	oldest, err := s.l.Snapshot(s.points[0])
	s.must(err)
	defer oldest.Close()
	s.d.cost = diskCost{}
	s.must(fn(oldest))
	return s.d.cost.read
}

// TestOldSnapshotCost: a small read of the oldest of many snapshots takes one block of data, and at most one of a
// table. Diff and Extents read only the logs that have some of their range. The cache makes no first read dearer, and
// keeps to its limit.
func TestOldSnapshotCost(t *testing.T) {
	s := newHistory(t)
	read := func(chunk int64) int64 {
		return s.costOfReader(func(x *Snapshot) error {
			return x.ReadAt(make([]byte, blockSize), chunk*Chunk+
				blockSize)
		})
	}
	scattered := func(n int) (most int64) {
		for range n {
			most = max(most, read(int64(s.rnd.Intn(historyChunks))))
		}
		return most
	}
	s.tables = nil
	uncached := read(100)
	s.tables = &TableCache{}
	if first := read(100); first > uncached || uncached < 40*blockSize {
		t.Errorf("the first read takes %d bytes, and %d without the cache", first, uncached)
	}
	scattered(100)
	read(historyChunks - 1)
	if most, saved := scattered(200), read(159); most > 2*blockSize || saved != 2*blockSize {
		t.Errorf("a read takes up to %d bytes, and one of saved bytes %d", most, saved)
	}
	const off, end = 1239 * Chunk, 1250 * Chunk // Only the last log has a chunk there.
	for name, ranges := range map[string]func(*Snapshot) ([]Range, error){
		"Diff": func(x *Snapshot) ([]Range, error) { return x.Diff(ids.ID{}, off, end, 10) },
		"Extents": func(x *Snapshot) ([]Range, error) {
			return x.Extents(off, end, 10, func() ([]Range, error) { return []Range{{Off: off, Len: end - off}}, nil })
		},
	} {
		var list []Range
		n := s.costOfReader(func(x *Snapshot) (err error) { list, err = ranges(x); return err })
		want := map[string]Range{"Diff": {Off: off, Len: Chunk},
			"Extents": {Off: off + Chunk, Len: end - off - Chunk}}[name]
		if n != blockSize || len(list) != 1 || list[0] != want {
			t.Errorf("%s reads %d bytes, and returns %v", name, n, list)
		}
	}
	s.tables = &TableCache{limit: 8 << 10}
	if scattered(10); s.tables.bytes > s.tables.limit || len(s.tables.leaves) == 0 {
		t.Errorf("%d blocks in %d bytes", len(s.tables.leaves), s.tables.bytes)
	}
}

// TestFindBesideFailingDisk: whichever reads fail for a moment, and whatever is cached, a table never denies a chunk
// that it has, and never invents one.
func TestFindBesideFailingDisk(t *testing.T) {
	const entries = 9*perLeaf - 7
	b, from := newBench(t), ids.New()
	b.must(b.d.Create("table", Chunk+9*blockSize))
	f, err := b.d.Open("table")
	b.must(err)
	w := tableWriter{f: f, from: from, t: table{at: Chunk}}
	for p := range uint32(entries) {
		b.must(w.add(entry{chunk: 3*p + 2}))
	}
	b.must(w.end())
	b.d.fails = func(string, Range) bool { return b.rnd.Chance(0.3) }
	for _, cache := range []*TableCache{nil, {limit: 1000}, {}} {
		for range 1000 {
			r := newTableReader(f, from, w.t)
			r.cache = cache
			p := uint32(b.rnd.Intn(3*entries + 9))
			if b.rnd.Chance(0.5) { // next to the border of two blocks
				p = uint32(3*perLeaf*b.rnd.Intn(9) + b.rnd.Intn(3))
			}
			has := p%3 == 2 && p < 3*entries
			if has && r.isKnownToLack(r.block(p), p, p) {
				t.Fatalf("chunk %d is known to be missing", p)
			}
			if e, ok, err := r.find(p); err == nil && (ok != has || ok && e.chunk != p) {
				t.Fatalf("chunk %d: found %v, %+v", p, ok, e)
			}
		}
	}
}
