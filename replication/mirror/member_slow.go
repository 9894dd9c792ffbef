package mirror

import (
	"errors"
	"time"
)

// ErrSlow is the reason for removing a member whose writes take far longer than those of all other members, because
// its disk or the network to it is failing. Every write waits for the slowest member (invariant 1), so one such disk
// slows down all guests. Members are only compared with each other, over the same time, so a high load that slows down
// all of them removes none. Neither does a load that fills the link to one of them: see writeLatency.
var ErrSlow = errors.New("its writes take far longer than the other members'")

const (
	// minTimedWrites is how many writes each member must have answered before the members' latencies are compared. The
	// measuring window is extended until then.
	minTimedWrites = 3
	// writesForReliableMean is how many writes a measuring window needs for their mean latency alone to show that a
	// member is slow. With fewer writes, isSlow applies a stricter test.
	writesForReliableMean = 32
)

// writeLatency is what the mirror has measured of a member's writes in the present window of time
// (Tunables.SlowWindow). A member is not charged with the time that its writes have waited for the link, or for load
// that only its disk has. But it is compared with the whole time of the others, because hosts wait for that anyway.
type writeLatency struct {
	n       int           // writes
	sum     time.Duration // the time that all of them took
	shared  time.Duration // the part of sum that is excused
	late    int           // writes for which the member was charged with Tunables.Slow or more
	behind  int           // writes that waited behind reads (peer.Response.BehindReads)
	worse   int           // how many windows in a row, up to the last one, the member was far slower than all others
	lagging int           // the same with its excused waits, since that was last reported
	disk    diskLatency
	// wasHigh is the result of isLatencyHigh for the window before.
	wasHigh bool
}

// isSlow tells whether the member's writes in the window were slow, regardless of the other members. With few writes, a
// single stall may have raised the mean, so most of the writes must then be slow individually, too. A window in which
// most writes were queued behind reads never counts as slow: only one member serves the reads, so it would be at a
// disadvantage.
func (s *writeLatency) isSlow(limit time.Duration) bool {
	switch {
	case 2*s.behind > s.n:
		return false
	case s.n >= writesForReliableMean:
		return s.charged() >= limit
	}
	return s.charged() >= 2*limit && 4*s.late >= 3*s.n
}

func (s *writeLatency) mean() time.Duration { return s.sum / time.Duration(s.n) }

// charged returns the mean time of the writes that is not excused.
func (s *writeLatency) charged() time.Duration { return (s.sum - s.shared) / time.Duration(s.n) }

// isLatencyHigh tells whether the whole time of a member's writes is halfway to being slow, both by the limit and
// relative to the other members. A deep queue that delays all members alike needs no measurement of the link.
func (c *Core) isLatencyHigh(i int) bool {
	s := &c.slots[i].latency
	if s.n == 0 || 2*s.sum < c.t.Slow*time.Duration(s.n) {
		return false
	}

	for j := range c.slots {
		other := &c.slots[j].latency
		if j != i && c.members.has(j) && (other.n == 0 || 2*s.mean() < slowFactor*other.mean()) {
			return false
		}
	}

	return true
}

// mayBeSlow tells whether the writes of a member, or of the joiner, take so long that their wait for the link has to be
// measured.
func (c *Core) mayBeSlow(i int) bool {
	return c.slots[i].latency.wasHigh || c.isLatencyHigh(i) || i == c.joiner && c.rs.lag.isHigh
}

// recordWriteLatency counts a write of a member, and how long it took. At the end of a measuring window it compares the
// members' latencies.
func (c *Core) recordWriteLatency(k *call) {
	i, took := int(k.slot), c.now-k.at
	if c.members.isSingle() || !c.members.has(i) {
		return
	}

	atDisk := max(took-k.Link.Total(), 0)
	charged := max(atDisk-k.Disk.Excused, 0)

	s := &c.slots[i].latency
	s.n++
	s.sum += took
	s.shared += took - charged
	if charged >= c.t.Slow {
		s.late++
	}
	s.disk.note(k.Disk, atDisk >= c.t.Slow)
	if k.BehindReads {
		s.behind++
	}
	if c.now < c.slowAt || c.slowAt != 0 && c.tooFewTimed() {
		return
	}
	if c.slowAt != 0 {
		c.compareLatencies()
	}
	c.slowAt = c.now + c.t.SlowWindow
	c.beginLatencyWindow()
}

// beginLatencyWindow forgets the writes of the window that has ended.
func (c *Core) beginLatencyWindow() {
	var high slotMask
	for i := range c.slots {
		if c.isLatencyHigh(i) {
			high |= bit(i)
		}
	}

	for i := range c.slots {
		s := &c.slots[i].latency
		*s = writeLatency{worse: s.worse, lagging: s.lagging, wasHigh: high.has(i)}
	}
}

// tooFewTimed tells whether some member has had too few writes in the present window, which then lasts longer.
func (c *Core) tooFewTimed() bool {
	for i := range c.slots {
		if c.members.has(i) && c.slots[i].latency.n < minTimedWrites {
			return true
		}
	}
	return false
}

// compareLatencies compares the members' mean write latencies at the end of a measuring window. It flags at most one of
// them for removal as too slow, and only if all members are reachable and healthy.
func (c *Core) compareLatencies() {
	slowest, most, next := -1, time.Duration(0), time.Duration(0)
	for i := range c.slots {
		if !c.members.has(i) {
			continue
		}
		s := &c.slots[i].latency
		if c.healthySlots(c.members) != c.members {
			slowest = -1
			break
		}
		switch mean := s.mean(); {
		case slowest < 0:
			slowest, most = i, mean
		case mean > most:
			slowest, most, next = i, mean, most
		default:
			next = max(next, mean)
		}
	}

	c.compareDisks(slowest, next)

	far := slowest >= 0 && c.slots[slowest].latency.isSlow(c.t.Slow) &&
		c.slots[slowest].latency.charged() >= slowFactor*next
	for i := range c.slots {
		if s := &c.slots[i].latency; far && i == slowest {
			s.worse++
		} else {
			s.worse = 0
		}
	}
	if far && c.slots[slowest].latency.worse >= slowWindows {
		c.slots[slowest].latency.worse = 0
		c.report(Notice{Code: MemberSlow, Node: c.slots[slowest].node, Err: ErrSlow})
		c.failMember(slowest, ErrSlow)
	}
}

const (
	slowFactor  = 8 // a member is far slower than the others if its mean time is this many times that of each of them
	slowWindows = 3 // a member is removed if it was far slower in this many windows in a row
)
