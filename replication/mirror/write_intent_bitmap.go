package mirror

import (
	"time"

	"github.com/pmsapp/pmsapp/replication/peer"
)

// This file keeps the mirror's view of the write-intent bitmap. Before a member writes to a region, it durably sets the
// region's bit, together with a sequence number. After a crash, only regions with a bit have to be compared.

// region is the state of a region that is active (some member has a write-intent bit for it on disk), or dirty (members
// may differ in it), or both (invariant 12).
type region struct {
	idx uint32 // its number: the offset divided by the size of a region
	// The field seq is the sequence number of the region's write-intent bit. No member has a higher one for this
	// region.
	seq         peer.Seq
	writes      int           // writes and copies to the region that some replica has not answered
	lastWriteAt time.Duration // when it was last written to
	needFlush   uint64        // the number of the flush that must succeed before the write-intent bit may be cleared
	// clearingSeq is the sequence number of the write-intent bit that the ClearIntents under way is to remove; 0: none.
	clearingSeq peer.Seq
	// intentUneven says that some member may lack the intent bit. The next write of a client then gets a new sequence
	// number, so that this member's highest recorded number rises when it sets the bit (invariant 14).
	intentUneven bool
	onlyCopied   bool // a short copy of a resync has made the region active, and no client has written to it since

	// The field dirty says that the members may differ in the region. I/O to the region waits until it is reconciled
	// (invariant 13). The following fields are the state of that reconciliation.
	dirty         bool
	marked        slotMask // members that had a write-intent bit for it when the mirror was opened
	lessPreferred slotMask // members that are copied from only as a last resort (reconcile_best_copy.go)
	full          slotMask // members whose pool was full: the others take their bytes (invariant 16)
	zerosWin      bool     // a block that is zeros on any member becomes zeros on all
	waitsForSpace bool     // a pool has no space for it, and space may be freed (pool_full.go)
	// inUndoChunks says that copies are written in units of undoChunkSize, because some pool has little space.
	inUndoChunks bool
	stuck        map[int64]slotMask // for the offset of a block: the members that have no space to change the block
	at           int64              // offset within the region at which the next chunk begins
	copies       int                // chunks under way
	// mustRepeat says that some chunk has to be done again, so the region begins again when no chunk is under way.
	mustRepeat   bool
	retryAt      time.Duration // when to try again after a failure
	failure      error         // why the present attempt has failed
	blockByBlock bool          // no member could read some chunk as a whole: go on block by block
	// The field unreadable has the offsets, in the volume, of the blocks that no member can read. A read of such a
	// block is a medium error, and the region keeps its write-intent bit.
	unreadable []int64

	list       *regionList
	prev, next *region
}

// regionList is a list of regions. A region is in at most one list.
type regionList struct {
	head, tail *region
	n          int
}

func (l *regionList) pushFront(e *region) {
	e.list, e.prev, e.next = l, nil, l.head
	if l.head == nil {
		l.tail = e
	} else {
		l.head.prev = e
	}
	l.head = e
	l.n++
}

func (l *regionList) pushBack(e *region) {
	e.list, e.prev, e.next = l, l.tail, nil
	if l.tail == nil {
		l.head = e
	} else {
		l.tail.next = e
	}
	l.tail = e
	l.n++
}

func (e *region) unlink() {
	l := e.list
	if l == nil {
		return
	}
	if e.prev == nil {
		l.head = e.next
	} else {
		e.prev.next = e.next
	}
	if e.next == nil {
		l.tail = e.prev
	} else {
		e.next.prev = e.prev
	}
	e.list, e.prev, e.next = nil, nil, nil
	l.n--
}

// regionRange returns the numbers of the first and the last region that the range from off to off+n touches.
func (c *Core) regionRange(off, n int64) (first, last uint32) {
	return uint32(off / c.p.Volume.Region), uint32((off + n - 1) / c.p.Volume.Region)
}

// newRegion begins to keep the state of a region.
func (c *Core) newRegion(idx uint32) *region {
	e := c.free.regions
	if e == nil {
		e = new(region)
	} else {
		c.free.regions = e.next
	}
	*e = region{idx: idx}
	c.regions[idx] = e
	return e
}

// setIntentBits makes the regions of a write active, and returns the sequence number that the write has to carry. A
// member that has no write-intent bit for a region yet sets one with this number. The parameter client is true for a
// client's write. It is false for a copy, which may not go to every member.
//
// The write gets a new sequence number if one of its regions has no bit, or has a bit that is being cleared. A client's
// write also gets a new number if some member may lack the bit, or if seqPolicy demands it. Otherwise the write carries
// the lowest number of its regions.
//
// setIntentBits returns false if far too many regions are active; the write then has to wait.
func (c *Core) setIntentBits(off, n int64, client bool) (peer.Seq, bool) {
	first, last := c.regionRange(off, n)
	fresh := false
	var seq peer.Seq
	for i := first; i <= last; i++ {
		e := c.regions[i]
		if e == nil || e.clearingSeq == e.seq || client && e.intentUneven {
			fresh = true
			break
		}
		if seq == 0 || e.seq < seq {
			seq = e.seq
		}
	}
	if fresh && len(c.regions) >= 2*c.t.HotRegions && (c.clearing.inFlight > 0 || c.cache.flushing) {
		return 0, false
	}
	if client {
		c.expiry.countWrite(c.now)
		if fresh = c.needsNewSeq() || fresh; fresh {
			c.noteNewSeq()
		}
	}
	if fresh {
		c.seq++
		seq = c.seq
	}
	for i := first; i <= last; i++ {
		e := c.regions[i]
		if client && (e == nil || e.clearingSeq == e.seq) {
			c.expiry.countMarked(i, c.now, e != nil)
		}
		if e == nil {
			e = c.newRegion(i)
			c.hot.pushFront(e)
		} else if e.list == &c.hot && c.hot.head != e {
			e.unlink()
			c.hot.pushFront(e)
		}
		if fresh {
			e.intentUneven = !client
		}
		e.seq, e.onlyCopied = max(e.seq, seq), e.onlyCopied && !client
		e.writes++
		e.lastWriteAt = c.now
	}
	return seq, true
}

// endRegionWrite notes that all replicas have answered a write. Its regions keep their write-intent bits until a
// ClearIntents.
func (c *Core) endRegionWrite(off, n int64) {
	first, last := c.regionRange(off, n)
	for i := first; i <= last; i++ {
		c.regions[i].writes--
	}
}

// makeRegionsDirty notes that the members may differ in the regions of a write, because it did not succeed on all of
// them (invariant 4).
func (c *Core) makeRegionsDirty(p *part) {
	if p.flush != 0 {
		return
	}
	first, last := c.regionRange(p.off, p.len)
	for i := first; i <= last; i++ {
		e := c.regions[i]
		if p.full != 0 {
			e.full |= p.full & c.ackSet()
			e.zerosWin = e.zerosWin || !(p.full & c.ackSet()).isSingle()
		}
		c.makeDirty(e)
	}
}

// clearBatch is the ClearIntents command that is under way. It removes the write-intent bits of many regions; there is
// one at a time. The memory of the list is used again for the next one.
type clearBatch struct {
	inFlight int              // members that have not answered
	list     []peer.RegionSeq // the regions to clear
	next     time.Duration    // when to look again for regions whose bits have expired
	routine  time.Duration    // until when expired bits wait for further ones
}

const (
	maxClear   = 256  // regions in one ClearIntents
	drainClear = 4096 // the same in a drain, because a hand-over has to be short
	// clearPause is the shortest time between two ClearIntents commands for bits that have expired.
	clearPause = 200 * time.Millisecond
)

// mayClear tells whether a ClearIntents may be sent. It may not be sent while some member's record says that an absent
// replica is present: that replica may have missed writes in the regions, and their write-intent bits are the only
// trace of that. Nor may it be sent while a DropMissed is under way, because that command relies on regions staying
// active if they are written to meanwhile.
func (c *Core) mayClear() bool {
	return c.clearing.inFlight == 0 && c.opened && !c.recordsStale && c.dropping == 0
}

// clearDue returns when the bits that have expired are to be cleared. The list hot must not be empty.
//
// A ClearIntents costs each member two flushes. So while few regions are active, there is only one in each
// Tunables.IntentExpiry, except for regions that are overdue.
func (c *Core) clearDue() time.Duration {
	lastWriteAt := c.hot.tail.lastWriteAt
	due := max(lastWriteAt+c.expiry.pause, c.clearing.next)
	if c.hot.n >= 2*maxClear {
		return due
	}

	return max(due, min(c.clearing.routine, lastWriteAt+c.overdueAge()))
}

// overdueAge is the time after its last write from which a region does not wait for the next routine ClearIntents.
func (c *Core) overdueAge() time.Duration { return c.t.MaxIntentExpiry + c.t.IntentExpiry }

// pumpClear clears the write-intent bits of regions to which nobody has written for some time. If too many regions have
// intent bits, it clears some of them earlier, and before a hand-over it clears all.
func (c *Core) pumpClear() {
	b := &c.clearing
	if c.hot.n == 0 || !c.mayClear() {
		return
	}
	n := 0
	switch {
	case c.draining && c.live == 0:
		n = drainClear
	case c.hot.n > c.t.HotRegions:
		n = min(maxClear, c.hot.n-c.t.HotRegions+c.t.HotRegions/16)
	case c.clearDue() <= c.now:
		b.next = c.now + clearPause
	default:
		return
	}
	b.list = b.list[:0]
	for e, looked := c.hot.tail, 0; e != nil && looked < n+maxClear && len(b.list) < max(n, maxClear); looked++ {
		prev := e.prev
		cool := e.lastWriteAt+c.expiry.pause <= c.now
		if len(b.list) >= n && !cool {
			break
		}
		if e.needFlush > c.cache.done {
			c.cache.flushNow = true
		} else if c.keepsIntentBit(e) {
			e.unlink()
			c.eligibility.kept.pushBack(e)
		} else if e.writes == 0 && e.clearingSeq == 0 && !e.dirty {
			e.clearingSeq = e.seq
			e.unlink()
			b.list = append(b.list, peer.RegionSeq{Region: e.idx, Seq: e.seq})
		}
		e = prev
	}
	if len(b.list) == 0 {
		// All candidate regions are being written, or wait for a flush. Postpone the next check: otherwise Next would
		// return a time in the past, and the timer would spin.
		b.next = c.now + clearPause
		return
	}
	if len(b.list) < maxClear { // otherwise more bits may have expired
		b.routine = c.now + c.t.IntentExpiry
	}
	to := c.reachableSlots(c.writeTargets())
	for i := range c.slots {
		if !to.has(i) {
			continue
		}
		list := b.list
		if i == c.joiner {
			list = c.rs.clearableRegions(list)
		}
		if len(list) > 0 {
			b.inFlight++
			k := c.send(i, forClear, peer.ClearIntents)
			k.Regions, k.Durable = list, c.durableToStore()
		}
	}
	if b.inFlight == 0 {
		c.forgetClearedRegions()
	}
}

// clearAnswered counts the answers to a ClearIntents. Errors do no harm: a write-intent bit that stays costs only a
// comparison of the region after the next take-over.
func (c *Core) clearAnswered(k *call) {
	if k.rs != nil { // this ClearIntents removes write-intent bits that a new member had from before it joined
		return
	}
	if c.clearing.inFlight--; c.clearing.inFlight == 0 {
		c.forgetClearedRegions()
	}
}

// forgetClearedRegions deletes the state of the regions that a ClearIntents has made clean. A region that was written
// to meanwhile keeps its write-intent bit.
func (c *Core) forgetClearedRegions() {
	for _, r := range c.clearing.list {
		e := c.regions[r.Region]
		if e == nil || e.clearingSeq == 0 {
			continue
		}
		e.clearingSeq = 0
		switch {
		case e.dirty: // it is in the list demand or backlog already
		case len(e.unreadable) > 0: // it keeps its write-intent bit, and is in no list
		case e.seq == r.Seq && e.writes == 0:
			delete(c.regions, e.idx)
			c.expiry.noteCleared(e.idx, c.now)
			*e = region{next: c.free.regions}
			c.free.regions = e
		case e.list == nil:
			c.hot.pushFront(e)
		}
	}
	c.clearing.list = c.clearing.list[:0]
	c.rescan = true
}
