package share

import (
	"context"
	"errors"
	"slices"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/filetree"
	"github.com/pmsapp/pmsapp/internal/nfs3"
)

// NFS version 3 has no discard, so guests give space back by writing zeros. This file makes holes of them (DESIGN.md,
// "Zeros").

// minZeroRun is the least number of zero bytes for which a write or an extent is split. Shorter holes would fragment
// files, and cost small overwrites a catalog command.
const minZeroRun = 64 << 10

// fileRange is the range [lo, hi) of a file.
type fileRange struct{ lo, hi int64 }

// zeroRuns returns the ranges of a write that may become holes: all of it, or its long runs of whole blocks of zeros.
func zeroRuns(off int64, p []byte) (runs []fileRange) {
	end := off + int64(len(p))
	if len(p) > 0 && block.IsZero(p) {
		return []fileRange{{off, end}}
	}

	for lo := roundUp(off); lo+minZeroRun <= end; {
		hi := lo
		for hi+filetree.Block <= end && block.IsZero(p[hi-off:][:filetree.Block]) {
			hi += filetree.Block
		}

		if hi-lo >= minZeroRun {
			runs = append(runs, fileRange{lo, hi})
		}
		lo = hi + filetree.Block
	}

	return runs
}

// longRuns returns those zeros of a write that are long, alone or with the zeros of earlier writes.
func (s *Share) longRuns(f *fileState, zeros []fileRange) (long []fileRange) {
	for _, run := range zeros {
		if run.isLong() || s.zeroHints.extendsLongRun(f.ino, run) {
			long = append(long, run)
		}
	}

	return long
}

// punchHoles frees the whole blocks of a file that lie in runs of zeros. The caller holds the range lock.
func (s *Share) punchHoles(ctx context.Context, f *fileState, zeros []fileRange) error {
	spans := s.spansToPunch(f, zeros)
	if len(spans) == 0 {
		return nil
	}

	if err := s.markTimesPending(ctx, f); err != nil {
		return err
	}
	f.recordChange(s.cfg.Now().UnixNano())

	_, err := s.commitOps(ctx, filetree.Op{Kind: filetree.PunchHoles, Ino: f.ino, Spans: spans})
	if errors.Is(err, nfs3.ErrNoSpace) {
		return nil // The catalog has no space for more extents, so the zeros are written like other data.
	}
	if err != nil {
		return err
	}

	return s.advanceFileTime(f) // The file has changed, even if the rest of the write fails.
}

// spansToPunch returns the parts of a file's extents that may be freed instead of being overwritten with zeros.
func (s *Share) spansToPunch(f *fileState, zeros []fileRange) (spans []filetree.Span) {
	if len(zeros) == 0 {
		return nil
	}

	f.mu.Lock()
	defer f.mu.Unlock()

	t := s.cfg.Catalog.Tree()
	if t == nil || s.totalMeta(t) >= filetree.MetaForNames {
		return nil
	}

	for _, run := range zeros {
		lo, hi := roundUp(run.lo), run.hi&^(filetree.Block-1)
		if lo >= hi {
			continue
		}

		for _, extent := range allExtents(t, f.ino, lo, hi) {
			span := within(extent, max(extent.File, lo), min(extent.File+extent.Len, hi))
			// A later write would still find a pending extent, and put its data into the freed space.
			if !f.overlapsPending(span) {
				spans = append(spans, span)
			}
		}
	}

	return mergeSpans(spans)
}

// overlapsPending tells whether a pending extent has a block of the file that x has. Called with mu.
func (f *fileState) overlapsPending(x filetree.Span) bool {
	return slices.ContainsFunc(f.pending, func(p *pendingExtent) bool {
		return p.File < x.File+x.Len && x.File < p.File+p.Len
	})
}

// writeRange is the range of a file that a write covers, with its runs of zeros in ascending order.
type writeRange struct {
	fileRange
	zeros []fileRange
	claim *quotaClaim
}

// runAt tells whether the write has zeros or data at an offset, and where these end.
func (w writeRange) runAt(off int64) (end int64, isZero bool) {
	for _, run := range w.zeros {
		if off < run.lo {
			return run.lo, false
		}
		if off < run.hi {
			return run.hi, true
		}
	}

	return w.hi, false
}
