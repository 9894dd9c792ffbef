package mirror

import (
	"time"

	"github.com/pmsapp/pmsapp/internal/block"
)

// reportHold is how long a request must have waited before admins are told that I/O is held (has to wait).
const reportHold = time.Second

// Tick sets the Core's clock to now, and does what is due by then. Time never goes back. The shell calls Tick before
// it passes any event to the Core, so that deadlines are counted from the present time. A Tick when nothing is due
// costs little.
func (c *Core) Tick(now time.Duration) {
	if now <= c.now {
		return
	}
	due, ok := c.Next() // computed with the old time; with the new time it could miss what has become due since then
	c.now = now
	if c.ended || !ok || due > now {
		return
	}
	for i := range c.slots {
		s := &c.slots[i]
		if c.needsSession(i) && !s.up && !s.trying && now >= s.tryAt {
			c.reconnect(i)
		}
	}
	c.expireRequests()
	c.reportHolding()
	c.runPending()
}

// needsSession tells whether the mirror needs a session with the node of a slot.
func (c *Core) needsSession(i int) bool {
	s := &c.slots[i]
	return s.used && !s.gone && (i == 0 || c.membersAndJoiner().has(i))
}

// Next returns the time at which the caller has to call Tick at the latest. It returns false if nothing changes with
// time alone.
func (c *Core) Next() (time.Duration, bool) {
	const never = time.Duration(1<<63 - 1)
	at := never
	if c.ended {
		return 0, false
	}
	for q := c.reqs.head; q != nil; q = q.next {
		if q.r != nil && !q.expired {
			at = q.deadline
			if !c.holding && c.now-(q.deadline-c.t.Hold) < reportHold {
				at = min(at, q.deadline-c.t.Hold+reportHold)
			}
			break
		}
	}
	if c.holding {
		at = min(at, c.holdAt)
	}
	for _, q := range c.gathering {
		at = min(at, q.merge.wait.Until())
	}
	for i := range c.slots {
		s := &c.slots[i]
		if !c.needsSession(i) || s.up {
			continue
		}
		if !s.trying {
			at = min(at, s.tryAt)
		}
		if c.members.has(i) && !c.members.isSingle() && !c.prop.active {
			for _, g := range [2]time.Duration{c.t.Grace, c.t.LastGrace} {
				if t := s.lostAt + g; t > c.now {
					at = min(at, t)
				}
			}
		}
	}
	if c.prop.active && !c.prop.sent {
		at = min(at, c.prop.at)
	}
	if c.hot.tail != nil && c.mayClear() {
		at = min(at, c.clearDue())
	}
	if t, ok := c.nextRefusedClear(); ok {
		at = min(at, t)
	}
	if t, ok := c.nextRecordRetry(); ok {
		at = min(at, t)
	}
	if t, ok := c.cacheNext(); ok {
		at = min(at, t)
	}
	if !c.point.id.IsZero() && c.point.err == nil && c.point.step != PointEnd {
		at = min(at, c.point.until)
	}
	if c.eligibility.retryAt > c.now {
		at = min(at, c.eligibility.retryAt)
	}
	if c.retryAt > c.now {
		at = min(at, c.retryAt)
	}
	if c.scrub != nil && c.scrub.at > c.now {
		at = min(at, c.scrub.at)
	}
	if c.flatten != nil && c.flatten.at > c.now {
		at = min(at, c.flatten.at)
	}
	return at, at != never
}

// expireRequests ends the requests that have waited for too long (invariant 5).
func (c *Core) expireRequests() {
	for q := c.reqs.head; q != nil; {
		next := q.next
		if q.r != nil && !q.expired {
			if q.deadline > c.now {
				return
			}
			if c.isQueueMoving(q) {
				c.restartTimeout(q)
			} else {
				c.endRequest(q, block.ErrHeld)
			}
		}
		q = next
	}
}

// reportHolding reports that I/O is held once a request has waited for the duration reportHold. Later it reports that
// I/O has resumed.
func (c *Core) reportHolding() {
	var oldest *request
	for q := c.reqs.head; q != nil; q = q.next {
		if q.r != nil && q.r != &c.cache.ownFlush && q.state != deferred {
			oldest = q
			break
		}
	}
	old := oldest != nil && c.now-(oldest.deadline-c.t.Hold) >= reportHold
	err := c.holdReason()
	c.holdAt = c.now + reportHold
	switch {
	// errLacking (the reachable members have lost acknowledged writes) is reported even if I/O was already reported as
	// held for another reason, because it may last until an admin acts.
	case old && err != nil && (!c.holding || err == errLacking && !c.reportedLacking):
		c.holding, c.reportedLacking = true, err == errLacking
		c.report(Notice{Code: Holding, Err: err})
	case c.holding && (!old || err == nil):
		c.holding, c.reportedLacking = false, false
		c.report(Notice{Code: Resumed})
	}
}
