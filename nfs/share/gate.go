package share

import (
	"context"
	"sync"
)

// gate orders the changes of one file. Changes whose ranges overlap are made one after the other, in the order of
// their arrival.
type gate struct {
	mu    sync.Mutex // guards what follows
	cond  *sync.Cond // uses mu; made when a change has to wait for the first time
	queue []*passage // changes in progress and waiting ones, in the order of their arrival
}

// passage is a change of the bytes [lo, hi).
type passage struct{ lo, hi int64 }

// enter waits until the range [lo, hi) may be changed. leave must be called afterwards.
func (g *gate) enter(lo, hi int64) *passage {
	p := &passage{lo, hi}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.queue = append(g.queue, p)
	for !g.first(p) {
		if g.cond == nil {
			g.cond = sync.NewCond(&g.mu)
		}
		g.cond.Wait()
	}
	return p
}

// first tells whether no earlier change stands in the way of p.
func (g *gate) first(p *passage) bool {
	for _, q := range g.queue {
		if q == p {
			return true
		}
		if q.lo < p.hi && p.lo < q.hi {
			return false
		}
	}
	return false
}

func (g *gate) leave(p *passage) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for i, q := range g.queue {
		if q == p {
			g.queue = append(g.queue[:i], g.queue[i+1:]...)
			break
		}
	}
	if g.cond != nil {
		g.cond.Broadcast()
	}
}

// pins counts look-ups of extents in progress. Freed space is reused only after every look-up that may have found it
// has ended.
type pins struct {
	mu         sync.Mutex // guards what follows
	cond       *sync.Cond
	now        uint64         // the generation that new look-ups belong to
	inProgress map[uint64]int // the number of look-ups in progress, by generation
	ended      bool           // drain need not wait any more, because the share ends
}

func (p *pins) init() {
	p.cond = sync.NewCond(&p.mu)
	p.inProgress = map[uint64]int{}
}

// enter begins a look-up and returns its generation. The caller must get the tree after that.
func (p *pins) enter() uint64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.inProgress[p.now]++
	return p.now
}

func (p *pins) leave(gen uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.inProgress[gen]--; p.inProgress[gen] == 0 {
		delete(p.inProgress, gen)
		p.cond.Broadcast()
	}
}

// drain waits until all look-ups that have already begun have ended, or until end is called.
func (p *pins) drain() {
	p.mu.Lock()
	defer p.mu.Unlock()
	upTo := p.now
	p.now++
	for !p.ended && p.older(upTo) {
		p.cond.Wait()
	}
}

// empty waits until no look-up is in progress.
func (p *pins) empty() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for len(p.inProgress) > 0 {
		p.cond.Wait()
	}
}

func (p *pins) older(upTo uint64) bool {
	for gen := range p.inProgress {
		if gen <= upTo {
			return true
		}
	}
	return false
}

func (p *pins) end() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.ended = true
	p.cond.Broadcast()
}

// turn is a lock for which one can wait until a context ends. It is a channel with capacity 1; an entry in it means
// that the lock is taken.
type turn chan struct{}

func (t turn) take(ctx, other context.Context) error {
	select {
	case t <- struct{}{}:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-other.Done():
		return context.Cause(other)
	}
}

func (t turn) give() { <-t }

// progress wakes those who wait for space when some may have become available.
type progress struct {
	mu   sync.Mutex // guards next
	next chan struct{}
}

func (p *progress) init() { p.next = make(chan struct{}) }

// wait returns a channel that is closed at the next call of made.
func (p *progress) wait() <-chan struct{} {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.next
}

// made wakes all who wait.
func (p *progress) made() {
	p.mu.Lock()
	defer p.mu.Unlock()
	close(p.next)
	p.next = make(chan struct{})
}
