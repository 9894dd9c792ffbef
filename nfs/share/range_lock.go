package share

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/pmsapp/pmsapp/internal/block/writemerge"
)

// fileRangeLock orders the changes of one file. Changes whose ranges overlap are made one after the other, in the order
// of their arrival.
type fileRangeLock struct {
	mu    sync.Mutex     // guards what follows
	cond  *sync.Cond     // uses mu; made when a change has to wait for the first time
	queue []*lockedRange // changes in progress and waiting ones, in the order of their arrival

	gathering []*mergedWrite // those that wait for adjacent writes (write_merge.go)
	history   writemerge.History
	began     time.Time // the times of history count from here
}

// lockedRange is the lock of one change.
type lockedRange struct {
	fileRange
	write *queuedWrite // nil if the change is no write
}

// belongsTo tells whether the lock is that of a write which is merged into m. The parameter may be nil.
func (p *lockedRange) belongsTo(m *mergedWrite) bool {
	return m != nil && p.write != nil && p.write.head == m
}

// enter waits until the range [lo, hi) may be changed. The caller must release the range with the method leave.
func (g *fileRangeLock) enter(lo, hi int64) *lockedRange {
	g.mu.Lock()
	defer g.mu.Unlock()

	p := &lockedRange{fileRange: fileRange{lo, hi}}
	g.queue = append(g.queue, p)
	for !g.isUnblocked(p, nil) {
		g.await()
	}

	return p
}

// isUnblocked tells whether no earlier range in the queue overlaps p, apart from those of a merged write, if one is
// given.
func (g *fileRangeLock) isUnblocked(p *lockedRange, except *mergedWrite) bool {
	for _, q := range g.queue {
		if q == p {
			return true
		}
		if q.lo < p.hi && p.lo < q.hi && !q.belongsTo(except) {
			return false
		}
	}
	return false
}

func (g *fileRangeLock) leave(p *lockedRange) {
	g.mu.Lock()
	defer g.mu.Unlock()

	g.queue = slices.DeleteFunc(g.queue, func(q *lockedRange) bool { return q == p })
	g.wakeAll()
}

// await waits for the next call of wakeAll. The callers of both hold mu.
func (g *fileRangeLock) await() {
	if g.cond == nil {
		g.cond = sync.NewCond(&g.mu)
	}
	g.cond.Wait()
}

func (g *fileRangeLock) wakeAll() {
	if g.cond != nil {
		g.cond.Broadcast()
	}
}

// extentPins keeps freed extents from being reused too early, as a grace period does in RCU. It counts the look-ups of
// extents that are in progress. Freed space is reused only after every look-up that may have found it has ended.
type extentPins struct {
	mu         sync.Mutex // guards what follows
	cond       *sync.Cond
	now        uint64         // the generation that new look-ups belong to
	inProgress map[uint64]int // the number of look-ups in progress, by generation
	ended      bool           // drain need not wait any more, because the share ends
}

func (p *extentPins) init() {
	p.cond = sync.NewCond(&p.mu)
	p.inProgress = map[uint64]int{}
}

// enter pins the extents for a look-up, and returns the number that must be passed to the method leave. The caller must
// fetch the tree only after this call. An older tree could still contain extents that are already being reused.
func (p *extentPins) enter() uint64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.inProgress[p.now]++
	return p.now
}

func (p *extentPins) leave(gen uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.inProgress[gen]--; p.inProgress[gen] == 0 {
		delete(p.inProgress, gen)
		p.cond.Broadcast()
	}
}

// drain waits until all look-ups that have already begun have ended, or until the method end is called.
func (p *extentPins) drain() {
	p.mu.Lock()
	defer p.mu.Unlock()
	upTo := p.now
	p.now++
	for !p.ended && p.hasOlder(upTo) {
		p.cond.Wait()
	}
}

// waitEmpty waits until no look-up is in progress.
func (p *extentPins) waitEmpty() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for len(p.inProgress) > 0 {
		p.cond.Wait()
	}
}

func (p *extentPins) hasOlder(upTo uint64) bool {
	for gen := range p.inProgress {
		if gen <= upTo {
			return true
		}
	}
	return false
}

func (p *extentPins) end() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.ended = true
	p.cond.Broadcast()
}

// contextMutex is a mutex whose waiters give up when a context ends. It is a channel with capacity 1; an entry in it
// means that the lock is taken.
type contextMutex chan struct{}

func (t contextMutex) lock(ctx, other context.Context) error {
	select {
	case t <- struct{}{}:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-other.Done():
		return context.Cause(other)
	}
}

func (t contextMutex) unlock() { <-t }

// spaceSignal wakes those who wait for space when some may have become available.
type spaceSignal struct {
	mu   sync.Mutex // guards next
	next chan struct{}
}

func (p *spaceSignal) init() { p.next = make(chan struct{}) }

// wait returns a channel that is closed at the next call of broadcast.
func (p *spaceSignal) wait() <-chan struct{} {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.next
}

// broadcast wakes all who wait.
func (p *spaceSignal) broadcast() {
	p.mu.Lock()
	defer p.mu.Unlock()
	close(p.next)
	p.next = make(chan struct{})
}
