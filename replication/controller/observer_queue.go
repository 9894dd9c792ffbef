package controller

import (
	"context"
	"sync"
)

// maxQueuedEvents bounds the number of events that wait for a slow observer. Calls of Serving and NotServing are never
// dropped; their number is bounded by that of the mirrors.
const maxQueuedEvents = 4096

// observerQueue calls the observer from a goroutine of its own, in order, so that nothing else has to wait for the
// observer.
type observerQueue struct {
	mu    sync.Mutex // guards queue
	queue []func()
	wake  chan struct{} // buffered; a send wakes the method run
}

// add queues f. If the queue is full, f is dropped, unless the parameter must is true.
func (n *observerQueue) add(must bool, f func()) {
	n.mu.Lock()
	if must || len(n.queue) < maxQueuedEvents {
		n.queue = append(n.queue, f)
	}
	n.mu.Unlock()
	select {
	case n.wake <- struct{}{}:
	default:
	}
}

// run calls the queued functions until ctx ends, and then those that are left, so that the observer learns of the
// last NotServing.
func (n *observerQueue) run(ctx context.Context) {
	for {
		select {
		case <-n.wake:
			n.flush()
		case <-ctx.Done():
			n.flush()
			return
		}
	}
}

// flush calls all functions in the queue.
func (n *observerQueue) flush() {
	n.mu.Lock()
	queue := n.queue
	n.queue = nil
	n.mu.Unlock()
	for _, f := range queue {
		f()
	}
}

// AwaitObserver waits until the observer has been told all that has happened so far. So if Status has reported a volume
// as served before the call, the observer has received its mirror when the call returns. The error is ErrClosed or the
// cause of ctx. The observer must not call it.
func (r *Controller) AwaitObserver(ctx context.Context) error {
	logged := make(chan struct{})
	r.mu.Lock() // a step that is under way queues its calls first
	r.notifications.add(true, func() { close(logged) })
	r.mu.Unlock()
	select {
	case <-logged:
		return nil
	case <-r.ctx.Done():
		return ErrClosed
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}
