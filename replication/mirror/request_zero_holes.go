package mirror

import (
	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// A long Zero (a request to make a range read as zeros) begins as a read: it asks every member which parts of the
// range have data. A part that is a hole on all members reads as zeros already, so nothing is sent for it. DESIGN.md,
// "Zeroing holes", argues why that is right.

// mayLookForHoles tells whether a request is a Zero that is long enough to look for holes first. A Map that the members
// have to record begins in the same way, because they record the range of that query.
func (c *Core) mayLookForHoles(q *request) bool {
	if q.op == mapOp {
		return q.r.Record
	}

	return q.op == zeroOp && q.len >= c.t.MinZeroLookup && c.maySkipHoles(q)
}

// maySkipHoles tells whether a Zero request may skip the ranges that are holes on all members, instead of sending
// commands for them.
func (c *Core) maySkipHoles(q *request) bool {
	// A hole cannot be skipped if the request must be durable while writes are unflushed: the hole may come from an
	// earlier Zero that is not durable yet. Holes are also not skipped while some blocks are unreadable on all members,
	// because only a write makes such blocks readable again.
	durable := !c.hasUnflushed() || c.cache.memory && !c.cache.ending && !q.fua
	return durable && !c.recordsStale && c.unreadable == 0
}

// lookForHoles asks every member which parts of a Zero's range have data. The Zero goes on when all have answered.
func (c *Core) lookForHoles(q *request) {
	q.lookingForHoles = true
	first, last := q.off/c.t.MaxZero, (q.off+q.len-1)/c.t.MaxZero
	q.withData = make([]bool, last-first+1)
	c.askMembers(q)
}

// askMembers starts a part with the whole range of a Zero for each member.
func (c *Core) askMembers(q *request) {
	var parts []*part
	for i := range c.slots {
		if c.members.has(i) {
			p := c.newPart(q, q.off, q.len)
			p.slot = i
			parts = append(parts, p)
		}
	}
	for _, p := range parts { // do not use q after the last part has started: the request may be over
		if !c.tryPart(p) {
			c.park(p)
		}
	}
}

// startHoleLookup asks one member which parts of the range have data. If the member cannot be asked, the whole range
// counts as data.
func (c *Core) startHoleLookup(p *part) bool {
	if !c.healthySlots(c.members).has(p.slot) {
		p.q.noteData(p.off, p.len, c.t.MaxZero)
		c.ackPart(p)
		return true
	}
	p.started = true
	p.inFlight++
	k := c.send(p.slot, forPart, peer.Extents)
	k.part, k.Off, k.Len, k.Grain = p, p.off, p.len, c.t.MaxZero
	k.RecordZeroed = true
	return true
}

// holeLookupAnswered takes the answer of one member, and notes which parts have data there.
func (c *Core) holeLookupAnswered(p *part, o outcome, k *call) {
	if p.q.expired {
		c.failPart(p, block.ErrHeld)
		return
	}
	if o != succeeded {
		p.q.noteData(p.off, p.len, c.t.MaxZero)
	}
	for _, x := range k.Extents {
		lo, hi := max(x.Off, p.off), min(x.Off+x.Len, p.off+p.len)
		if lo < hi {
			p.q.noteData(lo, hi-lo, c.t.MaxZero)
		}
	}
	c.ackPart(p)
}

// noteData notes that some member has data in the range from off to off+n. The parameter limit is the length of the
// parts into which the Zero is split.
func (q *request) noteData(off, n, limit int64) {
	first := q.off / limit
	for i := off / limit; i <= (off+n-1)/limit; i++ {
		q.withData[i-first] = true
	}
}

// endHoleLookup ends the search for holes. If holes may no longer be skipped, because the in-sync set has changed or
// unflushed writes have appeared meanwhile, the whole range is zeroed.
func (c *Core) endHoleLookup(q *request) {
	q.lookingForHoles = false
	if q.op == mapOp || !c.maySkipHoles(q) {
		q.withData = nil
	}
}
