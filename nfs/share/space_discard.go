package share

import (
	"context"
	"errors"
	"time"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/filetree"
	"github.com/pmsapp/pmsapp/internal/nfs3"
)

// This file has the steps of the zeroer. Each reads freed spans from the tree, waits for all reads and writes that may
// still use them (extentPins), zeroes them on every member, and records that in the tree.

const (
	// zeroStep is the most bytes that a step of a sweep zeroes, and forcedStep the most that are zeroed with copies for
	// a write. They bound how long a step can delay Close, or a write that waits for space.
	zeroStep   = 256 << 20
	forcedStep = 16 << 20
	// leastCopy is how many bytes copy-on-write saves even for the shortest span.
	leastCopy = 16 << 10
	// stepSpans is the most spans that a step of a sweep zeroes at once.
	stepSpans = 64
	// maxCommitSpans is the most zeroed spans that one catalog command records.
	maxCommitSpans = 1024
)

// sweepStep zeroes those of the next spans that need no copy, and frees some extents of deleted files. The result
// isDone says that it has done either.
func (z *zeroer) sweepStep() (isDone bool, err error) {
	t, err := z.s.tree()
	if err != nil {
		return false, err
	}

	var cuts []filetree.Op
	for _, ino := range t.Orphans(16) {
		cuts = append(cuts, filetree.Op{Kind: filetree.Cut, Ino: ino, Size: 512})
	}

	spans := firstBytes(z.spansForPass(t, z.sweep.from, stepSpans), zeroStep)

	began := time.Now()
	zeroed, _, err := z.discard(spans, block.DiscardUnshared)
	if err == nil {
		err = z.commit(zeroed, cuts...)
	}
	if err != nil {
		return false, err
	}

	if len(spans) > 0 {
		last := spans[len(spans)-1]
		z.sweep.from = last.Vol + last.Len
	}

	isDone = len(zeroed)+len(cuts) > 0
	if !isDone {
		z.sweep.wasted += time.Since(began)
	}
	z.sweep.hasLeftOut = z.sweep.hasLeftOut || totalLength(zeroed) < totalLength(spans)

	// What was freed during this step waits for the next sweep. Otherwise this one would follow `rm -r` file by file.
	if len(cuts) == 0 && (len(spans) == 0 || len(z.spansForPass(t, z.sweep.from, 1)) == 0) {
		z.endSweep()
	}

	return isDone, nil
}

func totalLength(spans []filetree.Span) (n int64) {
	for _, x := range spans {
		n += x.Len
	}

	return n
}

// forceStep zeroes some freed space as new data would, which may start the reclaiming of space. The steps go round
// the volume, so each finds the spans that have had the most time to join.
func (z *zeroer) forceStep() error {
	t, err := z.s.tree()
	if err != nil {
		return err
	}

	if len(z.zeroableFrom(t, z.forcedFrom, 1)) == 0 {
		z.forcedFrom = 0
	}

	size := min(z.s.zeroed.target, forcedStep)
	spans := firstBytes(z.zeroableFrom(t, z.forcedFrom, int(size/leastCopy)), size)
	zeroed, isRefused, err := z.discard(spans, block.NoDiscard)
	if len(spans) > 0 {
		last := spans[len(spans)-1]
		z.forcedFrom, z.forcedAt = last.Vol+last.Len, time.Now()
	}

	if err == nil {
		err = z.commit(zeroed)
	}
	if err == nil && isRefused {
		err = nfs3.ErrNoSpace
	}

	return err
}

// discard zeroes spans, and returns the parts that read as zeros now. The result isRefused says that a pool had no
// space for some span.
func (z *zeroer) discard(spans []filetree.Span, level block.Discard) (zeroed []filetree.Span, isRefused bool,
	err error) {
	spans = z.kept.removeFrom(spans)
	if len(spans) == 0 {
		return nil, false, nil
	}

	s := z.s
	s.pins.drain()
	if s.ctx.Err() != nil {
		return nil, false, context.Cause(s.ctx)
	}

	var requests []*block.Request
	for _, x := range spans {
		requests = append(requests, &block.Request{Op: block.Zero, Off: x.Vol, Len: x.Len, FUA: true, Discard: level})
	}

	_ = block.DoEach(s.cfg.Device, requests, func(r *block.Request) {
		if r.Err == nil && len(r.Extents) == 0 {
			s.zeroProgress.Add(1)
		}
	})
	for _, r := range requests {
		if errors.Is(r.Err, block.ErrNoSpace) {
			isRefused = true
			continue
		}
		if r.Err != nil {
			return nil, false, s.clientError(r.Err)
		}

		for _, x := range block.Subtract([]block.Extent{{Off: r.Off, Len: r.Len}}, r.Extents) {
			zeroed = appendWholeBlocks(zeroed, x)
		}
	}

	return zeroed, isRefused, nil
}

func appendWholeBlocks(spans []filetree.Span, x block.Extent) []filetree.Span {
	lo, hi := roundUp(x.Off), x.End()&^(filetree.Block-1)
	if lo >= hi {
		return spans
	}

	return append(spans, filetree.Span{Vol: lo, Len: hi - lo})
}

// commit records zeroed spans in the tree, together with other operations, and wakes the writes that wait for space.
func (z *zeroer) commit(zeroed []filetree.Span, ops ...filetree.Op) error {
	for len(zeroed)+len(ops) > 0 {
		some := zeroed[:min(len(zeroed), maxCommitSpans)]
		if len(some) > 0 {
			ops = append(ops, filetree.Op{Kind: filetree.Zeroed, Spans: some})
		}

		if _, err := z.s.commitOps(z.s.ctx, ops...); err != nil {
			return err
		}

		for _, x := range some {
			z.examined -= x.Len
		}
		zeroed, ops = zeroed[len(some):], nil

		z.s.announceFreeSpace()
	}

	return nil
}

// freedFrom returns up to n freed spans, without their bytes below an offset.
func freedFrom(t *filetree.Tree, from int64, n int) []filetree.Span {
	spans := t.Freed(from, n)
	if len(spans) > 0 && spans[0].Vol < from {
		spans[0] = filetree.Span{Vol: from, Len: spans[0].Vol + spans[0].Len - from}
	}

	return spans
}

// freedBetween returns the freed space from one offset to another.
func freedBetween(t *filetree.Tree, from, end int64) (spans []filetree.Span) {
	for {
		next := freedFrom(t, from, 1)
		if len(next) == 0 || next[0].Vol >= end {
			return spans
		}

		x := filetree.Span{Vol: next[0].Vol, Len: min(next[0].Len, end-next[0].Vol)}
		spans, from = append(spans, x), x.Vol+x.Len
	}
}
