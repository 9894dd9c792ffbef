package mirror

import (
	"time"

	"github.com/pmsapp/pmsapp/internal/block"
)

// SetHold changes Tunables.Hold, the longest time for which a request may wait. The new value also applies to requests
// that wait already.
func (c *Core) SetHold(d time.Duration) {
	if d <= 0 || d == c.t.Hold || c.ended {
		return
	}
	for q := c.reqs.head; q != nil; q = q.next {
		q.deadline += d - c.t.Hold
		for _, follower := range q.merge.followers {
			follower.deadline += d - c.t.Hold
		}
	}
	c.t.Hold = d
	c.expireRequests()
	c.runPending()
}

// SetHold changes the longest time for which a request may wait; see Core.SetHold.
func (m *Mirror) SetHold(d time.Duration) { m.withCore(func(c *Core) { c.SetHold(d) }) }

// FailHeldRequests ends the requests that are in the mirror now as if they had waited for Tunables.Hold. Later requests
// are not affected.
func (c *Core) FailHeldRequests() {
	if c.ended {
		return
	}
	for q := c.reqs.head; q != nil; {
		next := q.next
		if q.r != nil && !q.expired {
			if q.err == nil {
				q.err = block.ErrHeld // so that a late answer of a member does not revive it
			}
			c.endRequest(q, block.ErrHeld)
		}
		q = next
	}
	c.runPending()
}

// FailHeldRequests ends the requests that wait; see Core.FailHeldRequests.
func (m *Mirror) FailHeldRequests() { m.withCore((*Core).FailHeldRequests) }
