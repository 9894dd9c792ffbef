package controller

import (
	"time"

	"github.com/pmsapp/pmsapp/internal/event"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// probation is a back-off for a slow pool: while it lasts, no replica in the pool is resynced into an in-sync set. The
// pool's disk was far slower than those of the other members, and would slow hosts down again. A new leader does not
// know of the probation, and has to notice the slow disk itself.
type probation struct {
	backoff
	last time.Duration // when a member in the pool was last removed for being slow
}

// probation returns when the probation of a pool ends, or 0 if it is not on probation.
func (n *node) probation(p ids.Pool, now time.Duration) time.Duration {
	if s := n.slow[p]; s != nil && now < s.next {
		return s.next
	}
	return 0
}

// memberSlow puts a pool on probation. It is called when a mirror is about to remove a member there because it is
// slow.
func (c *Core) memberSlow(ev MemberSlow) {
	if c.volumeOfMirror(ev.Volume, ev.Epoch) == nil {
		return
	}
	n, tv := c.current.nodes[ev.Node], c.byID[ev.Volume]
	if n == nil || tv == nil {
		return
	}
	for _, p := range tv.Replicas {
		if p.Node != ev.Node {
			continue
		}
		s := n.slow[p.Pool]
		switch {
		case s == nil:
			s = new(probation)
			if n.slow == nil {
				n.slow = make(map[ids.Pool]*probation)
			}
			n.slow[p.Pool] = s
		case c.now < s.next: // another volume in the pool has caused the probation already
			return
		case c.now-s.last > c.cfg.ProbationMax:
			s.wait = 0
		}
		s.last = c.now
		s.increase(c.now, c.cfg.ProbationMin, c.cfg.ProbationMax)
		c.logEvent(event.DiskError, tv.ID, ev.Node, event.Args{Case: event.Slow, Wait: s.wait.Seconds()})
	}
}
