package mirror

import (
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/block/writemerge"
	"github.com/pmsapp/pmsapp/internal/iotrace"
)

// Adjacent writes that share a block would each wait for the flush of the one before. So they become one write.
// DESIGN.md, "Merging adjacent writes", argues why that is right.

// mergeState is what a write knows about those with which it is merged. The first of them is the head: its range grows,
// and it is carried out for all. The others, its followers, only keep their range locks, and are not in Core.reqs.
type mergeState struct {
	head      *request   // nil if the write is neither a follower nor looks for any
	followers []*request // in the order in which they were merged
	wait      writemerge.Wait
	began     time.Duration // when the head has stopped waiting
	buffer    []byte        // the data of all; nil without followers
	isTraced  bool          // a trace follows one of the followers
}

// mayMerge tells whether a request is a client's write that has not begun, and is not merged yet.
func (c *Core) mayMerge(q *request) bool {
	// A write to a part of an unreadable block fails, and must not take its neighbours with it.
	return q.op == writeOp && q.state == queued && q.merge.head == nil && q.err == nil && !q.expired &&
		q.r != &c.catchUp.request && c.unreadable == 0 && !c.ended
}

// mayFollow tells whether a request continues the range of a head at either end, and may be merged into it.
func (c *Core) mayFollow(head, q *request) bool {
	return c.mayMerge(q) && q.r.Sender == head.r.Sender && head.len+q.len <= c.maxMerged() &&
		(q.off == head.off+head.len || q.off+q.len == head.off)
}

func (c *Core) maxMerged() int64 { return c.Geometry().MaxLen }

// isAligned tells whether a request covers whole blocks.
func (c *Core) isAligned(q *request) bool { return (q.off|q.len)&int64(c.p.Physical-1) == 0 }

// continuesUnaligned tells whether a new write belongs to an unaligned stream, although it begins at a block. It then
// waits for the write before it like the others, or the stream would fall into two halves.
func (c *Core) continuesUnaligned(q *request) bool {
	if q.span.lo != q.off || c.isAligned(q) || !c.mayMerge(q) {
		return false
	}

	return c.rangeLocks.anyOverlapping(q.off-1, q.off, func(s *rangeLock) bool {
		before := s.req

		return before != nil && before.op == writeOp && before.off+before.len == q.off && !c.isAligned(before)
	})
}

// mergeGranted is called when a request has got its lock. It returns true if the request is not to begin now, because
// it has become a follower, or waits for some.
func (c *Core) mergeGranted(q *request) (waits bool) {
	for _, head := range c.gathering {
		if c.mayFollow(head, q) {
			c.addFollower(head, q)
			return true
		}
	}

	if c.isAligned(q) || !c.mayMerge(q) {
		return false
	}

	q.merge.head = q
	q.merge.wait = c.mergeHistory.Anticipate(q.off, q.at < c.now, c.now)
	if c.gather(q) {
		return false
	}

	c.gathering = append(c.gathering, q)

	return true
}

// gather merges the writes that wait next to a head. If no more are expected, it makes the head ready to begin, and
// returns true.
func (c *Core) gather(head *request) (isReady bool) {
	for q := c.findFollower(head); q != nil; q = c.findFollower(head) {
		c.addFollower(head, q)
	}

	m := &head.merge
	isFull := head.len+head.r.Len > c.maxMerged()
	if !isFull && !m.wait.IsOver(1+len(m.followers), c.now) {
		return false
	}

	m.began = c.now
	if len(m.followers) > 0 {
		c.joinData(head)
	}

	return true
}

// findFollower returns an adjacent write that waits for no lock but those of a head and its followers, or nil.
func (c *Core) findFollower(head *request) (found *request) {
	isFollower := func(s *rangeLock) bool {
		if s.req == nil || s.queued || !c.mayFollow(head, s.req) {
			return false
		}

		hasOtherBlocker := c.rangeLocks.anyOverlapping(s.lo, s.hi, func(t *rangeLock) bool {
			return t.order < s.order && (t.req == nil || t.req.merge.head != head)
		})
		if !hasOtherBlocker {
			found = s.req
		}

		return !hasOtherBlocker
	}

	end := head.off + head.len
	if !c.rangeLocks.anyOverlapping(end, end+1, isFollower) {
		c.rangeLocks.anyOverlapping(head.off-1, head.off, isFollower)
	}

	return found
}

func (c *Core) addFollower(head, q *request) {
	c.reqs.remove(q)
	q.merge.head = head

	head.off, head.len = min(head.off, q.off), head.len+q.len
	head.fua = head.fua || q.fua
	head.received = max(head.received, q.received) // An earlier confirmation does not cover the follower.
	head.merge.followers = append(head.merge.followers, q)
	head.merge.isTraced = head.merge.isTraced || q.trace != nil
	head.merge.wait.Extend(c.now)
}

// joinData gives a head the data of all its writes.
func (c *Core) joinData(head *request) {
	buffer := block.Get(int(head.len))
	copy(buffer[head.r.Off-head.off:], head.data)

	for _, q := range head.merge.followers {
		copy(buffer[q.off-head.off:], q.data)
		if q.trace != nil {
			q.trace.ReachAt(iotrace.Started, c.traceNow())
		}
	}

	head.data, head.merge.buffer = buffer, buffer
}

// pumpMerges begins the heads that have waited for their followers long enough.
func (c *Core) pumpMerges() {
	for i := 0; i < len(c.gathering); {
		head := c.gathering[i]
		if !c.gather(head) {
			i++
			continue
		}

		c.gathering = slices.Delete(c.gathering, i, i+1)
		c.beginRequest(head)
	}
}

// completeMerged gives the result of a head to its client, and to those of its followers.
func (c *Core) completeMerged(head *request) {
	m := &head.merge
	if head.state == queued {
		c.gathering = slices.DeleteFunc(c.gathering, func(q *request) bool { return q == head })
	} else {
		c.mergeHistory.Note(writemerge.Ended{End: head.off + head.len, Writes: 1 + len(m.followers), Began: m.began,
			At: c.now})
	}

	if m.buffer != nil {
		if !head.retained {
			block.Put(m.buffer)
		}
		m.buffer, head.retained = nil, false // No disk has seen the clients' own buffers.
	}

	c.answerRequest(head)
	for _, q := range m.followers {
		q.err = head.err
		c.answerRequest(q)
	}
}

// unlockFollowers releases the ranges of a head's followers. The last one goes first, so that none is granted its lock.
func (c *Core) unlockFollowers(head *request) {
	for _, q := range slices.Backward(head.merge.followers) {
		c.unlockRange(q)
	}
}
