package share

import (
	"context"
	"math/bits"
	"slices"

	"github.com/pmsapp/pmsapp/internal/filetree"
	"github.com/pmsapp/pmsapp/internal/nfs3"
	"github.com/pmsapp/pmsapp/nfs"
)

// Sizes of the space that is reserved for a file, in bytes.
const (
	smallExtent = 64 << 10
	holeExtent  = 4 << 20
	largeExtent = 16 << 20 // a power of two
)

// writePlacement says where the data of a write goes.
type writePlacement struct {
	pin      uint64 // the generation of the look-up; the caller ends it
	size     int64  // of the file
	segments []segment
	mine     []*pendingExtent // new extents of this write, which it has to add to the tree
	others   []*pendingExtent // extents that other writes will add to the tree
}

// addSegment appends a segment. If it continues the last one, they are joined, so that one request writes both.
func (w *writePlacement) addSegment(g segment) {
	if len(w.segments) > 0 {
		last := &w.segments[len(w.segments)-1]
		if last.at+last.n == g.at && last.vol+int64(last.n) == g.vol {
			last.n += g.n
			return
		}
	}

	w.segments = append(w.segments, g)
}

// isNew tells whether the range [lo, hi) of the volume lies in an extent that this write has allocated.
func (w *writePlacement) isNew(lo, hi int64) bool {
	return slices.ContainsFunc(w.mine, func(x *pendingExtent) bool { return x.Vol <= lo && hi <= x.Vol+x.Len })
}

// placeWrite maps the range of a write to segments of the volume. A segment may lie in an extent of the
// tree, in a pending extent that another write is about to add to the tree, or in newly allocated space
// (writePlacement.mine). The file's range lock keeps other writes away from these blocks. But different writes may use
// the same new extent. Zeros in a hole get no segment.
func (s *Share) placeWrite(ctx context.Context, f *fileState, r nfs.Ref, w writeRange) (writePlacement, error) {
	var mine []*pendingExtent
	for {
		at, hole, err := s.findPlacement(f, r, w, mine)
		if err == nil && hole.hi == 0 {
			at.mine = mine
			return at, nil
		}
		// Unpin the extents first, to avoid a deadlock: allocateGap may wait for zeroed space, and zeroFreedLoop waits
		// for all pins.
		s.pins.leave(at.pin)
		if err == nil {
			mine, err = s.fillGap(ctx, f, w, hole, mine)
		}
		if err != nil {
			return writePlacement{}, s.dropExtents(f, mine, err)
		}
	}
}

// fillGap appends new extents to mine, until the data of the write in a gap has space, or another write interferes.
func (s *Share) fillGap(ctx context.Context, f *fileState, w writeRange, g gap,
	mine []*pendingExtent) ([]*pendingExtent, error) {
	dataEnd, _ := w.runAt(g.at)
	g = w.claim.fit(g, dataEnd)

	for {
		p, err := s.allocateGap(ctx, f, g)
		if p == nil {
			return mine, err
		}

		mine = append(mine, p)
		next := p.File + p.Len
		if next >= min(g.hi, dataEnd) {
			return mine, nil
		}

		g.lo, g.at, g.from = next, next, next
	}
}

// gap is the range [lo, hi) of a file that is a hole and needs space for a write. The field at is the offset of the
// write's first byte in that range. Space is also preallocated for the surrounding range [from, to), so that later
// writes there are adjacent in the volume. The field phase is that of the write (writeRange.phase).
type gap struct{ lo, hi, at, from, to, phase int64 }

// findPlacement maps the bytes of a write to extents in the tree and to pending extents. If some part has no space yet,
// it returns the first such gap.
func (s *Share) findPlacement(f *fileState, r nfs.Ref, w writeRange, mine []*pendingExtent) (out writePlacement,
	hole gap, err error) {
	out.pin = s.pins.enter()
	// A committed extent is removed from f.pending, under f.mu, only after it is in the tree. So while f.mu is held, it
	// is found in one of the two.
	f.mu.Lock()
	defer f.mu.Unlock()
	t, err := s.tree()
	if err != nil {
		return out, hole, err
	}
	node, err := regularInode(t, r)
	if err != nil {
		return out, hole, err
	}
	out.size = node.Size
	off := w.lo
	for _, g := range mapSegments(t, r.Ino, off, int(w.hi-w.lo)) {
		if g.vol >= 0 {
			out.addSegment(g)
			continue
		}
		for at := g.at; at < g.at+g.n; {
			runEnd, isZero := w.runAt(off + int64(at))
			stop := min(int(runEnd-off), g.at+g.n)
			if isZero {
				at = stop
				continue
			}

			p, m := f.pendingAt(off+int64(at), stop-at)
			if p == nil {
				data := fileRange{off + int64(at), runEnd}
				return out, f.gapToAllocate(t, node, data, w.phase(), s.maxPreallocation(t)), nil
			}
			out.addSegment(segment{at, m, p.Vol + off + int64(at) - p.File})
			at += m
			if !slices.Contains(mine, p) && !slices.Contains(out.others, p) {
				out.others = append(out.others, p)
			}
		}
	}
	return out, hole, nil
}

// allocateGap provides space for a gap, as much as is available in one piece. It uses the space that is preallocated
// for this range, or else new space, whose surplus becomes a preallocation. It returns nil if another write has filled
// the gap meanwhile.
func (s *Share) allocateGap(ctx context.Context, f *fileState, g gap) (*pendingExtent, error) {
	if x, ok := s.preallocated.take(f.ino, g); ok {
		return f.addPending(s, x), nil
	}
	x, err := s.takeSpace(ctx, g)
	if err != nil {
		return nil, err
	}
	mine := within(x, max(x.File, g.lo), min(x.File+x.Len, g.hi))
	for _, rest := range []filetree.Span{within(x, x.File, mine.File), within(x, mine.File+mine.Len, x.File+x.Len)} {
		if rest.Len > 0 {
			s.giveBack(s.preallocated.keep(f.ino, rest)...)
		}
	}
	return f.addPending(s, mine), nil
}

// dropExtents frees the new extents of a write that has failed before it wrote any data, and returns err.
func (s *Share) dropExtents(f *fileState, mine []*pendingExtent, err error) error {
	f.finishPending(mine, err)
	s.releaseExtents(mine) // Other writes may have written to them, so they are zeroed.
	return err
}

// releaseExtents frees extents that were not added to the tree.
func (s *Share) releaseExtents(all []*pendingExtent) {
	spans := make([]filetree.Span, 0, len(all))
	for _, x := range all {
		spans = append(spans, filetree.Span{Vol: x.Vol, Len: x.Len})
	}

	s.releaseSpans(spans)
}

// pendingAt returns the pending extent that contains an offset, and how many of the next n bytes it contains. Called
// with mu.
func (f *fileState) pendingAt(at int64, n int) (*pendingExtent, int) {
	for _, p := range f.pending {
		if p.File <= at && at < p.File+p.Len {
			return p, int(min(p.File+p.Len-at, int64(n)))
		}
	}
	return nil, 0
}

// gapToAllocate returns the part of a hole to allocate for a write. The parameter data is the rest of the write, and
// begins inside the hole.
//
// Usually only the written blocks are allocated, because each allocated block counts as used space. The exception
// is a write at the very beginning of a hole, which looks sequential. It gets a 16th of the preceding extent's length
// in addition, which saves many small catalog commands.
//
// Space is also preallocated around the write, so that the file gets few extents. That amount grows with the file, up
// to `most`, a power of two. Called with mu.
func (f *fileState) gapToAllocate(t *filetree.Tree, n filetree.Inode, data fileRange, phase, most int64) gap {
	at, end, grain := data.lo, data.hi, minExtentSize(t)
	g := gap{lo: at &^ (grain - 1), hi: (end + grain - 1) &^ (grain - 1), at: at, phase: phase}
	limit := int64(nfs3.MaxFile)
	if end > n.Size {
		g.hi = roundUp(end)
		g.from, g.to = g.lo, max(g.hi, g.lo+min(floorPowerOfTwo(n.Used), largeExtent, most))
		if aligned := (g.to-phase)&^(poolUnit-1) + phase; aligned >= g.hi {
			g.to = aligned // Otherwise all later preallocations would begin within a unit.
		}
	} else {
		limit = roundUp(n.Size)
		size := min(max(floorPowerOfTwo(n.Used/8), smallExtent), holeExtent, most)
		g.from = (at-phase)&^(size-1) + phase
		g.to = max(g.hi, g.from+size)
		g.from = min(g.from, g.lo)
	}
	// The range must end where the hole ends.
	floor, run := int64(0), int64(0) // run is the length of the extent directly before the hole
	for _, x := range t.Extents(f.ino, max(min(g.from, g.lo-1), 0), g.to, 1<<20) {
		if x.File > at {
			limit = min(limit, x.File)
		} else {
			floor, run = max(floor, x.File+x.Len), x.Len
		}
	}
	if end <= n.Size && floor == g.lo {
		surplus := run / 16 &^ (filetree.Block - 1)
		if g.coversUnit() { // The next write shall find all of its unit in one extent.
			surplus &^= poolUnit - 1
		}

		g.hi += surplus
		g.to = max(g.to, g.hi)
		// The range may have grown beyond the one in which extents were looked for.
		for _, x := range t.Extents(f.ino, at, g.to, 1) {
			limit = min(limit, x.File)
		}
	}
	for _, p := range f.pending {
		if p.File > at {
			limit = min(limit, p.File)
		} else {
			floor = max(floor, p.File+p.Len)
		}
	}
	g.lo, g.from = max(g.lo, floor), max(g.from, floor)
	g.hi, g.to = min(g.hi, limit), min(g.to, limit, g.from+largeExtent)
	g.hi = min(g.hi, g.to)
	return g
}

// minExtentSize returns the smallest size of an extent in a hole, in bytes, as a power of two. It is one block. It
// becomes larger when the tree has very many extents, because the catalog cannot hold an extent for each block of a
// large image.
func minExtentSize(t *filetree.Tree) int64 {
	grain := int64(filetree.Block)
	for limit := int64(filetree.MaxMeta / 16); t.Meta() > limit && grain < smallExtent; limit *= 2 {
		grain *= 4
	}
	return grain
}

// floorPowerOfTwo returns the largest power of two that is at most n, or 0.
func floorPowerOfTwo(n int64) int64 {
	if n < 1 {
		return 0
	}
	return 1 << (bits.Len64(uint64(n)) - 1)
}

// addPending adds an extent to f.pending, if its range of the file is still a hole. Otherwise it gives the space back
// to the zeroedPool, and returns nil.
func (f *fileState) addPending(s *Share, x filetree.Span) *pendingExtent {
	f.mu.Lock()
	defer f.mu.Unlock()
	t := s.cfg.Catalog.Tree()
	free := t != nil && len(t.Extents(f.ino, x.File, x.File+x.Len, 1)) == 0 && !f.overlapsPending(x)
	if !free {
		s.giveBack(x)
		return nil
	}
	p := &pendingExtent{Span: x, done: make(chan struct{})}
	f.pending = append(f.pending, p)
	return p
}
