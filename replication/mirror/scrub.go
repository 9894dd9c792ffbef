package mirror

import (
	"encoding/binary"
	"time"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// ScrubRequest says how a scrub is to be done.
type ScrubRequest struct {
	Rate int64     `json:"Rate"` // at most this many bytes of the volume in a second
	Now  time.Time `json:"Now"`  // the present time, for the report
	// Request is the id of the command that has asked for the scrub; "" if a scrub was simply due.
	Request string `json:"Request"`
	// Resume is the cursor of an interrupted scrub that is to be continued, with its Request; nil: a new scrub begins.
	Resume *catalog.ScrubCursor `json:"Resume,omitempty"`
}

// ScrubReport says what a scrub has found. Bytes are counted in whole blocks of 4096 bytes, or of Params.Physical if
// that is more.
type ScrubReport struct {
	Began   time.Time `json:"Began"`   // nothing was read before this time
	Ended   time.Time `json:"Ended"`   // nothing was read after this time; zero while the scrub is under way
	Request string    `json:"Request"` // the id of the command that asked for the scrub, if any
	Bytes   int64     `json:"Bytes"`   // bytes that were read, over all replicas
	// Repaired counts bytes that a replica could not read, or that did not match their checksum, and that were replaced
	// by those of another replica.
	Repaired   int64 `json:"Mended"`
	Unreadable int64 `json:"Unreadable"` // bytes that no replica can read
	// Differing counts bytes that matched their checksums on each replica, and yet differed. They were made equal.
	Differing int64   `json:"Differing"`
	Seconds   float64 `json:"Seconds"` // how long the scrub has run, without its interruptions
	Stopped   error   `json:"Stopped"` // why the scrub ended early; nil if it reached the end of the volume
	// Pools has the pools whose replicas were read completely. It is set when the scrub reaches the end.
	Pools []ids.Pool `json:"Pools,omitempty"`
}

// ScrubStatus is the progress of a scrub.
type ScrubStatus struct {
	Done   int64       `json:"Done"` // bytes of the volume that were read, or have no data, out of Total
	Total  int64       `json:"Total"`
	Report ScrubReport `json:"Report"` // what was found so far
	// Marks says how far each replica was read.
	Marks []catalog.ScrubMark `json:"Marks,omitempty"`
}

// scrub reads everything that is allocated on the members, checks it against its checksums, and compares the members
// (invariant 16). It does one chunk at a time, and meanwhile locks the chunk's range against writes. If a member
// cannot read some bytes, or they do not match their checksums, they are replaced by those of another member
// (read_repair.go). If members differ, their region becomes dirty, and the reconciliation makes them equal.
type scrub struct {
	rate     int64  // bytes of the volume in a second
	cursor   int64  // offset of the next chunk
	begin    int64  // offset at which the present window begins (a part whose allocation is known)
	end      int64  // offset at which the window ends
	inFlight int    // members that were asked for the extents of the next window, and have not answered
	failed   bool   // a member could not answer: all members are asked again
	chunks   []bool // which chunks of the window have data on some member
	// The field allocated says, for a clone, which chunks of the window some member has allocated. nil stands for all
	// chunks.
	allocated   []bool
	chunk       *scrubChunk   // the one that is being read; nil: none
	repeatedEnd int64         // end offset of the chunk that is being read again after a repair
	at          time.Duration // the next step does not begin before this time
	began       time.Duration // when this mirror began or resumed the scrub
	beganAt     time.Time     // the same instant, by the leader's clock
	rep         ScrubReport

	unreadable []block.Extent // what repairs have found in the chunk that is being read again
	countedEnd int64          // the report has the unreadable bytes before this offset

	marks scrubMarks
	asked scrubReaders // the members that were asked about the window
	holes int64        // how many bytes before end had nothing to read
	// isReconciling says that differences were found which may not be reconciled yet. None lies before differsAt.
	isReconciling bool
	differsAt     int64
}

// scrubChunk is a chunk that a scrub reads on all members.
type scrubChunk struct {
	sc       *scrub
	off, len int64                   // bytes
	span     rangeLock               // locks the range
	from     scrubReaders            // the members that are asked for their checksums
	inFlight int                     // how many members have not answered
	lost     bool                    // a member was lost: the chunk is read again later
	bad      bool                    // the bytes of some member did not match their checksums, or could not be read
	sums     [maxSlots][]peer.Digest // for each block
}

const (
	// scrubRetry is the pause before a step of a scrub is tried again that has failed.
	scrubRetry = time.Second
	// scrubCatchUp is how far a scrub may lag behind its rate, and still make up for that by shorter pauses.
	scrubCatchUp = 100 * time.Millisecond
)

// StartScrub begins or resumes a scrub in the background. A Notice with the code Scrubbed reports its end. StartScrub
// returns ErrBusy if a scrub is under way, or if the mirror drains or has ended.
func (c *Core) StartScrub(o ScrubRequest) error {
	if c.ended || c.draining || c.scrub != nil || o.Rate <= 0 {
		return ErrBusy
	}
	c.scrub = &scrub{rate: o.Rate, at: c.now, began: c.now, beganAt: o.Now,
		rep: ScrubReport{Began: o.Now, Request: o.Request}}
	if o.Resume != nil {
		c.scrub.resume(o.Resume, c.p.Volume.Size)
	}
	c.runPending()
	return nil
}

// StopScrub stops the scrub, if there is one.
func (c *Core) StopScrub() {
	c.endScrub(ErrStopped)
	c.runPending()
}

// endScrub ends the scrub, and reports what it has found. The parameter why is nil if the scrub has reached the end of
// the volume.
func (c *Core) endScrub(why error) {
	sc := c.scrub
	if sc == nil {
		return
	}
	c.scrub = nil
	// End a chunk that still waits for its region to be reconciled. scrubWaits holds only one chunk, and must be free
	// for the next scrub.
	if k := c.scrubWaits; k != nil {
		c.scrubWaits = nil
		c.endScrubChunk(k)
	}
	rep := c.scrubReport(sc)
	rep.Stopped, rep.Ended = why, sc.beganAt.Add(c.now-sc.began)
	if rep.Ended.Before(rep.Began) { // the leader that began the scrub had a clock that was ahead
		rep.Ended = rep.Began
	}
	if why == nil {
		rep.Pools = sc.marks.wholePools(c.p.Volume.Size)
		c.scrubbed = &rep // the report is never changed from here on, so others may keep it
	}
	c.report(Notice{Code: Scrubbed, Scrub: &rep})
}

// pumpScrub continues the scrub, if there is one. It starts to check the next chunk that has data, or queries the
// extents of the next range. At the end of the volume it ends the scrub.
func (c *Core) pumpScrub() {
	sc := c.scrub
	if sc == nil || !c.opened {
		return
	}
	if c.draining {
		c.endScrub(ErrStopped)
		return
	}
	// Wait for pending read repairs, too. Otherwise the scrub could overflow the repair queue, which drops what does
	// not fit.
	if sc.chunk != nil || sc.inFlight > 0 || c.now < sc.at || c.repair != nil || len(c.repairQueue) > 0 {
		return
	}
	sc.isReconciling = sc.isReconciling && c.demand.n+c.backlog.n > 0
	c.rewindScrub(sc)
	passedFrom := sc.cursor
	sc.passHoles(c.t.Chunk)
	c.verifyListed(passedFrom, sc.cursor-passedFrom)
	c.rewindScrub(sc) // a member that has come since the query may have data where the others have holes
	if sc.cursor < sc.end {
		if off, n := sc.cursor, min(c.t.Chunk, sc.end-sc.cursor); c.budgetAllows(ForScrub, n) {
			sc.cursor += n
			c.scrubRange(sc, off, n)
		}
		return
	}
	if sc.cursor >= c.p.Volume.Size {
		c.endScrub(nil)
		return
	}
	c.scrubLookUp(sc)
}

// scrubRange creates the scrubChunk for n bytes at off, and requests a shared lock on that range. The check begins when
// the lock is granted.
func (c *Core) scrubRange(sc *scrub, off, n int64) {
	phys := int64(c.p.Physical)
	c.arrival++
	k := &scrubChunk{sc: sc, off: off, len: n}
	k.span = rangeLock{lo: off &^ (phys - 1), hi: (off + n + phys - 1) &^ (phys - 1), order: c.arrival, scrub: k}
	sc.chunk = k
	c.rangeLocks.add(&k.span)
	if k.span.blockers == 0 {
		c.grantedLocks.push(&k.span)
	}
}

// beginScrub asks all members for the checksums of a chunk. If the members may differ there, the chunk waits until
// they are equal.
func (c *Core) beginScrub(k *scrubChunk) {
	if k.sc != c.scrub || c.ended {
		c.endScrubChunk(k)
		return
	}
	if !c.passRegionGate(k.off, k.len) {
		c.scrubWaits = k
		return
	}
	k.from = c.scrubReaders()
	for i := range c.slots {
		if k.from.slots.has(i) {
			k.inFlight++
			c.askForScrub(k, i)
		}
	}
	if k.inFlight == 0 {
		c.retryScrubChunk(k)
	}
}

// askForScrub has the member in slot i read a chunk. Members are compared by digests, because equal CRCs do not prove
// equal bytes. A lone member is not asked for digests, which would make it accept its suspect blocks.
func (c *Core) askForScrub(k *scrubChunk, i int) {
	kind := peer.Checksums
	if !k.from.slots.isSingle() {
		kind = peer.Digests
	}

	p := c.send(i, forScrub, kind)
	p.scrub, p.Off, p.Len = k.sc, k.off, k.len
	if kind == peer.Digests {
		p.Grain, p.Background = sumBlock, true
	}
}

// digestsOf returns what a member has answered for each block of a chunk.
func digestsOf(p *call) []peer.Digest {
	digests := p.Digests
	for _, crc := range p.Checksums {
		var d peer.Digest
		binary.BigEndian.PutUint32(d[:], crc)
		digests = append(digests, d)
	}

	return digests
}

// unparkScrub tries again to begin the scrub's chunk that waits for its region to be reconciled, if there is one.
func (c *Core) unparkScrub() {
	if k := c.scrubWaits; k != nil {
		c.scrubWaits = nil
		c.beginScrub(k)
	}
}

// scrubAnswered takes a member's answer to a query of the scrub. When all members have answered about a chunk, it
// compares their checksums.
func (c *Core) scrubAnswered(p *call, o outcome) {
	sc, i := p.scrub, int(p.slot)
	if p.Kind == peer.Extents || p.Kind == peer.AllocatedExtents {
		c.scrubExtents(sc, p, o)
		return
	}
	k := sc.chunk
	k.inFlight--
	switch {
	case o == sessionLost || !c.members.has(i):
		k.lost = true
	case o != succeeded:
		c.report(Notice{Code: MediumError, Node: c.slots[i].node, Off: k.off, Len: k.len, Err: p.Err})
		c.queueRepair(i, k.off, k.len)
		k.bad = true
	default:
		k.sums[i] = digestsOf(p)
		c.verifyListed(k.off, k.len) // Only a repair removes a corruption mark.
		c.unlistReadable(k.off, k.len)
	}
	if k.inFlight > 0 {
		return
	}
	if sc != c.scrub || c.ended {
		c.endScrubChunk(k)
		return
	}
	if k.lost {
		c.retryScrubChunk(k)
		return
	}
	// A member could not read its bytes, or they did not match their checksums, so the members could not be compared.
	// Read the chunk again after it was repaired.
	if end := k.off + k.len; k.bad && sc.repeatedEnd != end {
		sc.repeatedEnd = end
		sc.cursor = k.off
		c.endScrubChunk(k)
		return
	}
	sc.rep.Bytes += k.len * int64(countSlots(k.from.slots))
	sc.countUnreadable(k)
	c.compareSums(k)
	sc.marks.pass(&k.from, k.off, k.off+k.len)
	// The pause counts from when this chunk was due, so the time for reading it is part of the pause.
	sc.at = max(sc.at, c.now-scrubCatchUp) + time.Duration(float64(k.len)/float64(sc.rate)*float64(time.Second))
	c.endScrubChunk(k)
}

// retryScrubChunk has a chunk read again later, from the members that are in reach then.
func (c *Core) retryScrubChunk(k *scrubChunk) {
	k.sc.cursor = k.off
	k.sc.at = c.now + scrubRetry
	c.endScrubChunk(k)
}

// endScrubChunk ends a chunk, and unlocks its range.
func (c *Core) endScrubChunk(k *scrubChunk) {
	k.sc.chunk = nil
	c.rangeLocks.release(&k.span, &c.grantedLocks)
}

// compareSums compares the members' checksums of a chunk, block by block. The chunk was locked against writes, so the
// checksums should be equal. Differences are reported, and their regions are queued for reconciliation.
func (c *Core) compareSums(k *scrubChunk) {
	first := -1
	var nodes []ids.Node
	for i := range c.slots {
		if k.sums[i] == nil {
			continue
		}
		nodes = append(nodes, c.slots[i].node)
		if first < 0 {
			first = i
		}
	}
	if first < 0 {
		return
	}
	var n Notice
	var worse slotMask
	var again []int64 // offsets of blocks whose regions have to be reconciled
	for b := range k.sums[first] {
		at := k.off + int64(b)*sumBlock
		if c.unreadable > 0 && c.touchesUnreadable(at, min(sumBlock, k.off+k.len-at), false) {
			// No member could read this block earlier, so the members may well differ there. Now they can read it.
			again = append(again, at)
			continue
		}
		differs := false
		for i := range c.slots {
			differs = differs || k.sums[i] != nil && (b >= len(k.sums[i]) || k.sums[i][b] != k.sums[first][b])
		}
		if !differs {
			continue
		}
		end := min(at+sumBlock, k.off+k.len)
		k.sc.rep.Differing += end - at
		if n.Len == 0 {
			n = Notice{Code: ReplicasDiffer, Off: at, Nodes: nodes}
		}
		n.Len = end - n.Off
		again, worse = append(again, at), worse|k.outvoted(b)
	}
	if sc := k.sc; len(again) > 0 && (!sc.isReconciling || k.off < sc.differsAt) {
		sc.isReconciling, sc.differsAt = true, k.off
	}
	for _, off := range again {
		c.noteDifference(off, worse)
	}
	if n.Len > 0 {
		c.report(n)
	}
}

// sumBlock is the length of the block, in bytes, for which a scrub compares one digest.
const sumBlock = 4096

// noteDifference is called if members differ in a block. It makes the region of the block dirty, so that it is
// reconciled. The parameter worse is the set of members that differ from the majority; the reconciliation avoids
// copying from them.
func (c *Core) noteDifference(off int64, worse slotMask) {
	idx, _ := c.regionRange(off, 1)
	e := c.regions[idx]
	if e == nil {
		e = c.newRegion(idx)
	}
	c.seq++
	e.seq = c.seq // a new number makes each copy mark the region before it changes a byte (invariant 12)
	e.lessPreferred |= worse
	c.makeDirty(e)
}

// countSlots returns how many slots m has.
func countSlots(m slotMask) (n int) {
	for ; m != 0; m &= m - 1 {
		n++
	}
	return n
}

// scrubStatus describes the progress of the scrub, or returns nil if there is none.
func (c *Core) scrubStatus() *ScrubStatus {
	sc := c.scrub
	if sc == nil {
		return nil
	}
	return &ScrubStatus{Done: sc.cursor, Total: c.p.Volume.Size, Report: c.scrubReport(sc), Marks: sc.durableMarks()}
}

// scrubReport returns the report so far.
func (c *Core) scrubReport(sc *scrub) ScrubReport {
	rep := sc.rep
	rep.Seconds += (c.now - sc.began).Seconds()
	return rep
}
