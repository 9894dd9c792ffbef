package mirror

import (
	"time"

	"github.com/pmsapp/pmsapp/replication/peer"
)

// FlattenStatus is the progress of a flatten.
type FlattenStatus struct {
	Done   int64 `json:"Done"` // bytes of the volume that were looked at, out of Total
	Total  int64 `json:"Total"`
	Copied int64 `json:"Copied"` // bytes of the volume that replicas have copied from their source
	// Left counts bytes that a replica could not copy, because no member can read them. The replica still needs its
	// source for them.
	Left int64 `json:"Left"`
}

// flatten makes every member of a clone copy what it still reads from its source (the snapshot that the clone began
// as). Each member copies inside its own pool, so no data crosses the network. Its chunks in flight share flushes.
// Like every copy it locks each chunk's range against writes, and like a write it sets the write-intent bits of the
// chunk's regions. The content does not change, so clients may read it meanwhile.
type flatten struct {
	cursor    int64           // offset of the next chunk
	begin     int64           // start of the window, the range whose allocation is known
	end       int64           // offset at which the window ends
	lookUpLen int64           // how many bytes the members are asked about next
	inFlight  int             // members that were asked about the next window, and have not answered
	failed    bool            // a member could not answer: all members are asked again
	chunks    []bool          // which chunks of the window some member still reads from its source
	active    int             // how many chunks are being copied
	again     []*flattenChunk // chunks before cursor that have to be copied once more
	at        time.Duration   // the next step does not begin before this time
	status    FlattenStatus
}

// flattenChunk is a chunk that the members copy from their source.
type flattenChunk struct {
	fl       *flatten
	off, len int64     // bytes
	span     rangeLock // locks the range
	marked   bool      // the write-intent bits of its regions are set
	seq      peer.Seq  // the sequence number of the intent bits
	inFlight int       // members that have not answered
	lost     bool      // a member was lost: the chunk is copied again later
	bad      bool      // a member could not read its source
	full     bool      // the pool of a member has no space
	repaired bool      // a member could not read its source before, and a repair was tried
}

// flattenChunkLen is the length of a chunk, in bytes. It is a multiple of the unit in which a clone allocates space.
const flattenChunkLen = maxChunk

// maxFlattenExtents is how many allocated extents a member reports at a time.
const maxFlattenExtents = 4096

// StartFlatten begins to make the members independent of their source. The effect FlattenDone reports the end.
// StartFlatten returns ErrBusy if a flatten is under way, or if the mirror drains or has ended.
func (c *Core) StartFlatten() error {
	if c.ended || c.draining || c.flatten != nil {
		return ErrBusy
	}
	c.flatten = &flatten{at: c.now, lookUpLen: scrubWindow}
	c.runPending()
	return nil
}

// StopFlatten stops the flatten, if there is one. What the members have copied stays copied.
func (c *Core) StopFlatten() {
	c.endFlatten(ErrStopped)
	c.runPending()
}

// endFlatten ends the flatten. The parameter why is nil if the flatten has reached the end of the volume.
func (c *Core) endFlatten(why error) {
	if c.flatten == nil {
		return
	}
	st := *c.flattenStatus()
	c.flatten = nil
	c.unparkFlatten() // This ends the chunks that wait.
	c.emit(Effect{Kind: FlattenDone, Flatten: st, Err: why})
}

// flattenStatus describes the progress of the flatten, or returns nil if there is none.
func (c *Core) flattenStatus() *FlattenStatus {
	if c.flatten == nil {
		return nil
	}
	st := c.flatten.status
	st.Done, st.Total = c.flatten.cursor, c.p.Volume.Size
	return &st
}

// pumpFlatten continues the flatten, if there is one. It starts to copy the next chunks that a member still reads from
// the clone's source, or queries the allocation of the next range. At the end of the volume it ends the flatten.
func (c *Core) pumpFlatten() {
	fl := c.flatten
	if fl == nil || !c.opened {
		return
	}
	if c.draining {
		c.endFlatten(ErrStopped)
		return
	}
	// Wait for pending read repairs, too: a chunk that could not be read is copied again only after its repair.
	if fl.inFlight > 0 || c.now < fl.at || c.repair != nil || len(c.repairQueue) > 0 {
		return
	}

	for {
		for fl.cursor < fl.end && !fl.chunks[(fl.cursor-fl.begin)/flattenChunkLen] {
			fl.cursor = min(fl.cursor+flattenChunkLen, fl.end)
		}

		switch {
		case fl.active >= c.copyLimit():
			return
		case len(fl.again) > 0:
			k := fl.again[0]
			if !c.budgetAllows(ForFlatten, k.len) {
				return
			}
			fl.again = fl.again[1:]
			c.lockFlattenChunk(&flattenChunk{fl: fl, off: k.off, len: k.len, repaired: k.repaired})
		case fl.cursor < fl.end:
			n := min(flattenChunkLen, fl.end-fl.cursor)
			if !c.budgetAllows(ForFlatten, n) {
				return
			}
			c.lockFlattenChunk(&flattenChunk{fl: fl, off: fl.cursor, len: n})
			fl.cursor += n
		case fl.cursor < c.p.Volume.Size:
			c.flattenLookUp(fl)
			return
		default:
			if fl.active == 0 {
				c.endFlatten(nil)
			}
			return
		}
	}
}

// flattenLookUp asks every member which parts of the next window it has allocated, and so does not read from the
// source. All members must be in reach: a flatten that leaves one of them out would have to be repeated for it.
func (c *Core) flattenLookUp(fl *flatten) {
	if c.healthySlots(c.members) != c.members {
		fl.at = c.now + scrubRetry
		return
	}
	n := min(fl.lookUpLen, c.p.Volume.Size-fl.cursor)
	fl.chunks = make([]bool, (n+flattenChunkLen-1)/flattenChunkLen)
	fl.failed = false
	query := &flattenChunk{fl: fl, off: fl.cursor, len: n}
	for i := range c.slots {
		if c.members.has(i) {
			fl.inFlight++
			k := c.send(i, forFlatten, peer.AllocatedExtents)
			k.flatten, k.Off, k.Len, k.Strict = query, fl.cursor, n, true // includes earlier failed copies
			k.MaxExtents = maxFlattenExtents
		}
	}
}

// flattenExtents takes a member's list of allocated extents. Each chunk that the extents do not fully cover is noted as
// still to be copied from the clone's source.
func (c *Core) flattenExtents(p *call, o outcome) {
	query, fl := p.flatten, p.flatten.fl
	fl.inFlight--
	if o != succeeded {
		fl.failed = true
	}
	at := p.Off // everything before it is allocated on the member, or was noted in chunks
	note := func(end int64) {
		for ; at < end; at += flattenChunkLen - (at-p.Off)%flattenChunkLen {
			fl.chunks[(at-p.Off)/flattenChunkLen] = true
		}
	}
	for _, x := range p.Extents {
		note(min(x.Off, p.Off+p.Len))
		at = max(at, x.Off+x.Len)
	}
	note(p.Off + p.Len)
	if n := len(p.Extents); n >= maxFlattenExtents { // The last extent of a full list covers all the rest.
		query.len = min(query.len, (p.Extents[n-1].Off-p.Off)/flattenChunkLen*flattenChunkLen)
	}
	switch {
	case fl.inFlight > 0 || fl != c.flatten:
	case fl.failed:
		fl.at = c.now + scrubRetry
	default:
		fl.enterWindow(query.off, query.len)
	}
}

// enterWindow makes a range the present window of the flatten, once all members have reported which parts of it they
// have allocated. Each query costs a member two flushes for its holes, so the next one is longer if this window has
// little to copy.
func (fl *flatten) enterWindow(off, n int64) {
	fl.begin, fl.end = off, off+n

	var toCopy int64
	for _, isShared := range fl.chunks {
		if isShared {
			toCopy += flattenChunkLen
		}
	}

	if toCopy < scrubWindow {
		fl.lookUpLen = min(2*fl.lookUpLen, maxSkipLen)
	} else {
		fl.lookUpLen = max(fl.lookUpLen/2, scrubWindow)
	}
}

// lockFlattenChunk requests a shared lock on the range of a chunk. The copy begins when the lock is granted.
func (c *Core) lockFlattenChunk(k *flattenChunk) {
	phys := int64(c.p.Physical)
	c.arrival++
	k.span = rangeLock{lo: k.off &^ (phys - 1), hi: (k.off + k.len + phys - 1) &^ (phys - 1), order: c.arrival,
		flatten: k}
	k.fl.active++
	c.rangeLocks.add(&k.span)
	if k.span.blockers == 0 {
		c.grantedLocks.push(&k.span)
	}
}

// beginFlatten makes all members copy a chunk, once its range is locked. The chunk waits while the members may differ
// there, and while writes are held for a snapshot point.
func (c *Core) beginFlatten(k *flattenChunk) {
	if k.fl != c.flatten || c.ended {
		c.endFlattenChunk(k)
		return
	}
	if c.point.holdsWrites || !c.passRegionGate(k.off, k.len) {
		c.flattenWaits = append(c.flattenWaits, k)
		return
	}
	if c.healthySlots(c.members) != c.members {
		c.retryFlattenChunk(k)
		return
	}
	seq, ok := c.setIntentBits(k.off, k.len, false)
	if !ok {
		c.flattenWaits = append(c.flattenWaits, k)
		return
	}
	k.marked, k.seq = true, seq
	for i := range c.slots {
		if c.members.has(i) {
			k.inFlight++
			c.flattening++
			p := c.send(i, forFlatten, peer.Flatten)
			p.flatten, p.Off, p.Len, p.KeepReserve = k, k.off, k.len, true
			p.Seq, p.Durable = k.seq, c.durableToStore()
		}
	}
}

// unparkFlatten tries again to begin the chunks that beginFlatten had to postpone.
func (c *Core) unparkFlatten() {
	waiting := c.flattenWaits
	c.flattenWaits = nil
	for _, k := range waiting {
		c.beginFlatten(k)
	}
}

// flattenAnswered takes a member's answer to a query or a command of the flatten.
func (c *Core) flattenAnswered(p *call, o outcome) {
	if p.Kind == peer.AllocatedExtents {
		c.flattenExtents(p, o)
		return
	}
	k, i := p.flatten, int(p.slot)
	k.inFlight--
	c.flattening--
	switch {
	case o == succeeded || !c.members.has(i):
	case o == poolFull:
		k.full = true
	case o == mediumError:
		c.report(Notice{Code: MediumError, Node: c.slots[i].node, Off: k.off, Len: k.len, Err: p.Err})
		c.queueRepair(i, k.off, k.len)
		k.bad = true
	default:
		k.lost = true
	}
	if k.inFlight == 0 {
		c.flattenChunkDone(k)
	}
}

// flattenChunkDone is called when all members have answered the Flatten command for a chunk. It counts the chunk's
// bytes, schedules a retry, or aborts the flatten because a pool is full.
func (c *Core) flattenChunkDone(k *flattenChunk) {
	fl := k.fl
	switch {
	case fl != c.flatten || c.ended:
		c.endFlattenChunk(k)
	case k.full:
		c.endFlattenChunk(k)
		c.endFlatten(peer.ErrNoSpace)
	case k.lost:
		c.retryFlattenChunk(k)
	// A member could not read its source. Another member may have the bytes: copy the chunk again after it was
	// repaired.
	case k.bad && !k.repaired:
		k.repaired, fl.again = true, append(fl.again, k)
		c.endFlattenChunk(k)
	case k.bad:
		fl.status.Left += k.len
		c.endFlattenChunk(k)
	default:
		fl.status.Copied += k.len
		c.endFlattenChunk(k)
	}
}

// retryFlattenChunk has a chunk copied again later, when all members are in reach.
func (c *Core) retryFlattenChunk(k *flattenChunk) {
	k.fl.again, k.fl.at = append(k.fl.again, k), c.now+scrubRetry
	c.endFlattenChunk(k)
}

// endFlattenChunk ends a chunk, and unlocks its range.
func (c *Core) endFlattenChunk(k *flattenChunk) {
	if k.marked {
		c.endRegionWrite(k.off, k.len)
	}
	k.fl.active--
	c.rangeLocks.release(&k.span, &c.grantedLocks)
}
