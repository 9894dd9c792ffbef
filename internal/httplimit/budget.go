package httplimit

import (
	"context"
	"errors"
	"net/netip"
	"slices"
	"sync"
	"time"
)

const (
	// maxReserved is the memory of all calls together, in bytes. One source gets half of it.
	maxReserved = 96 << 20
	// callOverhead is what each call counts besides its body and its answer.
	callOverhead = 256 << 10
	// smallCall is the most that a source without calls may reserve although the budget is used up.
	smallCall = 2 * callOverhead
	// maxReserveWait is how long a call waits for memory. It is shorter than the server's ReadTimeout.
	maxReserveWait = 20 * time.Second
)

// ErrBusy is returned when other calls have held the memory for too long. The call may be repeated.
var ErrBusy = errors.New("too many calls are in progress")

// budget divides the memory among the calls. The zero value is ready to use.
type budget struct {
	mu       sync.Mutex // guards what follows, and the size of each reservation
	total    int64
	bySource map[netip.Addr]int64
	waiting  []*reservation // in the order of their arrival
	granted  map[*reservation]struct{}
}

// reservation is the memory of one call.
type reservation struct {
	budget  *budget
	conn    *conn
	answer  *answerWriter
	source  netip.Addr
	size    int64
	granted chan struct{}
}

// reservationKey is the context key of a call's *reservation.
type reservationKey struct{}

// Reserve notes that the request of ctx has valid credentials, and waits until it may take some bytes of memory. It
// returns the context for Resize, and a function that the caller calls once, after it has written the answer. The error
// is ErrBusy, or that of ctx. A request that has not come through a Server has no limits.
func Reserve(ctx context.Context, bytes int64) (_ context.Context, release func(), _ error) {
	c, ok := ctx.Value(connKey{}).(*conn)
	if !ok {
		return ctx, func() {}, nil
	}

	s := c.listener.server
	s.admission.authenticate(c)

	r := &reservation{budget: &s.budget, conn: c, answer: ctx.Value(answerKey{}).(*answerWriter), source: c.source,
		size: min(callOverhead+bytes, maxReserved/2), granted: make(chan struct{})}
	if err := s.budget.acquire(ctx, r); err != nil {
		return nil, nil, err
	}

	return context.WithValue(ctx, reservationKey{}, r), func() { s.budget.resize(r, 0) }, nil
}

// Resize corrects the bytes that Reserve was given. It never waits, because the call has the memory already.
func Resize(ctx context.Context, bytes int64) {
	if r, ok := ctx.Value(reservationKey{}).(*reservation); ok {
		r.budget.resize(r, callOverhead+bytes)
	}
}

func (b *budget) acquire(ctx context.Context, r *reservation) error {
	b.mu.Lock()
	b.waiting = append(b.waiting, r)
	b.grantWaiting()
	b.mu.Unlock()

	ctx, cancel := context.WithTimeoutCause(ctx, maxReserveWait, ErrBusy)
	defer cancel()

	for ctx.Err() == nil {
		select {
		case <-r.granted:
			return nil
		case <-ctx.Done():
		case <-time.After(stallCheckPause):
			for _, c := range b.stalledRivals(r) {
				c.Close() // Its handlers fail to write, and release their memory.
			}
		}
	}

	b.mu.Lock()
	defer b.mu.Unlock()

	i := slices.Index(b.waiting, r)
	if i < 0 { // It was granted at the last moment.
		return nil
	}

	b.waiting = slices.Delete(b.waiting, i, i+1)
	return context.Cause(ctx)
}

// resize changes the size of a granted reservation. The size 0 ends it for good.
func (b *budget) resize(r *reservation, size int64) {
	b.mu.Lock()
	defer b.mu.Unlock()

	if r.size == 0 {
		return
	}

	b.charge(r.source, size-r.size)
	r.size = size
	if size == 0 {
		delete(b.granted, r)
	}

	b.grantWaiting()
}

// grantWaiting grants each reservation that fits, so that small calls need not wait behind uploads. The caller holds
// b.mu.
func (b *budget) grantWaiting() {
	b.waiting = slices.DeleteFunc(b.waiting, func(r *reservation) bool {
		if !r.fits(b.total, b.bySource[r.source]) {
			return false
		}

		b.charge(r.source, r.size)
		b.granted[r] = struct{}{}
		close(r.granted)

		return true
	})
}

// fits tells whether r may be granted while all calls hold total bytes, and those of its source hold own.
func (r *reservation) fits(total, own int64) bool {
	return total+r.size <= maxReserved && own+r.size <= maxReserved/2 || own == 0 && r.size <= smallCall
}

// charge adds to the memory of a source. The caller holds b.mu.
func (b *budget) charge(source netip.Addr, bytes int64) {
	if b.bySource == nil {
		b.bySource, b.granted = map[netip.Addr]int64{}, map[*reservation]struct{}{}
	}

	b.total += bytes
	b.bySource[source] += bytes

	if b.bySource[source] == 0 {
		delete(b.bySource, source)
	}
}
