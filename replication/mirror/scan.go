package mirror

import (
	"bytes"
	"time"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// scan copies what the joiner (the replica that a resync brings back) may lack, one window of the volume after the
// other. While one window is copied, the members are asked which parts of the next one have data.
func (c *Core) scan(rs *resync) {
	for {
		for len(rs.pieces) > 0 {
			if len(rs.active) > 0 {
				return
			}
			c.nextPiece(rs)
		}
		if rs.now != nil && !c.scanWindow(rs, rs.now) {
			c.lookAhead(rs)
			return
		}
		c.lookAhead(rs)
		switch w := rs.next; {
		case w.base >= c.p.Volume.Size:
			rs.cursor = w.base
			if len(rs.active) > 0 {
				return
			}
			if rs.unreadable.n > 0 {
				c.abortResync(&rs.unreadable)
				return
			}
			// From here on every write waits for the joiner's answer, too. Writes that were sent before may be
			// acknowledged without it, so they have to finish first.
			rs.phase = waitAcked
			c.required = true
			c.barrier()
			c.rescan = true
			return
		case !w.complete:
			return
		default:
			rs.cursor, rs.now, rs.next = w.base, w, nil
		}
	}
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
		}
		rs.cursor += n
		rs.looked += n
		rs.meter.add(c.now, rs.looked, rs.total)
	}
	return rs.cursor >= w.end
}

// These say how active clients are. Less than busyAfter after a client's last request, the next one is probably about
// to come. After idleAfter the volume counts as idle.
const (
	busyAfter = 10 * time.Millisecond
	idleAfter = time.Second
)

// mayCopy tells whether a further chunk may begin. A client's next request may have to wait until the chunks under way
// are done, so fewer of them are copied at a time while clients are active.
func (c *Core) mayCopy(rs *resync) bool {
	most := c.t.Resyncers
	switch {
	case c.live > 0:
		most = 1
	case c.now-c.askedAt < busyAfter:
		most = min(most, 2)
	case c.now-c.askedAt < idleAfter:
		most = max(most/2, 1)
	}
	return len(rs.active) < most
}

// copyChunk makes a copy, and queues it for the lock on its range.
func (c *Core) copyChunk(rs *resync, kind copyKind, off, n int64) *copier {
	k := &copier{kind: kind, rs: rs, off: off, len: n}
	rs.active = append(rs.active, k)
	phys := int64(c.p.Physical)
	c.arrival++
	// The copy changes only the joiner, so clients may read the range from the members meanwhile. The shared lock lets
	// them, and only keeps writes out.
	k.span = span{lo: off &^ (phys - 1), hi: (off + n + phys - 1) &^ (phys - 1), order: c.arrival, copy: k}
	c.order.enter(&k.span)
	if k.span.blockers == 0 {
		c.ready.push(&k.span)
	}
	return k
}

// beginCopy starts a copy whose range is locked now, or starts it again after a failure.
func (c *Core) beginCopy(k *copier) {
	if k.rs != c.rs {
		c.copyDone(k, ErrStopped)
		return
	}
	from := c.sound(c.members &^ k.bad)
	if from == 0 && c.members&^k.bad == 0 {
		c.noMemberReads(k)
		return
	}
	if from == 0 || !c.gate(k.off, k.len) {
		c.waiting.push(k)
		return
	}
	k.lost, k.read, k.writing = 0, 0, false
	m := bit(lowest(from))
	if k.kind == resyncing && !k.rs.empty {
		m |= bit(k.rs.slot)
	}
	k.targets = m
	c.readCopies(k, m)
}

// unparkCopies tries again to start everything else that waits: copies, the mend, and a chunk of the scrub or of the
// flatten.
func (c *Core) unparkCopies() {
	k := c.waiting
	c.waiting = copierList{}
	for k.head != nil {
		c.beginCopy(k.pop())
	}
	c.unparkMend()
	c.unparkScrub()
	c.unparkFlatten()
}

// resyncRead is called when a chunk was read. It writes to the joiner the blocks in which the joiner differs from the
// source.
func (c *Core) resyncRead(k *copier) {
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
	k.writing = true
	want := k.bufs[lowest(got)]
	have, known := k.bufs[rs.slot], !rs.empty && !k.bad.has(rs.slot) // what the joiner cannot read is written anew
	// An empty joiner was not read. It has only zeros, and what clients have written since the resync began; the
	// source has the latter, too.
	if rs.empty {
		have, known = block.Get(len(want)), true
		clear(have)
	}
	// If space was reserved for a chunk that is all zeros, write the zeros: that frees the space again.
	if k.kind == sealing || k.reserved && allZero(want) {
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
		c.waiting.push(k)
		return
	}
	c.writeDiffering(k, rs.slot, want, have, known)
	if rs.empty {
		block.Put(have)
	}
}

// markCopy marks the regions of a copy, as for a write, and gives the copy the number that it has to carry. The seal,
// the last block that a resync copies, always gets a new number.
func (c *Core) markCopy(k *copier) bool {
	seq, ok := c.mark(k.off, k.len, false)
	if !ok {
		return false
	}
	if k.kind == sealing {
		c.seq++
		seq = c.seq
		first, last := c.touched(k.off, k.len)
		for i := first; i <= last; i++ {
			c.regions[i].seq = seq
		}
	}
	k.seq = seq
	return true
}

// resyncWritten is called when the joiner has answered all writes of a chunk.
func (c *Core) resyncWritten(k *copier) {
	rs := k.rs
	c.unmark(k.off, k.len)
	if rs != c.rs {
		c.copyDone(k, ErrStopped)
		return
	}
	if k.kind != sealing { // the seal is written although the joiner has these bytes
		rs.copied += k.copied
	}
	if bad := k.lost | k.medium | k.full; bad != 0 {
		err := peer.ErrLost
		switch {
		case k.full != 0:
			err = peer.ErrNoSpace
		case k.medium != 0:
			err = peer.ErrMedium
		}
		c.abortResync(err)
		c.copyDone(k, ErrStopped)
		return
	}
	c.copyDone(k, nil)
}

// chunkCopied ends a copy to the joiner, and unlocks its range.
func (c *Core) chunkCopied(k *copier, err error) {
	c.order.leave(&k.span, &c.ready)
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
