package share

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/filetree"
	"github.com/pmsapp/pmsapp/internal/nfs3"
)

// How much zeroed space is reserved in advance, in bytes: a 64th of the volume, but within these limits.
const (
	minAhead = 1 << 20
	maxAhead = 256 << 20
)

// zeroedPool has the zeroed space that this leader has reserved and not used yet.
type zeroedPool struct {
	target int64 // how much space it should have, in bytes

	refill contextMutex // held by the goroutine that reserves more
	from   int64        // where in the volume it continues to search; guarded by refill
	short  atomic.Bool  // The last search has found only small pieces, and nothing has become free since then.
	mu     sync.Mutex   // guards what follows
	spans  []filetree.Span
	sum    int64 // bytes in spans
}

// take removes one contiguous span of up to n bytes from the zeroedPool. The parameter least is the minimum length: the
// result ok is false if the zeroedPool has no span that long.
func (p *zeroedPool) take(n, least int64) (sp filetree.Span, ok bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.spans) == 0 {
		return sp, false
	}
	best := 0 // index of the first piece that is long enough, or else of the longest one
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
	if s.Len < least {
		return sp, false
	}
	return p.cut(best, filetree.Span{Vol: s.Vol, Len: min(n, s.Len)}), true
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

func (p *zeroedPool) add(all []filetree.Span) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, s := range all {
		p.sum += s.Len
		p.spans = append(p.spans, s)
	}
}

// longest returns the length of the longest piece in bytes.
func (p *zeroedPool) longest() (n int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, s := range p.spans {
		n = max(n, s.Len)
	}
	return n
}

func (p *zeroedPool) isLow() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.sum < p.target/2
}

// maxPreallocation returns how much space may be reserved around a write into a file, in bytes, as a power of two. It
// is at most a 64th of the free space, so that little is withheld from other files. But it is at least one block.
func (s *Share) maxPreallocation(t *filetree.Tree) int64 {
	free, _, _ := t.Space()
	s.zeroed.mu.Lock()
	free += s.zeroed.sum
	s.zeroed.mu.Unlock()
	return max(floorPowerOfTwo(min(free, s.preallocated.most)/64), filetree.Block)
}

// spaceWait is how long a write in a full share waits for freed space to be zeroed, before it fails with
// nfs3.ErrNoSpace. The timeout does not expire while a PendingSnapshot occupies free space with its file tree, because
// that space comes back when the snapshot is made or given up.
const spaceWait = 10 * time.Second

// takeSpace returns zeroed space for a gap in one piece, or nfs3.ErrNoSpace if the share is full. It uses small pieces
// only if there are no larger ones, and reclaims the preallocations of other files only as a last resort.
func (s *Share) takeSpace(ctx context.Context, g gap) (filetree.Span, error) {
	n := g.to - g.from
	deadline := time.NewTimer(spaceWait)
	defer deadline.Stop()
	least := min(n, smallExtent)
	if s.zeroed.short.Load() {
		least = 0
	}
	for ; ; least = 0 {
		made := s.spaceFreed.wait()
		if sp, ok := s.zeroed.takeForGap(g, least); ok {
			if s.zeroed.isLow() {
				s.refillSoon()
			}
			return sp, nil
		}
		got, err := s.refillPool(ctx, least)
		if err != nil {
			return filetree.Span{}, err
		}
		if got {
			continue
		}
		if kept := s.preallocated.reclaim(max(n, s.zeroed.target)); len(kept) > 0 {
			s.zeroed.add(kept)
			continue
		}
		t, err := s.tree()
		if err != nil {
			return filetree.Span{}, err
		}
		lent := s.treeSpaceBytes.Load() > 0
		if _, _, freed := t.Space(); freed == 0 && len(t.Orphans(1)) == 0 && !lent {
			return filetree.Span{}, nfs3.ErrNoSpace
		}
		s.demandSpace()
		select {
		case <-made:
		case <-deadline.C:
			if !lent {
				return filetree.Span{}, nfs3.ErrNoSpace
			}
		case <-ctx.Done():
			return filetree.Span{}, context.Cause(ctx)
		case <-s.ctx.Done():
			return filetree.Span{}, context.Cause(s.ctx)
		}
		if lent {
			deadline.Reset(spaceWait)
		}
	}
}

// refillSoon has more space reserved, and zeroed if none is free, before a write has to wait for it.
func (s *Share) refillSoon() {
	t, err := s.tree()
	if err != nil {
		return
	}

	if free, _, freed := t.Space(); free == 0 && freed > 0 {
		s.demandSpace()
	} else {
		s.wakeZeroer()
	}
}

// refillPool reserves more free space for the zeroedPool, by a catalog command. It does so if the zeroedPool is less
// than half full, or has no span as long as the parameter least. It returns false if the zeroedPool is empty
// afterwards.
func (s *Share) refillPool(ctx context.Context, least int64) (bool, error) {
	if err := s.zeroed.refill.lock(ctx, s.ctx); err != nil {
		return false, err
	}
	defer s.zeroed.refill.unlock()
	low := s.zeroed.isLow()
	if !low && s.zeroed.longest() >= least {
		return true, nil // Another call has already reserved some.
	}
	t, err := s.tree()
	if err != nil {
		return false, err
	}
	spans, long := s.zeroed.chooseFreeSpans(t)
	if len(spans) == 0 || !low && !long { // More small pieces would not help.
		return s.zeroed.longest() > 0, nil
	}
	if _, err := s.commitOps(ctx, filetree.Op{Kind: filetree.Ahead, Spans: spans}); err != nil {
		return false, err
	}
	s.zeroed.add(spans)
	return true, nil
}

// Limits of the search for free space. Each round examines maxChoice free spans. After maxSearchRounds rounds without a
// long span, short ones are taken.
const (
	maxChoice       = 1024
	maxSearchRounds = 16
)

// chooseFreeSpans returns free spans with a total of up to p.target bytes. It prefers long spans, so that files are
// contiguous, and returns short ones only if it finds no long ones. The caller must hold the mutex p.refill.
func (p *zeroedPool) chooseFreeSpans(t *filetree.Tree) (all []filetree.Span, long bool) {
	for range maxSearchRounds {
		if p.short.Load() {
			break
		}
		free := t.Free(p.from, maxChoice)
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
	return firstBytes(t.Free(0, maxChoice), p.target), false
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
	s.submitAll(reqs)
	for _, r := range reqs {
		if r.Err != nil {
			return s.clientError(r.Err)
		}
	}
	return nil
}

// submitAll submits requests at once, and waits for all.
func (s *Share) submitAll(reqs []*block.Request) {
	var all sync.WaitGroup
	all.Add(len(reqs))
	for _, r := range reqs {
		r.Done = func(*block.Request) { all.Done() }
		s.cfg.Device.Submit(r)
	}
	all.Wait()
}
