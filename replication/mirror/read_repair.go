package mirror

import (
	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// readRepair is a read repair: it replaces a range that is unreadable or corrupt on one member with the bytes of other
// members (invariant 16). It reads the range from that member block by block. If a block cannot be read, the repair
// reads it from another member, and writes it to the bad one. The repair locks its range exclusively, from the first
// read to the answer of the last write (invariant 3). Like a write under way it keeps its regions from being
// reconciled.
type readRepair struct {
	slot   int       // the bad member
	off    int64     // where the range begins: a multiple of a block
	end    int64     // where it ends: a multiple of a block, or the end of the volume
	span   rangeLock // locks the range
	marked bool      // the write-intent bits of its regions are set
	seq    peer.Seq  // the sequence number of the intent bits
	at     int64     // the present block
	step   repairStep
	buf    []byte
	tried  slotMask // members that cannot read the present block
	absent bool     // a member that may have the present block could not be asked
	// marksBadMember says that the read of the present block from the bad member gives it a corruption mark.
	marksBadMember bool

	notice *Notice // covers the last blocks, which had the same outcome; reported when the outcome changes

	isVerification bool // no read has failed, so blocks that are known to be unreadable are not reported again
}

// repairStep says what is being done with the present block.
type repairStep uint8

const (
	probing  repairStep = iota // it is read from the bad member: perhaps it is good
	fetching                   // it is read from another member
	storing                    // it is written to the bad member
)

// maxQueuedRepairs is how many ranges may wait for a read repair. Further ranges are dropped; a later read or a scrub
// finds them again.
const maxQueuedRepairs = 64

// repairRange is a range that a member could not read.
type repairRange struct {
	slot     int
	off, end int64

	isVerification bool
}

// queueRepair puts a range that a member could not read on the list of those to be repaired.
func (c *Core) queueRepair(i int, off, n int64) {
	if c.ended || c.draining || !c.members.has(i) {
		return
	}
	step := c.compareBlockSize()
	off, end := off/step*step, min((off+n+step-1)/step*step, c.p.Volume.Size)
	for ; off < end; off += c.t.Chunk - off%c.t.Chunk {
		r := repairRange{slot: i, off: off, end: min(end, off+c.t.Chunk-off%c.t.Chunk)}
		for _, o := range c.repairQueue {
			if o.slot == i && o.off <= r.off && r.end <= o.end {
				r.end = r.off
			}
		}
		if m := c.repair; m != nil && m.slot == i && m.at <= r.off && r.end <= m.end {
			r.end = r.off
		}
		if r.end > r.off && len(c.repairQueue) < maxQueuedRepairs {
			c.repairQueue = append(c.repairQueue, r)
		}
	}
}

// pumpRepair begins the next repair, if none is under way.
func (c *Core) pumpRepair() {
	if c.draining {
		c.repairQueue = nil
	}
	for c.repair == nil && len(c.repairQueue) > 0 && c.opened {
		r := c.repairQueue[0]
		c.repairQueue = c.repairQueue[1:]
		if !c.members.has(r.slot) {
			continue
		}
		c.arrival++
		phys := int64(c.p.Physical)
		m := &readRepair{slot: r.slot, off: r.off, end: r.end, at: r.off, isVerification: r.isVerification}
		m.span = rangeLock{lo: r.off &^ (phys - 1), hi: (r.end + phys - 1) &^ (phys - 1), exclusive: true,
			order:  c.arrival,
			repair: m}
		c.repair = m
		c.rangeLocks.add(&m.span)
		if m.span.blockers == 0 {
			c.grantedLocks.push(&m.span)
		}
	}
}

// beginRepair starts the repair once its range is locked. If it cannot start now, for example because its region is
// being reconciled, unparkRepair calls beginRepair again later.
func (c *Core) beginRepair(m *readRepair) {
	s := &c.slots[m.slot]
	if c.ended || c.draining || !c.members.has(m.slot) || !s.up || s.failed {
		c.endRepair(m)
		return
	}
	if c.point.holdsWrites || !c.passRegionGate(m.off, m.end-m.off) {
		c.repairWaits = true
		return
	}
	seq, ok := c.setIntentBits(m.off, m.end-m.off, false)
	if !ok {
		c.repairWaits = true
		return
	}
	m.marked, m.seq = true, seq
	m.buf = block.Get(int(c.compareBlockSize()))
	c.probeBadMember(m)
}

// unparkRepair tries again to start the repair that waits.
func (c *Core) unparkRepair() {
	if c.repairWaits {
		c.repairWaits = false
		c.beginRepair(c.repair)
	}
}

// blockLen returns the length of the present block.
func (m *readRepair) blockLen(c *Core) int64 { return min(c.compareBlockSize(), m.end-m.at) }

// probeBadMember reads the next block from the member that is being repaired, to find out whether the block is good
// there.
func (c *Core) probeBadMember(m *readRepair) {
	if m.at >= m.end {
		c.endRepair(m)
		return
	}
	m.step, m.tried, m.absent = probing, bit(m.slot), false

	// A corruption mark costs flushes, so a member gets none while another one is likely to repair it.
	m.marksBadMember = m.isVerification || c.members.isSingle()
	c.sendRepairCall(m, m.slot, peer.Read)
}

// sendRepairCall sends a read or a write of the present block to a member.
func (c *Core) sendRepairCall(m *readRepair, i int, kind peer.Kind) {
	k := c.send(i, forRepair, kind)
	k.repair, k.Off, k.Len = m, m.at, m.blockLen(c)
	if kind != peer.Zero {
		k.Data = m.buf[:k.Len]
	}
	if kind != peer.Read {
		k.Seq, k.Durable, k.Repair = m.seq, c.durableToStore(), true
		return
	}

	k.Repair = m.step == fetching || m.marksBadMember
}

// repairAnswered takes a member's answer to a read or write of the repair, and does the next step.
func (c *Core) repairAnswered(k *call, o outcome) {
	m, i := k.repair, int(k.slot)
	if c.ended || !c.members.has(m.slot) || o == sessionLost && i == m.slot {
		c.endRepair(m)
		return
	}
	switch {
	case m.step == probing && o == succeeded:
		c.repairOthersIfListed(m)
		c.unlistReadable(m.at, m.blockLen(c))
		m.at += m.blockLen(c)
		c.probeBadMember(m)
	case m.step == storing && o == succeeded:
		c.noteRepair(m, Repaired, nil)
		// Queue repairs for the other members that could not read the block either. This is done only now that a good
		// copy was found: otherwise the repairs of two bad members would trigger each other for ever.
		for j := range c.slots {
			if j != m.slot && m.tried.has(j) {
				c.queueRepair(j, m.at, m.blockLen(c))
			}
		}
		m.at += m.blockLen(c)
		c.probeBadMember(m)
	// The member could not write the good bytes: its pool is full, or its disk does not take them. If the disk has
	// failed and there is another member, this one has to leave the in-sync set.
	case m.step == storing:
		c.noteRepair(m, RepairFailed, k.Err)
		if o == mediumError {
			c.failMember(m.slot, peer.ErrMedium)
		}
		c.endRepair(m)
	case m.step == fetching && o == succeeded:
		c.unlistReadable(m.at, m.blockLen(c))
		m.step = storing
		kind := peer.Write
		if block.IsZero(m.buf[:m.blockLen(c)]) {
			kind = peer.Zero
		}
		c.sendRepairCall(m, m.slot, kind)
	case o == sessionLost:
		m.tried |= bit(i)
		m.absent = true
		c.fetchGoodBlock(m)
	default:
		m.tried |= bit(i)
		c.fetchGoodBlock(m)
	}
}

// fetchGoodBlock reads the present block from the next one of the other members. Their data is correct, because they
// are in sync and no write to the block is under way.
func (c *Core) fetchGoodBlock(m *readRepair) {
	m.step = fetching
	from := c.healthySlots(c.members &^ m.tried)
	if from != 0 {
		c.sendRepairCall(m, lowestSlot(from), peer.Read)
		return
	}
	if !m.marksBadMember { // After a crash, its bytes would be the only ones that seem valid.
		m.step, m.marksBadMember = probing, true
		c.sendRepairCall(m, m.slot, peer.Read)
		return
	}
	if !m.absent && c.members&^m.tried == 0 {
		if !m.isVerification || !c.isListed(m.at, m.blockLen(c)) {
			c.noteRepair(m, Unreadable, nil)
		}
		c.listUnreadable(m.at, m.blockLen(c))
		// All members were asked, so the others need no repair of this block.
		c.repairQueue = deleteRepairs(c.repairQueue, m.at, m.at+m.blockLen(c))
	}
	m.at += m.blockLen(c)
	c.probeBadMember(m)
}

// noteRepair notes the outcome of the present block, for the report of a scrub and for a Notice.
func (c *Core) noteRepair(m *readRepair, code NoticeCode, err error) {
	if c.scrub != nil {
		switch code {
		case Repaired:
			c.scrub.rep.Repaired += m.blockLen(c)
		case Unreadable:
			c.scrub.noteUnreadable(block.Extent{Off: m.at, Len: m.blockLen(c)}, c.t.Chunk)
		}
	}
	if n := m.notice; n != nil && n.Code == code && n.Off+n.Len == m.at {
		n.Len += m.blockLen(c)
		return
	}
	c.reportRepair(m)
	n := &Notice{Code: code, Node: c.slots[m.slot].node, Off: m.at, Len: m.blockLen(c), Err: err}
	for i := range c.slots {
		if code == Unreadable && c.members.has(i) {
			n.Nodes = append(n.Nodes, c.slots[i].node)
		}
	}
	if code == Repaired && c.scrub != nil {
		n.ScrubBegan = c.scrub.rep.Began
	}
	m.notice = n
}

// reportRepair reports the outcome of the last blocks, which was the same for all of them.
func (c *Core) reportRepair(m *readRepair) {
	if m.notice != nil {
		c.report(*m.notice)
		m.notice = nil
	}
}

// deleteRepairs returns the list l without the repairs that lie entirely within the range [off, end).
func deleteRepairs(l []repairRange, off, end int64) []repairRange {
	keep := l[:0]
	for _, r := range l {
		if r.off < off || r.end > end {
			keep = append(keep, r)
		}
	}
	return keep
}

// endRepair ends the repair, and unlocks its range.
func (c *Core) endRepair(m *readRepair) {
	c.reportRepair(m)
	if m.marked {
		c.endRegionWrite(m.off, m.end-m.off)
	}
	block.Put(m.buf)
	m.buf = nil
	c.repair, c.repairWaits = nil, false
	c.rangeLocks.release(&m.span, &c.grantedLocks)
	c.rescan = true
}

// startSalvage continues a read that has failed on every member, perhaps at a different bad block on each. It reads the
// range block by block, each block from a member that can read it. So only a block that no member can read is a medium
// error (invariant 16). startSalvage returns false if reading block by block cannot help.
func (c *Core) startSalvage(p *part) bool {
	if p.salvage || p.q.op == mapOp || c.members.isSingle() || p.len <= c.compareBlockSize() {
		return false
	}
	p.salvage, p.at, p.tried = true, p.off, 0
	return c.salvageNext(p)
}

// salvageLen returns the length of the next block of a salvage: the block-by-block retry of a read that has failed on
// every member.
func (c *Core) salvageLen(p *part) int64 {
	step := c.compareBlockSize()
	return min(step-p.at%step, p.off+p.len-p.at)
}

// salvageNext reads the next block of a block-by-block retry, from a member on which this block has not failed yet. It
// fails the read if the block has failed on all members. It returns false if the remaining members are unreachable.
func (c *Core) salvageNext(p *part) bool {
	left := c.members &^ p.tried
	if left == 0 {
		c.failPart(p, block.ErrMedium)
		return true
	}
	from := c.readableSlots(left)
	if from == 0 {
		p.salvage, p.tried = false, 0 // read the whole range again when a member is back
		return false
	}
	p.inFlight++
	k := c.send(lowestSlot(from), forPart, peer.Read)
	n := c.salvageLen(p)
	k.part, k.Off, k.Len, k.Data = p, p.at, n, p.data[p.at-p.off:][:n]
	return true
}

// salvageAnswered takes the answer to a read of salvageNext. It returns false if the part has to wait for a member to
// come back.
func (c *Core) salvageAnswered(p *part, i int, o outcome) bool {
	switch o {
	case succeeded:
		p.at += c.salvageLen(p)
		p.tried = 0
		if p.at >= p.off+p.len {
			c.ackPart(p)
			return true
		}
	case sessionLost:
		p.salvage, p.tried = false, 0
		return false
	default:
		p.tried |= bit(i)
	}
	return c.salvageNext(p)
}
