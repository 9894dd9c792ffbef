package mirror

import (
	"time"

	"github.com/pmsapp/pmsapp/replication/peer"
)

// noteActiveRegion makes a region dirty because the member in slot i has a write-intent bit for it from before this
// mirror was opened: the members may differ there (invariant 13).
func (c *Core) noteActiveRegion(i int, r peer.RegionSeq) {
	if int64(r.Region)*c.p.Volume.Region >= c.p.Volume.Size {
		return // the volume has no such region
	}
	e := c.regions[r.Region]
	if e == nil {
		e = c.newRegion(r.Region)
	}
	e.seq, e.marked = max(e.seq, r.Seq, 1), e.marked|bit(i)
	e.needFlush = c.cache.needed // after a take-over, members may have writes to the region only in memory
	c.seq = max(c.seq, e.seq)
	c.makeDirty(e)
}

// canCompareMembers tells whether a reconciliation would decide about the members' suspect blocks.
func (c *Core) canCompareMembers() bool { return !c.members.isSingle() }

// reconcileHintedRegions is given regions whose checksums a member does not trust, as after its restart. Only a
// comparison with the other members can reveal corruption there.
func (c *Core) reconcileHintedRegions(active []peer.RegionSeq) {
	if !c.canCompareMembers() {
		return
	}

	for _, r := range active {
		if off := int64(r.Region) * c.p.Volume.Region; off < c.p.Volume.Size {
			c.noteDifference(off, 0)
		}
	}
}

// makeDirty notes that the members may differ in a region. Until the region is reconciled (made equal), no request
// reads or writes it.
func (c *Core) makeDirty(e *region) {
	e.mustRepeat = e.copies > 0
	e.at = 0
	e.intentUneven = true // a reconciliation sets write-intent bits only on the members that it writes to
	if e.dirty {
		return
	}
	e.dirty = true
	e.failure, e.retryAt, e.blockByBlock = nil, 0, false
	c.forgetUnreadable(e)
	e.unlink()
	c.backlog.pushBack(e)
}

// passRegionGate tells whether I/O to a range may start, which requires that none of its regions is dirty. If some are
// dirty, they get priority in the reconciliation, because a request now waits for them.
func (c *Core) passRegionGate(off, n int64) bool {
	if c.demand.n+c.backlog.n == 0 {
		return true
	}
	free := true
	first, last := c.regionRange(off, n)
	for i := first; i <= last; i++ {
		if e := c.regions[i]; e != nil && e.dirty {
			free = false
			if e.list == &c.backlog {
				e.unlink()
				c.demand.pushBack(e)
			}
		}
	}
	return free
}

// pumpReconcile begins to reconcile further chunks, first in regions that requests wait for. Every member must be in
// reach: only then is it certain that no unfinished write can still reach a disk (invariant 4).
func (c *Core) pumpReconcile() {
	if !c.opened || c.demand.n+c.backlog.n == 0 {
		return
	}
	union := c.ackSet()
	if c.healthySlots(union) != union || c.prop.active && !c.prop.add {
		return
	}
	for {
		alone := c.writeTargets().isSingle()
		e := c.nextDirtyRegion(alone)
		if e == nil {
			return
		}
		if alone {
			c.forgetUnreadable(e)
			c.endRegionReconcile(e) // there is no other replica to compare with
			continue
		}
		off := int64(e.idx)*c.p.Volume.Region + e.at
		n := min(c.t.Chunk, c.regionEnd(e)-off)
		if step := c.compareBlockSize(); e.blockByBlock {
			n = min(step-off%step, n)
		}
		e.at += n
		e.copies++
		c.copying++
		k := &chunkCopy{kind: reconciling, reg: e, off: off, len: n, targets: c.writeTargets(), seq: e.seq,
			ofBacklog: e.list == &c.backlog, began: c.now}
		if k.ofBacklog {
			c.backlogLimit.inFlight++
		}
		c.beginComparison(k, k.targets, false)
	}
}

// regionEnd returns the offset in the volume at which a region ends.
func (c *Core) regionEnd(e *region) int64 {
	return min(int64(e.idx+1)*c.p.Volume.Region, c.p.Volume.Size)
}

// chunksLeft tells whether a region has chunks that were not begun yet.
func (c *Core) chunksLeft(e *region) bool {
	return int64(e.idx)*c.p.Volume.Region+e.at < c.regionEnd(e)
}

// nextDirtyRegion returns the next dirty region in which the reconciliation of a chunk can begin, or nil. It skips
// regions in which a client's I/O or a copy of a resync is under way. The parameter alone says that writes go to only
// one replica.
func (c *Core) nextDirtyRegion(alone bool) *region {
	lists := [2]*regionList{&c.demand, &c.backlog}
	for _, l := range lists {
		if !c.mayBeginChunkIn(l) {
			continue
		}
		for e := l.head; e != nil; e = e.next {
			if alone && e.copies > 0 {
				continue // its chunks were begun when there were other replicas
			}
			if e.writes == 0 && !e.mustRepeat && e.retryAt <= c.now && c.chunksLeft(e) && !c.isBeingCopied(e) &&
				!c.isBeingRead(e) {
				return e
			}
		}
	}
	return nil
}

// isBeingRead tells whether a client's read of a dirty region is still under way. Such a read began before the region
// became dirty, and the reconciliation must wait for it (invariant 3).
func (c *Core) isBeingRead(e *region) bool {
	return c.rangeLocks.anyOverlapping(int64(e.idx)*c.p.Volume.Region, c.regionEnd(e), func(s *rangeLock) bool {
		if s.req == nil {
			return false
		}
		for p := s.req.parts.head; p != nil; p = p.next {
			if first, last := c.regionRange(p.off, p.len); p.inFlight > 0 && first <= e.idx && e.idx <= last {
				return true
			}
		}
		return false
	})
}

// reconcileChunkDone is called when a chunk of a dirty region has ended. err is nil if the chunk is equal on all
// replicas now, and errRetryCopy if it has to be done again. Otherwise err is the reason why the region cannot be
// reconciled now.
func (c *Core) reconcileChunkDone(e *region, err error) {
	e.copies--
	c.copying--
	if c.ended {
		return
	}
	switch {
	case err == errRetryCopy:
		e.mustRepeat = true
	case err != nil:
		e.mustRepeat = true
		e.failure = err
	}
	if e.copies > 0 {
		return
	}
	switch {
	case e.failure != nil:
		if !c.reconcileWaits(e) {
			c.reconcileFailed(e)
		}
	case e.mustRepeat:
		e.mustRepeat, e.at = false, 0
		c.forgetUnreadable(e)
	case !c.chunksLeft(e):
		c.endRegionReconcile(e)
	}
}

// endRegionReconcile lets requests into a region again, because the members are equal there. The region's write-intent
// bit is cleared soon.
func (c *Core) endRegionReconcile(e *region) {
	e.dirty, e.full, e.zerosWin, e.at, e.mustRepeat = false, 0, false, 0, false
	e.inUndoChunks, e.stuck, e.waitsForSpace, e.marked, e.lessPreferred = false, nil, false, 0, 0
	e.unlink()
	// Date the last write back, so that the write-intent bit expires at once.
	e.lastWriteAt = c.now - c.overdueAge()
	if len(e.unreadable) > 0 {
		c.reportUnreadable(e)
	} else if e.clearingSeq == 0 {
		c.hot.pushBack(e)
	}
	c.rescan = true
	if c.reconcileReported && c.demand.n+c.backlog.n == 0 {
		c.reconcileReported = false
		c.report(Notice{Code: ReconcileDone})
	}
}

// reconcilePause is how long the mirror waits after it has failed to reconcile a region.
const reconcilePause = time.Second

// reconcileFailed is called when a region cannot be reconciled now. Requests that wait for it end with an error. The
// region stays dirty, and is tried again after reconcilePause.
func (c *Core) reconcileFailed(e *region) {
	err := e.failure
	c.report(Notice{Code: ReconcileFailed, Off: int64(e.idx) * c.p.Volume.Region, Err: err})
	e.failure, e.mustRepeat, e.at, e.inUndoChunks, e.stuck = nil, false, 0, false, nil
	c.forgetUnreadable(e)
	e.retryAt = c.now + reconcilePause
	c.retryAt = e.retryAt
	e.unlink()
	c.backlog.pushBack(e)
	for n := c.parked.n; n > 0 && c.parked.head != nil; n-- {
		p := c.parked.head
		c.parked.remove(p)
		p.parked = false
		if first, last := c.regionRange(p.off, p.len); first <= e.idx && e.idx <= last {
			c.failPart(p, err)
		} else {
			c.park(p)
		}
	}
}
