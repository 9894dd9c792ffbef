package mirror

import (
	"math"
	"time"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// A discard (block.Discard) first asks every member which parts of its range it cannot afford to zero, and leaves these
// out on all members. DESIGN.md, "Discards", argues why.

const (
	// maxDiscardCopies is for how many bytes of copy-on-write discards may be under way before another one has to wait.
	// The members' answers do not include what other discards are about to take.
	maxDiscardCopies = 4 << 20
	// copyingStep is the longest part of a discard that needs copies, so that other volumes get their turns at the
	// disks. It is the unit that a pool can free. maxCopyingParts replaces maxParts: a part takes space until it is
	// done.
	copyingStep, maxCopyingParts = 1 << 20, 8
	// maxCopyDeferral is how long a share's discards copy nothing while a replica is away. After that, the space that
	// the deleted data holds on the members matters more.
	maxCopyDeferral = 24 * time.Hour
)

// discardState is what a request knows if it is a discard.
type discardState struct {
	level    block.Discard  // NoDiscard: the request is none
	asking   block.Discard  // the level about which the members are being asked; NoDiscard: they are not
	kept     []block.Extent // what is left out; sorted once all members have answered
	nextKept int            // the first extent of kept that issuePart has not passed
	copies   int64          // how many bytes need copy-on-write on some member
	hasTurn  bool           // copies is counted in discardQueue.copies
	points   uint64         // discardQueue.points when the members were asked
}

// discardQueue lets the discards that need copies take turns. Those that wait have parked parts.
type discardQueue struct {
	copies     int64         // the sum of discardState.copies of the requests that have their turn
	progressAt time.Duration // when one of them last finished a part
	points     uint64        // how often writes were held for a snapshot point
	deferUntil time.Duration // until then a replica is expected back, which cannot be asked what it can afford
}

// defersCopies tells whether a discard has to leave out all that needs copy-on-write. A share repeats it later.
func (c *Core) defersCopies() bool {
	return c.p.Volume.Share && (c.now < c.discards.deferUntil || c.healthySlots(c.members) != c.members)
}

func (q *request) isAskingCost() bool { return q.discard.asking != block.NoDiscard }

func (q *request) waitsForTurn() bool { return q.discard.copies > 0 && !q.discard.hasTurn }

// partLimit returns how many parts of the request may be under way at a time.
func (q *request) partLimit() int {
	if q.discard.copies > 0 {
		return maxCopyingParts
	}
	if q.merge.buffer != nil { // Its parts are to share a flush.
		return math.MaxInt
	}

	return maxParts
}

// askCost asks every member what a discard of some level would leave out.
func (c *Core) askCost(q *request, level block.Discard) {
	q.discard.asking, q.discard.kept, q.discard.points = level, nil, c.discards.points
	c.askMembers(q)
}

// startCostQuery asks one member. It returns false if the request has to wait for its turn.
func (c *Core) startCostQuery(p *part) bool {
	if p.q.waitsForTurn() {
		if c.discards.copies >= maxDiscardCopies {
			return false
		}

		c.discards.copies += p.q.discard.copies
		p.q.discard.hasTurn, p.q.discard.points = true, c.discards.points
	}

	if !c.healthySlots(c.members).has(p.slot) {
		c.ackPart(p) // The Zero will wait until this member is back, or has left.
		return true
	}

	p.started = true
	p.inFlight++
	k := c.send(p.slot, forPart, peer.Extents)
	k.part, k.Off, k.Len, k.Discard = p, p.off, p.len, p.q.discard.asking

	return true
}

// costAnswered takes the answer of one member. A member that has failed objects to nothing.
func (c *Core) costAnswered(p *part, o outcome, k *call) {
	switch {
	case p.q.expired:
		c.failPart(p, block.ErrHeld)
		return
	case o == poolFull:
		c.failPart(p, block.ErrNoSpace)
		return
	}

	mask := int64(c.p.Volume.Logical) - 1
	for _, x := range k.Extents {
		lo, hi := max(x.Off&^mask, p.off), min((x.Off+x.Len+mask)&^mask, p.off+p.len)
		if lo < hi {
			p.q.discard.kept = append(p.q.discard.kept, block.Extent{Off: lo, Len: hi - lo})
		}
	}

	c.ackPart(p)
}

// endCostQuery goes on with a discard when all members have answered. It returns false if the request is no such
// discard, or has failed. Otherwise the request may be over when it returns.
func (c *Core) endCostQuery(q *request) bool {
	if !q.isAskingCost() || q.parts.n > 0 || q.err != nil || q.expired || c.ended {
		return false
	}

	d := &q.discard
	d.kept = block.Union(d.kept)
	kept := block.TotalLen(d.kept)
	c.restartTimeout(q)

	if kept > 0 && d.asking < d.level && !c.defersCopies() {
		d.copies = kept
		c.askCost(q, d.level)
		return true
	}

	d.asking = block.NoDiscard
	if kept < q.len && c.mayLookForHoles(q) {
		c.lookForHoles(q)
	} else {
		c.advanceRequest(q)
	}

	return true
}

// skipKept moves a request past the kept extent at its present offset, and returns 0 then. Otherwise it returns how
// many of the next n bytes may be zeroed.
func (q *request) skipKept(n int64) int64 {
	d, off := &q.discard, q.off+q.issued
	if d.nextKept == len(d.kept) {
		return n
	}

	next := d.kept[d.nextKept]
	if off < next.Off {
		return min(n, next.Off-off)
	}

	q.issued = next.End() - q.off
	d.nextKept++

	return 0
}

// isCostOutdated tells whether a deferrable discard has to stop, because a snapshot point may have begun since it has
// asked. All of its range may then need copies.
func (c *Core) isCostOutdated(q *request) bool {
	return q.discard.level.IsDeferrable() && q.discard.points != c.discards.points
}

// endDiscard sets the result of a discard, and passes its turn on.
func (c *Core) endDiscard(q *request) {
	d := &q.discard
	if d.hasTurn {
		c.discards.copies -= d.copies
		c.rescan = true
	}

	q.r.Extents = nil
	if q.err == nil {
		q.r.Extents = d.kept
	}
	if q.err == nil && d.level == block.DiscardAll && len(d.kept) > 0 {
		q.err = block.ErrNoSpace
	}
}

// isQueueMoving tells whether a discard waits behind others that have made progress since its timeout began.
func (c *Core) isQueueMoving(q *request) bool {
	return q.waitsForTurn() && c.discards.progressAt > q.deadline-c.t.Hold
}
