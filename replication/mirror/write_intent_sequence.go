package mirror

import (
	"math"
	"time"
)

// seqPolicy decides when a client's write gets a new sequence number although its regions already have write-intent
// bits. These numbers are the only way to detect that a disk was reverted to an earlier state (invariant 14), so they
// must rise while hosts write to the same regions again and again. A new number costs each member one write and one
// flush of its bitmap.
//
// A write gets a new number if the last one is newSeqInterval old. A burst of writes may be over long before that, so a
// write also gets a new number when too many writes have shared the last one. This limit (maxWrites) begins at
// minWritesPerSeq, and doubles each time that it is reached. A steady stream of writes stays below the limit.
type seqPolicy struct {
	at        time.Duration // when a client's write last got a new number
	writes    int           // how many writes have come since
	maxWrites int           // how many writes may share a number within newSeqInterval
	flushed   uint64        // cache.done at that time
	isDue     bool          // the next write gets a new number in any case
}

const (
	newSeqInterval  = time.Second
	minWritesPerSeq = 4
)

// needsNewSeq counts a client's write, and tells whether that write should get a new write-intent sequence number even
// if its regions are already active (see seqPolicy).
func (c *Core) needsNewSeq() bool {
	n := &c.seqPolicy
	n.writes++
	switch {
	case n.isDue:
		return true
	case c.hasUnflushed() && c.cache.done == n.flushed:
		// No new number yet: no flush has completed since the last one, so all writes since then may still be lost
		// anyway. And flushing the bitmap would have to wait for these writes.
		return false
	case c.now-n.at >= 2*newSeqInterval: // nobody has written for a while
		n.maxWrites = 0
		return true
	case c.now-n.at >= newSeqInterval:
		n.maxWrites = 4 * n.writes
		return true
	case n.writes > max(n.maxWrites, minWritesPerSeq):
		n.maxWrites = 2 * max(n.maxWrites, minWritesPerSeq)
		return true
	}
	return false
}

// noteNewSeq restarts the timer and the write counter of seqPolicy, because a client's write has got a new sequence
// number.
func (c *Core) noteNewSeq() {
	c.seqPolicy = seqPolicy{at: c.now, maxWrites: c.seqPolicy.maxWrites, flushed: c.cache.done}
}

// beginAbsence is called when the mirror begins to serve without some replica. It returns a sequence number that every
// later write of a client reaches, for peer.OtherReplica.FirstMissed. The result is 0 if the replica may also lack
// earlier writes: those that are still under way, or that it had only in memory.
func (c *Core) beginAbsence() uint32 {
	mayLackEarlier := c.reqs.head != nil || c.hasUnflushed() || len(c.p.Volume.Volatile) > 0
	if mayLackEarlier || c.durable >= math.MaxUint32 {
		return 0
	}

	for _, e := range c.regions {
		e.intentUneven = true // so that no write reuses the number of its region
	}

	return uint32(c.durable + 1)
}
