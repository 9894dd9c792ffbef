package mirror

import (
	"errors"
	"time"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/iotrace"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// request is one block.Request under way. It stays until all its parts are over. That may be after the client got the
// answer, because the joiner (the replica being resynced) may answer later.
type request struct {
	r        *block.Request // the client's request; nil once it was completed
	op       block.Op
	off, len int64 // bytes
	data     []byte
	span     rangeLock // locks the range
	arrival  uint64    // its number, in the order of arrival
	// The field received is the arrival number that a confirmation of the epoch must cover before this request is
	// answered. It is the request's own number, or that of the first read of its burst (Core.arrivalToConfirm).
	received uint64
	at       time.Duration // when it arrived
	deadline time.Duration // when it has waited for too long, and ends with ErrHeld
	state    reqState
	locked   bool // span is in the tree of range locks
	fua      bool // a write that must be on disk when it is answered, even if the volume acknowledges from memory
	// The field storing says that the reading phase of the request is over, and that it writes from now on. An Update
	// reads and modifies first; a Zero may look for holes first.
	storing         bool
	lookingForHoles bool // a Zero that asks the members for holes (request_zero_holes.go)
	needsUnreadable bool // an Update that writes only if its read fails (unreadable_replace.go)
	// The field retained says that a hung disk may still read from the client's buffer later, so the client must not
	// change or reuse the buffer.
	retained   bool
	expired    bool     // it ends with ErrHeld as soon as all its calls have been answered
	issued     int64    // bytes of the request for which parts were made so far
	unacked    int      // parts whose result is not decided yet
	parts      partList // parts that are not over
	withData   []bool   // a Zero: for each part, whether some member has data there; nil: all parts may have data
	err        error    // the first error of a part
	answeredBy slotMask // nodes that have answered a part of it, and so have confirmed the epoch (invariant 11)
	isGated    bool     // its answer waits for the catalog (eligible_replicas.go)

	discard discardState // request_discard.go
	merge   mergeState   // request_merge.go

	trace      *iotrace.Request // nil: no trace follows the request
	wnext      *request         // the next request that waits for the confirmation of the same node
	prev, next *request
}

type reqState uint8

// The states of a request.
const (
	deferred  reqState = iota + 1 // it arrived during a drain, and is never begun
	queued                        // it waits for its range lock
	running                       // its parts are under way
	settling                      // all parts have results; it waits for nodes to confirm the epoch
	completed                     // the client has the result; a joiner may still have to answer
)

// These are operations of package block, under names that do not clash with the kinds of commands to members.
const (
	readOp   = block.Read
	zeroOp   = block.Zero
	writeOp  = block.Write
	updateOp = block.Update
	mapOp    = block.Map
)

// isReading tells whether the request is reading now, as opposed to writing. An Update and a Zero may change from
// reading to writing, but only while they have no parts.
func (q *request) isReading() bool {
	return q.op == readOp || q.op == mapOp || q.op == updateOp && !q.storing || q.lookingForHoles || q.isAskingCost()
}

// maxParts is how many parts (pieces that fit into one command to a member) of one request may be under way at a time.
const maxParts = 4

// Submit begins a request of a client. The effect Complete reports its end.
func (c *Core) Submit(r *block.Request) {
	if c.ended {
		r.Err = block.ErrNotBegun
		c.emit(Effect{Kind: Complete, Request: r})
		return
	}
	c.lastRequestAt = c.now
	c.newRequest(r)
	c.runPending()
}

// newRequest wraps a block.Request of a client, or the mirror's own flush or write, in a request.
func (c *Core) newRequest(r *block.Request) {
	q := c.free.requests
	if q == nil {
		q = new(request)
	} else {
		c.free.requests = q.next
	}
	c.arrival++
	*q = request{
		r: r, op: r.Op, off: r.Off, len: r.Len, data: r.Data,
		arrival: c.arrival, received: c.arrivalToConfirm(r), at: c.now, deadline: c.now + c.t.Hold,
		state: deferred, fua: r.FUA,
	}
	if r.Op == zeroOp {
		q.discard.level = r.Discard
	}
	if c.tracing.trace != nil {
		c.traceRequest(q)
	}
	c.reqs.push(q)
	if !c.draining || r == &c.cache.ownFlush {
		c.live++
		c.admitRequest(q)
	}
}

// admitRequest checks a request and queues it for the lock on its range.
func (c *Core) admitRequest(q *request) {
	q.state = queued
	switch q.op {
	case readOp, writeOp, updateOp:
		if q.len != int64(len(q.data)) {
			q.err = block.ErrRange
		}
	case zeroOp, mapOp:
	case block.Flush:
		c.admitFlush(q)
		return
	default:
		q.err = block.ErrRange
	}
	v := &c.p.Volume
	if mod := int64(v.Logical) - 1; q.off < 0 || q.len < 0 || (q.off|q.len)&mod != 0 || q.off > v.Size-q.len {
		q.err = block.ErrRange
	}
	if q.err != nil || q.len == 0 {
		q.issued = q.len
		q.state = running
		c.advanceRequest(q)
		return
	}
	phys := int64(c.p.Physical)
	q.span = rangeLock{
		lo: q.off &^ (phys - 1), hi: (q.off + q.len + phys - 1) &^ (phys - 1),
		exclusive: q.op != readOp && q.op != mapOp, order: q.arrival, req: q,
	}
	if c.continuesUnaligned(q) {
		q.span.lo -= phys
	}

	q.locked = true
	c.rangeLocks.add(&q.span)
	if q.span.blockers == 0 {
		c.grantedLocks.push(&q.span)
	}
}

// beginRequest starts a request whose range is locked now.
func (c *Core) beginRequest(q *request) {
	q.state = running
	if q.trace != nil {
		q.trace.ReachAt(iotrace.Started, c.traceNow())
	}
	if c.ended {
		c.endRequest(q, block.ErrEnded)
		return
	}
	if q.discard.level != block.NoDiscard {
		c.askCost(q, block.DiscardUnshared)
		return
	}
	if c.mayLookForHoles(q) {
		c.lookForHoles(q)
		return
	}
	if q.isReading() {
		c.wantConfirms(q)
	}
	c.advanceRequest(q)
}

// beginWritePhase turns a request that has only read so far into one that writes: an Update, or a Zero that has looked
// for holes. Its range stays locked. beginWritePhase returns false if there is nothing to write.
func (c *Core) beginWritePhase(q *request) bool {
	if q.needsUnreadable {
		q.invertReadOutcome()
	}
	if q.op != updateOp && !q.lookingForHoles || q.storing || q.parts.n > 0 || q.err != nil || q.expired || c.ended {
		return false
	}
	if q.lookingForHoles {
		c.endHoleLookup(q)
	} else if q.err = q.r.Modify(q.r); q.err != nil {
		return false
	}
	q.storing, q.issued = true, 0
	c.restartTimeout(q)
	return true
}

// restartTimeout lets the timeout of a request begin again, because it has made progress.
func (c *Core) restartTimeout(q *request) {
	q.deadline = c.now + c.t.Hold
	c.reqs.remove(q)
	c.reqs.push(q)
}

// needsMoreParts tells whether further parts have to be made for the request.
func (q *request) needsMoreParts() bool {
	return q.issued < q.len && q.err == nil && !q.expired && !q.lookingForHoles && !q.isAskingCost()
}

// advanceRequest takes a running request as far as it can go now: it makes further parts, waits for confirmations,
// unlocks the range, and frees the request at its end.
func (c *Core) advanceRequest(q *request) {
	for q.needsMoreParts() && q.parts.n < q.partLimit() && !c.ended {
		c.issuePart(q)
	}
	if q.state == running && q.unacked == 0 && c.endCostQuery(q) {
		return
	}
	if q.state == running && q.unacked == 0 && !q.needsMoreParts() && c.beginWritePhase(q) {
		c.advanceRequest(q)
		return
	}
	if q.state == running && q.unacked == 0 && (!q.needsMoreParts() || c.ended) {
		if c.ended && q.issued < q.len {
			q.err = block.ErrEnded
		}
		q.state = settling
		c.completeIfConfirmed(q)
		// Do not go on here: if the request was completed, completeIfConfirmed has already called advanceRequest again.
		return
	}
	if q.parts.n == 0 && q.state != running {
		c.unlockRange(q)
	}
	if q.parts.n == 0 && q.state == completed {
		c.reqs.remove(q)
		c.freeRequest(q)
	}
}

// freeRequest recycles a request that is over, and its followers.
func (c *Core) freeRequest(q *request) {
	for _, follower := range q.merge.followers {
		c.freeRequest(follower)
	}

	c.live--
	*q = request{next: c.free.requests}
	c.free.requests = q
}

// unlockRange releases the range of a request.
func (c *Core) unlockRange(q *request) {
	if q.locked {
		q.locked = false
		c.unlockFollowers(q)
		c.rangeLocks.release(&q.span, &c.grantedLocks)
	}
}

// issuePart makes the next part of a request. A request is split at offsets that are multiples of the maximum command
// length.
func (c *Core) issuePart(q *request) {
	limit := c.t.MaxIO
	switch q.op {
	case zeroOp:
		limit = c.t.MaxZero
	case mapOp:
		limit = c.p.Volume.Size
	}
	off := q.off + q.issued
	n := min(q.len-q.issued, limit-off%limit)
	if q.discard.copies > 0 {
		n = min(n, copyingStep-off%copyingStep)
	}
	n = q.skipKept(n)
	if n == 0 {
		return
	}
	if q.withData != nil && !q.withData[off/limit-q.off/limit] {
		q.issued += n
		return
	}
	p := c.newPart(q, off, n)
	if q.data != nil {
		p.data = q.data[q.issued : q.issued+n]
	}
	q.issued += n
	if !c.tryPart(p) {
		c.park(p)
	}
}

// completeIfConfirmed completes a request whose parts all have results. Before that, the members must have confirmed
// that they have accepted no newer leader (invariant 11).
func (c *Core) completeIfConfirmed(q *request) {
	switch {
	case c.ended:
		q.err = block.ErrEnded
	case q.expired:
		q.err = block.ErrHeld
	case !c.isEpochConfirmed(q):
		if q.parts.n == 0 {
			// The result does not change any more, so other requests may change the range while this one waits for
			// confirmations.
			c.unlockRange(q)
		}
		return
	}
	c.completeRequest(q)
	c.advanceRequest(q)
}

// completeRequest gives the result to the client, or to all clients of a merged write.
func (c *Core) completeRequest(q *request) {
	if q.merge.head != nil {
		c.completeMerged(q)
	} else {
		c.answerRequest(q)
	}
}

// answerRequest gives the result to the client of one request.
func (c *Core) answerRequest(q *request) {
	if q.discard.level != block.NoDiscard {
		c.endDiscard(q)
	}
	if q.trace != nil {
		c.traceEnd(q)
	}
	switch q.r {
	case &c.cache.ownFlush:
		c.ownFlushDone(q.err)
	case &c.catchUp.request:
		c.catchUpDone(q.err)
	default:
		c.noteWriter(q)
		q.r.Err, q.r.Retained = q.err, q.retained
		c.emit(Effect{Kind: Complete, Request: q.r, Took: c.now - (q.deadline - c.t.Hold)})
	}
	q.r, q.data, q.state = nil, nil, completed
}

// endRequest ends a request early, with the error ErrHeld or ErrEnded. If calls are under way for it, it ends when
// they have been answered, because they may still use the client's data.
func (c *Core) endRequest(q *request, err error) {
	switch q.state {
	case deferred:
		c.live++ // advanceRequest subtracts 1 again
		if q.err = err; errors.Is(err, block.ErrEnded) {
			q.err = block.ErrNotBegun // it has no parts, and never will
		}
		c.completeRequest(q)
	case queued:
		if q.span.queued { // it is about to begin: beginRequest ends it instead
			q.expired = true
			return
		}
		q.err = err
		c.completeRequest(q)
	case settling:
		c.forgetWaiter(q)
		q.err = err
		c.completeRequest(q)
	case running:
		q.expired = true
		for p := q.parts.head; p != nil; {
			next := p.next
			switch {
			case p.parked:
				c.failPart(p, err)
			case !q.isReading():
				c.evalWrite(p)
			}
			if q.r == nil {
				return // the request has ended, and its memory may already be in use for another one
			}
			p = next
		}
		if q.parts.n > 0 {
			return
		}
	case completed:
		// The client has its result already. Only the joiner still has to answer.
	}
	c.advanceRequest(q)
}

// requestList is a list of requests, in the order of their deadlines. A request whose timeout begins again moves to the
// end.
type requestList struct {
	head, tail *request
	n          int
}

func (l *requestList) push(q *request) {
	q.prev, q.next = l.tail, nil
	if l.tail == nil {
		l.head = q
	} else {
		l.tail.next = q
	}
	l.tail = q
	l.n++
}

func (l *requestList) remove(q *request) {
	if q.prev == nil {
		l.head = q.next
	} else {
		q.prev.next = q.next
	}
	if q.next == nil {
		l.tail = q.prev
	} else {
		q.next.prev = q.prev
	}
	q.prev, q.next = nil, nil
	l.n--
}

// addExtents adds the ranges in which a member has data to the client's answer.
func (q *request) addExtents(extents []peer.Extent) {
	q.r.Extents = append(q.r.Extents, extents...)
}
