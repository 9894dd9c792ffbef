package replica

import "sync"

// group lets many callers share one flush. There is one flush at a time. do returns after a flush that began after the
// call of do, so that it covers everything that was written before the call.
type group struct {
	flush func() error // the flush that the callers share

	mu      sync.Mutex  // guards the fields below
	running bool        // a flush is under way, or about to begin
	waiting []*waiter   // the callers that wait for the next flush
	riders  riders      // the plain writes that do so; whoever carries it out answers them
	spare   [][]*waiter // arrays that can be used again for waiting
	free    []*waiter   // waiters that can be used again
}

// waiter is a caller of do that waits for its answer. Waiters are used again.
type waiter struct{ told chan verdict } // it has room for one element

// verdict is the answer to a waiter. If lead is set, the waiter has to carry out the next flush itself. Otherwise the
// flush that it has waited for has ended with err.
type verdict struct {
	lead bool
	err  error
}

func (g *group) do() error {
	g.mu.Lock()
	if !g.running {
		g.running = true
		g.mu.Unlock()
		return g.lead()
	}
	w := g.waiter()
	g.waiting = append(g.waiting, w)
	g.mu.Unlock()
	v := <-w.told
	g.mu.Lock()
	g.free = append(g.free, w)
	g.mu.Unlock()
	if v.lead {
		return g.lead()
	}
	return v.err
}

func (g *group) waiter() *waiter {
	if n := len(g.free); n > 0 {
		w := g.free[n-1]
		g.free = g.free[:n-1]
		return w
	}
	return &waiter{make(chan verdict, 1)}
}

// lead carries out a flush for its caller, and for all callers that wait when the flush begins.
func (g *group) lead() error {
	g.mu.Lock()
	batch, riding := g.waiting, g.riders.take()
	if n := len(g.spare); n > 0 {
		g.waiting, g.spare = g.spare[n-1], g.spare[:n-1]
	} else {
		g.waiting = nil
	}
	g.mu.Unlock()
	err := g.flush()
	g.pass() // The next flush begins before anybody is answered, because the disk is idle now.
	for _, w := range batch {
		w.told <- verdict{err: err}
	}
	riding.answer(err)
	g.mu.Lock()
	clear(batch)
	g.spare = append(g.spare, batch[:0])
	g.mu.Unlock()
	return err
}

// ride has a plain write answered after a flush that begins later. It does not wait.
func (g *group) ride(k *plain) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.riders.add(k); !g.running {
		g.running = true
		g.riders.beginFlush()
	}
}

// pass lets the next flush begin.
func (g *group) pass() {
	g.mu.Lock()
	defer g.mu.Unlock()
	if n := len(g.waiting); n > 0 {
		g.waiting[n-1].told <- verdict{lead: true}
		g.waiting = g.waiting[:n-1]
	} else if g.riders.first != nil {
		g.riders.beginFlush()
	} else {
		g.running = false
	}
}
