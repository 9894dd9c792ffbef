package mirror

import (
	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// mayReclaim tells whether a request may ask for space if it finds a pool full.
func (q *request) mayReclaim() bool { return q.discard.level == block.NoDiscard }

// requestSpace asks for space to be freed in the pools of the members in the set full, because a write or a
// reconciliation found no space there (invariant 28). If it returns true, the caller waits for SpaceReclaimed. It
// returns false if the mirror is not configured to wait for space (Tunables.WaitsForSpace), or if SpaceReclaimed has
// just reported that no space can be freed.
func (c *Core) requestSpace(full slotMask) bool {
	if !c.t.WaitsForSpace || c.ended || full == 0 {
		return false
	}
	for i := range c.slots {
		if full.has(i) && c.slots[i].noSpace {
			return false
		}
	}
	for i := range c.slots {
		if s := &c.slots[i]; full.has(i) && !s.spaceRequested {
			s.spaceRequested = true
			c.emit(Effect{Kind: RequestSpace, Node: s.node})
		}
	}
	return true
}

// SpaceReclaimed is the answer to RequestSpace: the parameter made says whether space was freed in the node's pool. If
// so, the writes that wait for space there are sent again. Otherwise they end with ErrNoSpace.
func (c *Core) SpaceReclaimed(node ids.Node, made bool) {
	i := c.slotOf(node)
	if i < 0 || c.ended || !c.slots[i].spaceRequested {
		c.runPending()
		return
	}
	s := &c.slots[i]
	s.spaceRequested, s.noSpace = false, !made
	for q := c.reqs.head; q != nil; {
		next := q.next
		for p := q.parts.head; p != nil; {
			np := p.next
			if p.started && !q.isReading() && !p.acked && p.full.has(i) {
				if made && !q.expired {
					p.full &^= bit(i)
					c.sendWrite(p, i)
				}
				c.evalWrite(p)
			}
			p = np
		}
		q = next
	}
	c.retryRegions(i, made)
	s.noSpace = false
	c.runPending()
}

// retryRegions retries the reconciliation of the dirty regions that wait for space in the pool of the member in slot i.
// If no space was freed, their reconciliation fails for now.
func (c *Core) retryRegions(i int, made bool) {
	for _, l := range [2]*regionList{&c.demand, &c.backlog} {
		for e := l.head; e != nil; {
			next := e.next
			if e.waitsForSpace && e.full.has(i) {
				e.waitsForSpace, e.retryAt = false, 0
				if !made && e.copies == 0 {
					e.failure = block.ErrNoSpace
					c.reconcileFailed(e)
				}
			}
			e = next
		}
	}
}

// reportFull emits a PoolFull notice for each member in the set full, whose pool had no space for the write p.
func (c *Core) reportFull(p *part, full slotMask) {
	for i := range c.slots {
		if full.has(i) {
			c.report(Notice{Code: PoolFull, Node: c.slots[i].node, Off: p.off, Err: peer.ErrNoSpace})
		}
	}
}

// reconcileWaits is called when a region could not be reconciled. If a pool was full, it asks for space and lets the
// region wait for it. It returns false if the region failed for another reason, or if nobody frees space.
func (c *Core) reconcileWaits(e *region) bool {
	if e.failure != block.ErrNoSpace || !c.requestSpace(e.full&c.ackSet()) {
		return false
	}
	e.waitsForSpace, e.failure, e.mustRepeat, e.at, e.inUndoChunks, e.stuck = true, nil, false, 0, false, nil
	c.forgetUnreadable(e)
	e.retryAt = c.now + c.t.Hold
	c.retryAt = e.retryAt
	return true
}

// postponeRefusal is called when the joiner has no space for a write. It returns true if the resync first copies the
// rest, and fails only then (Joiner.Unpruned).
func (rs *resync) postponeRefusal() bool {
	rs.isRefused = rs.unpruned && rs.phase <= scanning

	return rs.isRefused
}

// undoChunkSize is the unit, in bytes, in which a replica saves old bytes for snapshots (copy-on-write, see
// replication/undo). If a replica may lack the space for this copy-on-write, the mirror splits its copies to the
// replica into writes of this size, so that each succeeds or fails on its own.
const undoChunkSize = 16 << 10

// noteStuck records that a member has no space to overwrite the blocks in a range. It returns true if at least one of
// these blocks was not yet recorded as stuck.
func (c *Core) noteStuck(e *region, i int, off, n int64) (found bool) {
	if e.stuck == nil {
		e.stuck = map[int64]slotMask{}
	}
	for at, step := off, c.compareBlockSize(); at < off+n; at += step {
		found = found || !e.stuck[at].has(i)
		e.stuck[at] |= bit(i)
	}
	return found
}

// stuckAt returns the slot of a member, from the set from, that has no space to overwrite the block at the given
// offset. It returns -1 if there is no such member. Since that member's block cannot change, the reconciliation copies
// it to the other members.
func (e *region) stuckAt(at int64, from slotMask) int { return lowestSlot(e.stuck[at] & from) }
