package share

import (
	"time"

	"github.com/pmsapp/pmsapp/internal/filetree"
)

// This file has what a share does differently when its freed space is in short spans (DESIGN.md, "Fragmented space").

// largeAreaDivisor says which part of a volume, at its end, is the area for large writes.
const largeAreaDivisor = 32

// largeAreaStart returns the offset in the volume at which the area for large writes begins.
func largeAreaStart(t *filetree.Tree) int64 {
	start := t.Size() - t.Size()/largeAreaDivisor

	return min((start+poolUnit-1)&^(poolUnit-1), t.Size())
}

// freeSpans returns up to n free spans from an offset on, as far as they lie in the zeroedPool's part of the volume.
func (p *zeroedPool) freeSpans(t *filetree.Tree, from int64, n int) []filetree.Span {
	lo, hi := int64(0), largeAreaStart(t)
	if p.isLargeArea {
		lo, hi = hi, t.Size()
	}

	spans := t.Free(max(from, lo), n)
	for i, x := range spans {
		start, end := max(x.Vol, lo), min(x.Vol+x.Len, hi)
		if start >= end {
			return spans[:i]
		}

		spans[i] = filetree.Span{Vol: start, Len: end - start}
	}

	return spans
}

// giveBack returns reserved space to which nothing was written.
func (s *Share) giveBack(spans ...filetree.Span) {
	t := s.cfg.Catalog.Tree()

	for _, x := range spans {
		if t != nil && x.Vol >= largeAreaStart(t) {
			s.largeArea.add(x)
		} else {
			s.zeroed.add(x)
		}
	}
}

// recyclesShortSpans tells whether writes get freed space without a search for spans that need no copy. Among many
// short spans that search takes longer than the copies, so it is then done only to spare a pool that is short of space.
func (s *Share) recyclesShortSpans(t *filetree.Tree) bool {
	spans := t.Freed(0, stepSpans)
	isFragmented := len(spans) == stepSpans && totalLength(spans) < stepSpans*smallExtent

	return isFragmented && !s.poolsTakeLessThan(ampleSpace)
}

// sparesLargeArea tells whether a write should rather wait for freed space than break up the area for large writes.
func (s *Share) sparesLargeArea() bool {
	t := s.cfg.Catalog.Tree()

	return t != nil && s.recyclesShortSpans(t)
}

// spansForPass returns up to n freed spans from an offset on, for a sweep or a copy pass. While writes recycle the
// short spans, it leaves these to them.
func (z *zeroer) spansForPass(t *filetree.Tree, from int64, n int) (spans []filetree.Span) {
	if time.Since(z.forcedAt) >= reviewEvery || !z.s.recyclesShortSpans(t) {
		return z.zeroableFrom(t, from, n)
	}

	for some := freedFrom(t, from, maxChoice); len(some) > 0 && len(spans) < n; some = freedFrom(t, from, maxChoice) {
		for _, x := range some {
			if x.Len >= poolUnit && len(spans) < n {
				spans = append(spans, x)
			}

			from = x.Vol + x.Len
		}
	}

	return spans
}
