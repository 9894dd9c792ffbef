package share

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/filetree"
)

// How much zeroed space is reserved in advance, in bytes: a 64th of the volume, but within these limits.
const (
	minAhead = 1 << 20
	maxAhead = 256 << 20
)

// zeroedPool has zeroed space that this leader has reserved and not used yet.
type zeroedPool struct {
	target      int64 // how much space it should have, in bytes
	isLargeArea bool  // its space comes from the area for large writes, and otherwise from before that area

	from  int64       // where in the volume it continues to search; guarded by Share.refill
	short atomic.Bool // The last search has found only small pieces, and nothing has become free since then.

	mu     sync.Mutex                                    // guards what follows
	spans  []filetree.Span                               // those of at least smallExtent bytes
	pieces [smallExtent / filetree.Block][]filetree.Span // the shorter ones, by their number of blocks
	sum    int64                                         // bytes in spans and pieces
}

// take removes one contiguous span of up to n bytes from the zeroedPool. The parameter least is the minimum length: the
// result ok is false if the zeroedPool has no span that long. It prefers the shortest piece that has n bytes.
func (p *zeroedPool) take(n, least int64) (sp filetree.Span, ok bool) {
	p.mu.Lock()
	defer p.mu.Unlock()

	for blocks := n / filetree.Block; blocks < int64(len(p.pieces)); blocks++ {
		if len(p.pieces[blocks]) > 0 {
			return p.cutPiece(blocks, n), true
		}
	}

	if len(p.spans) == 0 {
		blocks := p.longestPiece()
		if blocks == 0 || blocks*filetree.Block < least {
			return sp, false
		}

		return p.cutPiece(blocks, blocks*filetree.Block), true
	}

	best := 0 // index of the first span that is long enough, or else of the longest one
	for i, s := range p.spans {
		if s.Len >= n {
			best = i
			break
		}
		if s.Len > p.spans[best].Len {
			best = i
		}
	}

	s := p.spans[best]

	return p.cut(best, filetree.Span{Vol: s.Vol, Len: min(n, s.Len)}), true
}

// cutPiece removes and returns n bytes of the oldest piece with some number of blocks. Called with mu.
func (p *zeroedPool) cutPiece(blocks, n int64) filetree.Span {
	x := p.pieces[blocks][0]
	p.pieces[blocks] = p.pieces[blocks][1:]
	p.keepPiece(filetree.Span{Vol: x.Vol + n, Len: x.Len - n})
	p.sum -= n

	return filetree.Span{Vol: x.Vol, Len: n}
}

// keepPiece stores a span that is shorter than smallExtent, unless it is empty. Called with mu.
func (p *zeroedPool) keepPiece(x filetree.Span) {
	if blocks := x.Len / filetree.Block; blocks > 0 {
		p.pieces[blocks] = append(p.pieces[blocks], x)
	}
}

// longestPiece returns how many blocks the longest piece has, or 0. Called with mu.
func (p *zeroedPool) longestPiece() int64 {
	blocks := len(p.pieces) - 1
	for blocks > 0 && len(p.pieces[blocks]) == 0 {
		blocks--
	}

	return int64(blocks)
}

// takeForGap is like take, but prefers an aligned place, and sets the offset in the file.
func (p *zeroedPool) takeForGap(g gap, least int64) (x filetree.Span, ok bool) {
	if x, ok = p.takeAligned(g); ok {
		return x, true
	}

	x, ok = p.take(g.to-g.from, least)
	x.File = g.from
	if x.Len < g.to-g.from { // There is less space than wanted, so it is placed where the write needs it.
		x.File = max(g.lo, g.at&^(filetree.Block-1))
	}

	return x, ok
}

func (p *zeroedPool) add(all ...filetree.Span) {
	p.mu.Lock()
	defer p.mu.Unlock()

	for _, s := range all {
		p.sum += s.Len
		if s.Len < smallExtent {
			p.keepPiece(s)
		} else {
			p.spans = append(p.spans, s)
		}
	}
}

// has tells whether the zeroedPool has a span, and one of at least some bytes, which are at most smallExtent.
func (p *zeroedPool) has(least int64) bool {
	p.mu.Lock()
	defer p.mu.Unlock()

	return len(p.spans) > 0 || p.longestPiece()*filetree.Block >= max(least, 1)
}

func (p *zeroedPool) size() int64 {
	p.mu.Lock()
	defer p.mu.Unlock()

	return p.sum
}

func (p *zeroedPool) isLow() bool { return p.size() < p.target/2 }

// refillPool reserves more free space for a zeroedPool, by a catalog command. It does so if the zeroedPool is less
// than half full, or has no span as long as the parameter least. It returns false if the zeroedPool is empty
// afterwards.
func (s *Share) refillPool(ctx context.Context, p *zeroedPool, least int64) (bool, error) {
	if err := s.refill.lock(ctx, s.ctx); err != nil {
		return false, err
	}
	defer s.refill.unlock()
	low := p.isLow()
	if !low && p.has(least) {
		return true, nil // Another call has already reserved some.
	}
	t, err := s.tree()
	if err != nil {
		return false, err
	}
	spans, long := p.chooseFreeSpans(t)
	if len(spans) == 0 || !low && !long { // More small pieces would not help.
		return p.has(0), nil
	}
	if _, err := s.commitOps(ctx, filetree.Op{Kind: filetree.Ahead, Spans: spans}); err != nil {
		return false, err
	}
	p.add(spans...)
	return true, nil
}

// Limits of the search for free space. Each round examines maxChoice free spans. After maxSearchRounds rounds without a
// long span, short ones are taken.
const (
	maxChoice       = 1024
	maxSearchRounds = 16
)

// chooseFreeSpans returns free spans with a total of up to p.target bytes. It prefers long spans, so that files are
// contiguous, and returns short ones only if it finds no long ones. The caller must hold the mutex Share.refill.
func (p *zeroedPool) chooseFreeSpans(t *filetree.Tree) (all []filetree.Span, long bool) {
	for range maxSearchRounds {
		if p.short.Load() {
			break
		}
		free := p.freeSpans(t, p.from, maxChoice)
		if len(free) == 0 && p.from == 0 {
			return nil, false
		}
		left := p.target
		for _, f := range free {
			if f.Len >= smallExtent && left > 0 {
				all, left = append(all, shortenSpan(f, left)), left-f.Len
			}
		}
		if len(all) > 0 {
			return all, true
		}
		if p.from = 0; len(free) == maxChoice {
			p.from = free[maxChoice-1].Vol + free[maxChoice-1].Len
		}
	}
	p.short.Store(true)
	return firstBytes(p.freeSpans(t, 0, maxChoice), p.target), false
}

// releaseSpans frees the new extents of a write that has not added them to the tree. They may already contain data, so
// they are zeroed before they are reused.
func (s *Share) releaseSpans(spans []filetree.Span) {
	for some := range slices.Chunk(spans, maxCommitSpans) {
		// If that fails, the share has ended, and the next leader frees all reserved space.
		_, _ = s.commitOps(s.ctx, filetree.Op{Kind: filetree.Back, Spans: some})
	}
}

// firstBytes returns the first n bytes of spans.
func firstBytes(spans []filetree.Span, n int64) []filetree.Span {
	for i := range spans {
		spans[i].Len = min(spans[i].Len, n)
		if n -= spans[i].Len; n == 0 {
			return spans[:i+1]
		}
	}
	return spans
}

// submitAndWait submits requests at once, waits for all, and returns the first error.
func (s *Share) submitAndWait(reqs []*block.Request) error {
	if err := s.ctx.Err(); err != nil {
		return context.Cause(s.ctx)
	}
	if err := block.Do(s.cfg.Device, reqs...); err != nil {
		return s.clientError(err)
	}
	return nil
}
