package undo

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// data returns the blocks of the live bytes that are not zeros.
func (v memLive) data(off, end int64) (list []Range, err error) {
	off, end = off/blockSize*blockSize, min((end+blockSize-1)/blockSize*blockSize, v.Size())
	b := make([]byte, end-off)
	if err := v.ReadAt(b, off); err != nil {
		return nil, err
	}
	for at := int64(0); at < int64(len(b)); at += blockSize {
		if n := min(blockSize, int64(len(b))-at); !block.IsZero(b[at : at+n]) {
			list = append(list, Range{Off: off + at, Len: n})
		}
	}
	return list, nil
}

// has reports whether a sector is in one of the ranges. These ascend, and do not touch.
func has(list []Range, sector int) bool {
	at := int64(sector) * sectorSize
	return slices.ContainsFunc(list, func(r Range) bool { return r.Off <= at && at < r.Off+r.Len })
}

// checkRanges checks some sectors of a snapshot. Extents must return all of them that have data, and other snapshots
// must be equal wherever Diff says so.
func (m *machine) checkRanges(s *Snapshot, want []uint64, from, to int) error {
	off, end := int64(from)*sectorSize, int64(to)*sectorSize
	most := 1 + m.rnd.Intn(8)
	list, err := s.Extents(off, end, most, func() ([]Range, error) { return m.live.data(off, end) })
	if err != nil {
		return err
	}
	if len(list) > most {
		return fmt.Errorf("%d extents, not %d", len(list), most)
	}
	for i := from; i < to; i++ {
		if want[i] != 0 && !has(list, i) {
			return fmt.Errorf("sector %d has %d, and is in none of %v", i, want[i], list)
		}
	}
	all := m.all()
	base := all[m.rnd.Intn(len(all))]
	other := m.names[base]
	list, err = s.Diff(base, off, end, most)
	if m.hurt && errors.Is(err, ErrNoPoint) {
		return nil
	} else if err != nil {
		return err
	}
	for i := from; i < to; i++ {
		if (i >= len(other) || want[i] != other[i]) && !has(list, i) {
			return fmt.Errorf("sector %d differs from %s, and is in none of %v", i, base, list)
		}
	}
	return nil
}

// TestRanges: Extents and Diff are right for logs with tables and for logs without.
func TestRanges(t *testing.T) {
	b := newBench(t)
	zeros := func(p int64) {
		b.must(b.l.Save(Range{Off: p * Chunk, Len: Chunk}))
		b.must(b.live.WriteAt(make([]byte, Chunk), p*Chunk))
	}

	b.must(b.live.WriteAt(make([]byte, 3*Chunk), 4*Chunk)) // chunks 4 to 6 have no data
	first := b.snap()
	b.put(1, 1, 4)
	zeros(2)
	second := b.snap()
	b.put(2, 2, 9, 10)
	zeros(1)
	third := b.snap()
	pieces := func(list ...int64) (out []Range) {
		for i := 0; i < len(list); i += 2 {
			out = append(out, Range{Off: list[i] * Chunk, Len: (list[i+1] - list[i]) * Chunk})
		}
		return out
	}
	const end = liveSize / Chunk
	check := func(what string) {
		t.Helper()
		for id, want := range map[ids.ID][]Range{first: pieces(0, 4, 7, end), second: pieces(0, 2, 3, 5, 7, end),
			third: pieces(0, 1, 2, 5, 7, end)} {
			s, err := b.l.Snapshot(id)
			b.must(err)
			got, err := s.Extents(0, liveSize, 100, func() ([]Range, error) { return b.live.data(0, liveSize) })
			b.must(err)
			if !slices.Equal(got, want) {
				t.Errorf("%s: extents %v, not %v", what, got, want)
			}
			b.must(s.Close())
		}
		for _, c := range []struct {
			one, other ids.ID
			want       []Range
		}{
			{first, second, pieces(1, 3, 4, 5)}, {second, first, pieces(1, 3, 4, 5)},
			{second, third, pieces(1, 3, 9, 11)}, {first, third, pieces(1, 3, 4, 5, 9, 11)}, {third, third, nil},
			{third, ids.ID{}, pieces(20, 21)}, {first, ids.ID{}, pieces(1, 3, 4, 5, 9, 11, 20, 21)},
		} {
			s, err := b.l.Snapshot(c.one)
			b.must(err)
			got, err := s.Diff(c.other, 0, liveSize, 100)
			b.must(err)
			if !slices.Equal(got, c.want) {
				t.Errorf("%s: they differ at %v, not %v", what, got, c.want)
			}
			if got, err = s.Diff(c.other, Chunk+512, 2*Chunk, 1); err != nil ||
				len(c.want) > 1 && !slices.Equal(got, []Range{{Off: Chunk + 512, Len: Chunk - 512}}) {
				t.Errorf("%s: a part: %v, %v", what, got, err)
			}
			if _, err = s.Diff(ids.New(), 0, Chunk, 1); !errors.Is(err, ErrNoPoint) {
				t.Error(err)
			}
			b.must(s.Close())
		}
	}
	b.put(3, 20)
	b.l.opt.maxScanned = 3
	s, err := b.l.Snapshot(first)
	b.must(err)
	live := func() ([]Range, error) { return b.live.data(0, liveSize) }
	if got, err := s.Extents(0, liveSize, 100, live); err != nil || !slices.Equal(got, pieces(0, end)) {
		t.Errorf("with few looks: extents %v, %v", got, err)
	}
	if got, err := s.Diff(ids.ID{}, 0, liveSize, 100); err != nil || !slices.Equal(got, pieces(1, end)) {
		t.Errorf("with few looks: they differ at %v, %v", got, err)
	}
	b.must(s.Close())
	b.l.opt.maxScanned = maxScannedEntries
	check("as they were written")
	b.maintain()
	check("with tables")
	b.again()
	check("after a restart")
	b.d.live.Grow(liveSize + Chunk)
	s, err = b.l.Snapshot(third)
	b.must(err)
	if got, err := s.Diff(ids.ID{}, 0, liveSize+Chunk, 100); err != nil ||
		!slices.Equal(got, pieces(20, 21, end, end+1)) {
		t.Errorf("of one that has grown: %v, %v", got, err)
	}
	if _, err := s.Extents(0, liveSize+2*Chunk, 1, nil); !errors.Is(err, ErrRange) {
		t.Error(err)
	}
}

// TestBeyondTheSnapshot: a snapshot may be larger than its snapshot point on this replica. The rest is zeros, whatever
// was written there later.
func TestBeyondTheSnapshot(t *testing.T) {
	b := newBench(t)
	older, id := b.snap(), b.snap()
	const grown = (liveSize/Chunk + 3) * Chunk
	b.d.live.Grow(grown)
	b.put(5, grown/Chunk-2, grown/Chunk-1)
	s, err := b.l.Snapshot(id)
	b.must(err)
	defer s.Close()
	want := make([]byte, grown)
	fill(want[:liveSize], 77)
	for _, off := range []int64{0, liveSize - blockSize, liveSize, grown - Chunk} {
		got := slices.Repeat([]byte{1}, int(grown-off))
		if err := s.ReadAt(got, off); err != nil || !slices.Equal(got, want[off:]) {
			t.Errorf("the bytes from %d on are wrong: %v", off, err)
		}
		list, err := s.Extents(off, grown, 100, func() ([]Range, error) { return b.live.data(off, grown) })
		var data []Range
		if off < liveSize {
			data = []Range{{Off: off, Len: liveSize - off}}
		}
		if err != nil || !slices.Equal(list, data) {
			t.Errorf("from %d on there are data at %v: %v", off, list, err)
		}
		if _, err := s.Diff(older, off, grown, 100); err != nil {
			t.Errorf("the difference from %d on: %v", off, err)
		}
	}
	if err := s.ReadAt(make([]byte, blockSize), grown); !errors.Is(err, ErrRange) {
		t.Errorf("a read beyond the replica: %v", err)
	}
}
