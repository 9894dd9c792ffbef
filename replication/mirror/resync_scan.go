package mirror

import (
	"bytes"
	"time"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// scanVolume copies what the joiner (the replica being resynced) may lack, one window of the volume after
// the other. While one window is copied, the members are asked which parts of the next one have data.
func (c *Core) scanVolume(rs *resync) {
	for {
		for len(rs.singleBlocks) > 0 {
			if len(rs.active) > 0 {
				return
			}
			c.copyNextBlock(rs)
		}
		if rs.window != nil && !c.scanWindow(rs, rs.window) {
			c.lookAhead(rs)
			return
		}
		c.lookAhead(rs)
		switch w := rs.nextWindow; {
		case w == nil: // the replicas are being asked which blocks were missed
			return
		case w.base >= c.p.Volume.Size:
			rs.moveTo(w)
			if len(rs.active) > 0 {
				return
			}
			if rs.isRefused {
				c.abortResync(peer.ErrNoSpace)
				return
			}
			if rs.unreadable.n > 0 {
				c.abortResync(&rs.unreadable)
				return
			}
			// From here on every write waits for the joiner's answer, too. Writes that were sent before may be
			// acknowledged without it, so they have to finish first.
			rs.phase = waitAcked
			c.joinerRequired = true
			c.setWriteBarrier()
			c.rescan = true
			return
		case !w.complete:
			return
		default:
			rs.moveTo(w)
			rs.window, rs.nextWindow = w, nil
		}
	}
}

// moveTo moves the cursor to the beginning of a window.
func (rs *resync) moveTo(w *window) {
	rs.cursor, rs.total, w.unwritten = w.base, rs.total-w.unwritten, 0
}

// scanWindow begins to copy the chunks of a window, as many at a time as mayCopy allows. It returns true when all
// chunks of the window have begun.
func (c *Core) scanWindow(rs *resync, w *window) bool {
	for rs.cursor < w.end && c.mayCopy(rs) {
		is := w.chunks[(rs.cursor-w.base)/c.t.Chunk]
		n := min(c.t.Chunk, w.end-rs.cursor)
		off := rs.cursor
		if is != hole {
			if !c.budgetAllows(ForResync, n) {
				return false
			}
			c.copyChunk(rs, resyncing, off, n).reserved = is == reserved
			rs.scanned += n
		}
		rs.cursor += n
		rs.estimator.add(c.now, rs.scanned, rs.total)
	}
	return rs.cursor >= w.end
}

// These thresholds throttle a copy by the time since the last client request (see copyLimit). Within busyAfter, the
// next request is probably about to come. After idleAfter the volume counts as idle.
const (
	busyAfter = 10 * time.Millisecond
	idleAfter = time.Second
)

// shortChunks is how many short chunks count as one in mayCopy. Otherwise writes that lie close together would be
// copied more slowly one by one than in whole chunks.
const shortChunks = 4

// copyLimit returns how many chunks a resync or a flatten may have under way. A client's next request may have to wait
// until these are done, so they are fewer while clients are active.
func (c *Core) copyLimit() int {
	most := c.t.Resyncers
	switch {
	case c.live > 0:
		return 1
	case c.now-c.lastRequestAt < busyAfter:
		return min(most, 2)
	case c.now-c.lastRequestAt < idleAfter:
		return max(most/2, 1)
	}
	return most
}

// mayCopy tells whether a further chunk of a resync may begin.
func (c *Core) mayCopy(rs *resync) bool {
	load := 0
	for _, k := range rs.active {
		if k.len <= c.t.Chunk/shortChunks {
			load++
		} else {
			load += shortChunks
		}
	}
	return load < c.copyLimit()*shortChunks
}

// copyChunk creates the chunkCopy for n bytes at off, and requests the lock on that range. The copy to the replica
// being resynced begins when the lock is granted.
func (c *Core) copyChunk(rs *resync, kind copyKind, off, n int64) *chunkCopy {
	k := &chunkCopy{kind: kind, rs: rs, off: off, len: n}
	// The copy changes only the joiner, so clients may read the range from the members meanwhile. The shared lock lets
	// them, and only keeps writes out.
	c.lockChunk(k, false)
	return k
}

// lockChunk adds a copy to its resync, and requests the lock on its range.
func (c *Core) lockChunk(k *chunkCopy, exclusive bool) {
	k.rs.active = append(k.rs.active, k)
	phys := int64(c.p.Physical)
	c.arrival++

	k.span = rangeLock{lo: k.off &^ (phys - 1), hi: (k.off + k.len + phys - 1) &^ (phys - 1), exclusive: exclusive,
		order: c.arrival, copy: k}
	c.rangeLocks.add(&k.span)
	if k.span.blockers == 0 {
		c.grantedLocks.push(&k.span)
	}
}

// beginCopy starts a copy whose range is locked now, or starts it again after a failure.
func (c *Core) beginCopy(k *chunkCopy) {
	if k.rs != c.rs {
		c.copyDone(k, ErrStopped)
		return
	}
	from := c.healthySlots(c.members &^ k.readFailed)
	if from == 0 && c.members&^k.readFailed == 0 {
		c.resyncChunkUnreadable(k)
		return
	}
	if from == 0 || !c.passRegionGate(k.off, k.len) {
		c.waitingCopies.push(k)
		return
	}
	k.lost, k.read, k.writing = 0, 0, false
	m := bit(lowestSlot(from))
	if k.kind == resyncing && !k.rs.empty {
		m |= bit(k.rs.slot)
	}
	k.targets = m
	// A short chunk is short because just that part of its region was written.
	c.beginComparison(k, m, k.len < c.t.Chunk || !k.rs.lastChunkEqual)
}

// unparkCopies tries again to start everything else that waits: copies, the repair, a chunk of the scrub, and those of
// the flatten.
func (c *Core) unparkCopies() {
	k := c.waitingCopies
	c.waitingCopies = chunkCopyQueue{}
	for k.head != nil {
		c.beginCopy(k.pop())
	}
	c.unparkRepair()
	c.unparkScrub()
	c.unparkFlatten()
}

// resyncRead is called when a chunk was read. It writes to the joiner the blocks in which the joiner differs from the
// member that was read.
func (c *Core) resyncRead(k *chunkCopy) {
	rs := k.rs
	if rs != c.rs {
		c.copyDone(k, ErrStopped)
		return
	}
	if k.lost.has(rs.slot) && c.abortResync(peer.ErrLost) {
		c.copyDone(k, ErrStopped)
		return
	}
	got := k.read & c.members
	if got == 0 {
		c.beginCopy(k) // try another member
		return
	}
	if k.stage != askingBytes {
		c.digestsAnswered(k, k.targets, got)
		return
	}
	k.writing = true
	want := k.bufs[lowestSlot(got)]
	// The joiner's bytes are unknown if it could not read them, or if its digests have shown that they differ.
	have, known := k.bufs[rs.slot], k.read.has(rs.slot)
	// An empty joiner was not read, and is treated as all zeros. Its only other data is what clients have written since
	// the resync began, and the member that was read has that data, too.
	if rs.empty {
		have, known = block.Get(len(want)), true
		clear(have)
	}
	// If space was reserved for a chunk that is all zeros, write the zeros: that frees the space again.
	if k.kind == sealing || k.reserved && block.IsZero(want) {
		known = false
	}
	if known && bytes.Equal(have, want) {
		if rs.empty {
			block.Put(have)
		}
		c.copyDone(k, nil)
		return
	}
	if !c.markCopy(k) {
		if rs.empty {
			block.Put(have)
		}
		c.waitingCopies.push(k)
		return
	}
	c.writeDiffering(k, rs.slot, want, have, known)
	if rs.empty {
		block.Put(have)
	}
}

// markCopy sets the write-intent bits of a copy's regions, as for a write, and gives the copy its sequence number. The
// seal, the last block that a resync copies, always gets a new number.
func (c *Core) markCopy(k *chunkCopy) bool {
	first, last := c.regionRange(k.off, k.len)
	wasClean := c.regions[first] == nil
	seq, ok := c.setIntentBits(k.off, k.len, false)
	if !ok {
		return false
	}
	if e := c.regions[first]; k.narrowed && k.len < c.t.Chunk && (wasClean || e.onlyCopied) {
		// A joiner that is killed has all of its active regions compared again. So a region into which only a few
		// blocks are copied becomes clean at once.
		e.onlyCopied, e.lastWriteAt = true, c.now-c.overdueAge()
		if e.list == &c.hot {
			e.unlink()
			c.hot.pushBack(e)
		}
	}
	if k.kind == sealing {
		c.seq++
		seq = c.seq
		for i := first; i <= last; i++ {
			c.regions[i].seq = seq
		}
	}
	k.seq = seq
	return true
}

// resyncWritten finishes a chunk when the replica being resynced has answered all its writes. If one of them has
// failed, it aborts the resync.
func (c *Core) resyncWritten(k *chunkCopy) {
	rs := k.rs
	c.endRegionWrite(k.off, k.len)
	if rs != c.rs {
		c.copyDone(k, ErrStopped)
		return
	}
	if k.kind != sealing { // the seal is written although the joiner has these bytes
		rs.copied += k.copied
	}
	// The seal only records a sequence number, and a replica does that even if it has no space for the write.
	if k.full != 0 && (k.kind == sealing || rs.postponeRefusal()) {
		k.full = 0
	}
	if bad := k.lost | k.writeFailed | k.full; bad != 0 {
		err := peer.ErrLost
		switch {
		case k.full != 0:
			err = peer.ErrNoSpace
		case k.writeFailed != 0:
			err = peer.ErrMedium
		}
		c.abortResync(err)
		c.copyDone(k, ErrStopped)
		return
	}
	c.copyDone(k, nil)
}

// endResyncChunk ends a copy to the joiner, and unlocks its range.
func (c *Core) endResyncChunk(k *chunkCopy, err error) {
	c.rangeLocks.release(&k.span, &c.grantedLocks)
	rs := k.rs
	for i, a := range rs.active {
		if a == k {
			rs.active = append(rs.active[:i], rs.active[i+1:]...)
			break
		}
	}
	if rs == c.rs && err == nil && k.kind == sealing {
		rs.phase = joining
	}
}
