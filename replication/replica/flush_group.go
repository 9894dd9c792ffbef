package replica

import "sync"

// flushGroup implements group commit: many callers share one flush. There is one flush at a time. The method do waits
// for a flush that begins after the call, so that this flush covers everything that was written before the call.
type flushGroup struct {
	flush func() error // the flush that the callers share

	mu         sync.Mutex       // guards the fields below
	running    bool             // a flush is under way, or about to begin
	waiting    []*flushWaiter   // the callers that wait for the next flush
	fastWrites fastWriteList    // fast-path writes that wait for the next flush; its leader answers them
	spare      [][]*flushWaiter // arrays that can be used again for waiting
	free       []*flushWaiter   // waiters that can be used again
}

// flushWaiter is a caller of flushGroup.do that waits for a flush. The objects are recycled, to avoid allocations.
type flushWaiter struct{ result chan flushResult } // it has a capacity of one

// flushResult is the response to a waiter. If the field lead is set, the waiter has to carry out the next flush itself.
// Otherwise the flush that it has waited for has ended with err.
type flushResult struct {
	lead bool
	err  error
}

func (g *flushGroup) do() error {
	g.mu.Lock()
	if !g.running {
		g.running = true
		g.mu.Unlock()
		return g.flushAsLeader()
	}
	w := g.newWaiter()
	g.waiting = append(g.waiting, w)
	g.mu.Unlock()
	v := <-w.result
	g.mu.Lock()
	g.free = append(g.free, w)
	g.mu.Unlock()
	if v.lead {
		return g.flushAsLeader()
	}
	return v.err
}

// tryLead is the method do with another function for the flush, which has to do all that g.flush does. If a flush is
// under way, it does nothing, and returns false.
func (g *flushGroup) tryLead(flush func() error) (led bool, err error) {
	g.mu.Lock()
	led, g.running = !g.running, true
	g.mu.Unlock()
	if led {
		err = g.lead(flush)
	}
	return led, err
}

func (g *flushGroup) newWaiter() *flushWaiter {
	if n := len(g.free); n > 0 {
		w := g.free[n-1]
		g.free = g.free[:n-1]
		return w
	}
	return &flushWaiter{make(chan flushResult, 1)}
}

// flushAsLeader carries out a flush for its caller, and for all callers that wait when the flush begins.
func (g *flushGroup) flushAsLeader() error { return g.lead(g.flush) }

func (g *flushGroup) lead(flush func() error) error {
	g.mu.Lock()
	batch, riding := g.waiting, g.fastWrites.take()
	if n := len(g.spare); n > 0 {
		g.waiting, g.spare = g.spare[n-1], g.spare[:n-1]
	} else {
		g.waiting = nil
	}
	g.mu.Unlock()
	err := flush()
	g.startNext() // The next flush begins before anybody is answered, because the disk is idle now.
	for _, w := range batch {
		w.result <- flushResult{err: err}
	}
	riding.respond(err)
	g.mu.Lock()
	clear(batch)
	g.spare = append(g.spare, batch[:0])
	g.mu.Unlock()
	return err
}

// joinAsync queues a fast-path write for the next flush, after which the write is answered. It does not block.
func (g *flushGroup) joinAsync(k *fastCommand) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.fastWrites.add(k); !g.running {
		g.running = true
		g.fastWrites.beginFlush()
	}
}

// startNext is called when a flush has ended. It has a waiting caller run the next flush, or an I/O loop if only
// fast-path writes wait. If nobody waits, the group becomes idle.
func (g *flushGroup) startNext() {
	g.mu.Lock()
	defer g.mu.Unlock()
	if n := len(g.waiting); n > 0 {
		g.waiting[n-1].result <- flushResult{lead: true}
		g.waiting = g.waiting[:n-1]
	} else if g.fastWrites.first != nil {
		g.fastWrites.beginFlush()
	} else {
		g.running = false
	}
}
