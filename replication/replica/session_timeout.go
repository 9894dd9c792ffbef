package replica

import (
	"context"
	"errors"
	"fmt"
	"math/bits"
	"sync"
	"time"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// ErrHangs is the error if a disk does not answer in time. A TimeoutSession ends with it, wrapped in a peer.ErrLost.
// PoolInfo.Err has it while the disk of a pool hangs.
var ErrHangs = errors.New("the disk hangs")

// TimeoutSession adds a timeout to the session that a leader or a serving node has with the replicas on its own node.
// Like a session with another node, it ends when a command is not answered in time and its disk makes no progress.
// Without that timeout, a disk of this node that hangs would hold up the hosts' I/O for ever.
//
// Commands use copies of the data, or data that the caller does not need any more (peer.Command.MayRetain). So a call
// can be given up while the disk is still working on it; a response that comes later is dropped. Until the disk has
// finished, the node reports the pool as busy, and a new leader cannot use it (invariants 4 and 8).
type TimeoutSession struct {
	inner peer.Session         // the wrapped session
	limit func() time.Duration // how long a command may wait for a disk that makes no progress
	late  func()               // called while a command has seen no progress for a quarter of limit; must not block
	done  chan struct{}        // closed when the session has ended

	mu    sync.Mutex // guards cause, head and tail
	cause error      // why the session has ended; nil if it has not
	head  *timedCall // the calls under way, the oldest first
	tail  *timedCall

	classes [bufferClasses]sync.Pool // unused *timedCall, by the size of their buffer
}

const (
	minBufferShift = 12 // log2 of the size of the smallest buffer
	bufferClasses  = 12 // buffers of up to 8 MiB are used again; longer ones are made for one call
	// maxWakeDelay is how late the goroutine that looks for hanging commands may wake. If it wakes later, the whole
	// machine has paused. The timeout then starts again, because responses may have arrived that were not processed
	// yet.
	maxWakeDelay = 500 * time.Millisecond
	// maxTimeouts bounds how long a disk's progress can keep a call from timing out. The call may be stuck somewhere
	// else than at the disk. So the progress is ignored once the call has been the oldest one for maxTimeouts timeout
	// periods.
	maxTimeouts = 40
)

// timedCall is a call under way: the caller's call, and the one that the inner session executes in its place.
type timedCall struct {
	g          *TimeoutSession // the session that the call belongs to
	call       peer.Call       // what the inner session executes, with a buffer of its own
	outer      *peer.Call      // the caller's call; nil if it was given up
	began      time.Time       // when it was submitted
	class      int             // the class of buf by its size; -1 if buf is not used again
	buf        []byte          // the memory that call.Data is in, unless that is retained or may be exchanged
	prev, next *timedCall
}

// WithTimeout adds a timeout to a session of Store.Open or Store.OpenServer. The parameter limit is how long a command
// may wait while its disk makes no progress (peer.DiskProgress). Commands that make, enlarge or delete replicas have no
// timeout (peer.Kind.HasNoTimeout).
func WithTimeout(s peer.Session, limit time.Duration) *TimeoutSession {
	return WithDynamicTimeout(s, func() time.Duration { return limit }, func() {})
}

// WithDynamicTimeout adds a timeout that may change while the session lives. It polls the function limit for the
// current timeout, at least eight times per timeout period. At each poll it also calls the function late if a command
// has seen no progress for at least a quarter of the timeout, which means that the disk may hang. Neither function may
// block.
func WithDynamicTimeout(s peer.Session, limit func() time.Duration, late func()) *TimeoutSession {
	g := &TimeoutSession{inner: s, limit: limit, late: late, done: make(chan struct{})}
	go g.watch() // ends when the session has ended and all calls were answered or given up
	return g
}

// Submit implements peer.Session. It passes a copy of the call to the wrapped session, so that the caller can be
// answered after a timeout while the disk still works on the copy.
func (g *TimeoutSession) Submit(c *peer.Call) {
	if c.Kind == peer.ConfirmEpoch {
		// ConfirmEpoch touches no disk, so it needs no timeout. If the session has ended, it must not confirm anything.
		g.mu.Lock()
		cause := g.cause
		g.mu.Unlock()
		if cause != nil {
			c.Response = peer.Response{Err: cause}
			c.Done(c)
			return
		}
		g.inner.Submit(c)
		return
	}
	if c.Kind == peer.Read && c.Cacheable && g.readFromCache(c) {
		return
	}
	var k *timedCall
	switch {
	case c.Kind == peer.Write && c.MayRetain:
		k = g.get(0)
		k.call.Command = c.Command
	case exchangesBuffer(c):
		k = g.get(0)
		k.call.Command = c.Command
		k.call.Data = block.GetForTransfer(len(c.Data))
	default:
		k = g.get(len(c.Data))
		k.call.Command = c.Command
		k.call.Data = k.buf[:len(c.Data)]
		if c.Kind.SendsData() {
			copy(k.call.Data, c.Data)
		}
	}
	k.outer, k.began = c, time.Now()
	g.mu.Lock()
	if cause := g.cause; cause != nil {
		g.mu.Unlock()
		g.put(k)
		c.Response = peer.Response{Err: cause}
		c.Done(c)
		return
	}
	g.push(k)
	g.mu.Unlock()
	g.inner.Submit(&k.call)
}

// exchangesBuffer reports whether the caller of a read gets the buffer that the disk has filled, in exchange for its
// own, instead of a copy of the data.
func exchangesBuffer(c *peer.Call) bool { return c.Kind == peer.Read && c.MayExchange }

// readFromCache answers a read from the cache, if all of its bytes are there. That touches no disk, so the read needs
// neither a timeout nor a buffer of its own. If the session has ended, it answers nothing.
func (g *TimeoutSession) readFromCache(c *peer.Call) bool {
	s, ok := g.inner.(interface{ ReadFromCache(*peer.Call) bool })
	if !ok {
		return false
	}
	g.mu.Lock()
	dead := g.cause != nil
	g.mu.Unlock()
	return !dead && s.ReadFromCache(c)
}

// onInnerDone is called when the inner session has answered a call. If the call was given up before, the response is
// dropped.
func onInnerDone(call *peer.Call) {
	k := call.Owner.(*timedCall)
	g := k.g
	g.mu.Lock()
	c := k.outer
	if c != nil {
		g.remove(k)
	}
	g.mu.Unlock()
	if c != nil {
		switch {
		case call.Err != nil:
		case exchangesBuffer(call):
			c.Data, call.Data = call.Data, c.Data
		case call.Kind.HasData() && call.Kind.Reads():
			copy(c.Data, call.Data)
		}
		c.Response = call.Response
	}
	g.put(k)
	if c != nil {
		c.Done(c)
	}
}

// watch ends the session when a command has waited for longer than the timeout, and its disk has made no progress.
func (g *TimeoutSession) watch() {
	limit := g.limit()
	every := max(limit/8, time.Millisecond)
	tick := time.NewTicker(every)
	defer tick.Stop()
	last, resumed, inner := time.Now(), time.Time{}, g.inner.Done()
	var oldest, oldestSince time.Time // when the oldest call began, and since when it is the oldest
	for {
		select {
		case <-inner:
			g.terminate(g.inner.Err())
			inner = nil // the calls in progress are still answered by the disk, or given up
		case <-tick.C:
		}
		now := time.Now()
		if now.Sub(last) > every+maxWakeDelay {
			resumed = now
		}
		last = now
		if l := g.limit(); l != limit {
			limit, every = l, max(l/8, time.Millisecond)
			tick.Reset(every)
		}
		g.mu.Lock()
		began, ended, over := g.oldest(now), g.cause != nil, g.cause != nil && g.head == nil
		g.mu.Unlock()
		if !began.Equal(oldest) || resumed.Equal(now) {
			oldest, oldestSince = began, now
		}
		waited := min(now.Sub(began), now.Sub(resumed))
		if waited >= limit/4 && now.Sub(oldestSince) < maxTimeouts*limit {
			waited = g.withoutProgress(waited)
		}
		if waited >= limit/4 && !ended {
			g.late()
		}
		if waited >= limit {
			cause := fmt.Errorf("%w: %w for %v", peer.ErrLost, ErrHangs, limit)
			g.terminate(cause)
			g.inner.Close() // so that no further command begins
			g.abandonCalls()
		}
		if over {
			return
		}
	}
}

// oldest returns the start time of the oldest call that can time out, or the parameter now if there is no such call.
// The caller holds mu.
func (g *TimeoutSession) oldest(now time.Time) time.Time {
	for k := g.head; k != nil; k = k.next {
		if !k.call.Kind.HasNoTimeout() {
			return k.began
		}
	}
	return now
}

// withoutProgress returns the part of a call's waiting time that has passed since the disks last made progress.
func (g *TimeoutSession) withoutProgress(waited time.Duration) time.Duration {
	if p, ok := g.inner.(peer.DiskProgress); ok {
		if stalled, waits := p.Stalled(); waits {
			return min(waited, stalled)
		}
	}
	return waited
}

func (g *TimeoutSession) terminate(cause error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.cause == nil {
		g.cause = cause
		close(g.done)
	}
}

// abandonCalls fails all calls under way with the error that has ended the session, without waiting for the disk.
func (g *TimeoutSession) abandonCalls() {
	g.mu.Lock()
	cause := g.cause
	var all []*peer.Call
	for k := g.head; k != nil; k = g.head {
		g.remove(k)
		all = append(all, k.outer)
		k.outer = nil
	}
	g.mu.Unlock()
	for _, c := range all {
		c.Response = peer.Response{Err: cause, Retained: c.Kind == peer.Write && c.MayRetain}
		c.Done(c)
	}
}

// push appends a call to the list of calls under way, and remove unlinks one. The caller holds mu.
func (g *TimeoutSession) push(k *timedCall) {
	k.prev, k.next = g.tail, nil
	if g.tail == nil {
		g.head = k
	} else {
		g.tail.next = k
	}
	g.tail = k
}

func (g *TimeoutSession) remove(k *timedCall) {
	if k.prev == nil {
		g.head = k.next
	} else {
		k.prev.next = k.next
	}
	if k.next == nil {
		g.tail = k.prev
	} else {
		k.next.prev = k.prev
	}
	k.prev, k.next = nil, nil
}

// get returns a call with a buffer of at least n bytes.
func (g *TimeoutSession) get(n int) *timedCall {
	class := max(bits.Len(uint(max(n, 1)-1))-minBufferShift, 0)
	if class >= bufferClasses {
		class = -1
	} else if k, ok := g.classes[class].Get().(*timedCall); ok {
		return k
	} else {
		// The buffer has at least a page, because Go's allocator aligns such buffers to pages, as direct I/O needs it.
		n = 1 << (class + minBufferShift)
	}
	k := &timedCall{g: g, class: class, buf: make([]byte, n)}
	k.call.Done, k.call.Owner = onInnerDone, k
	return k
}

func (g *TimeoutSession) put(k *timedCall) {
	if exchangesBuffer(&k.call) {
		block.Put(k.call.Data)
	}
	k.outer = nil
	k.call.Command, k.call.Response = peer.Command{}, peer.Response{}
	if k.class >= 0 {
		g.classes[k.class].Put(k)
	}
}

// FenceReport implements peer.Session: it returns the wrapped session's latest report on pools and replicas.
func (g *TimeoutSession) FenceReport() peer.FenceReport { return g.inner.FenceReport() }

// Poll implements peer.Session: it asks the wrapped session for a new fence report. The timeout does not apply.
func (g *TimeoutSession) Poll(ctx context.Context) (peer.FenceReport, error) {
	return g.inner.Poll(ctx)
}

// Done implements peer.Session: the channel is closed when the session has timed out or has ended in another way.
func (g *TimeoutSession) Done() <-chan struct{} { return g.done }

// Err implements peer.Session: it returns why the session has ended, or nil while it is live.
func (g *TimeoutSession) Err() error {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.cause
}

// Close implements peer.Session: it ends this session and the wrapped one.
func (g *TimeoutSession) Close() {
	g.terminate(peer.ErrLost)
	g.inner.Close()
}

var _ peer.Session = (*TimeoutSession)(nil)
