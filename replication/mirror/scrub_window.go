package mirror

import "github.com/pmsapp/pmsapp/replication/peer"

// scrubWindow is how much of the volume the members are asked about at a time, to find out what is allocated, in bytes.
// After many holes they are asked about more (resync_skip_holes.go).
const scrubWindow = 64 << 20

// scrubLookUp asks every member in reach which parts of the next window are allocated. In a skip they are only asked
// where the first such part begins. A member then reports all the rest of the range as allocated.
func (c *Core) scrubLookUp(sc *scrub) {
	sc.asked = c.scrubReaders()
	from := sc.asked.slots
	if from == 0 {
		sc.at = c.now + scrubRetry
		return
	}
	n := min(max(scrubWindow, skipLenAfter(sc.holes)), c.p.Volume.Size-sc.cursor)
	most := int64(0)
	if n > scrubWindow {
		most = 1
	}
	sc.chunks = make([]bool, (n+c.t.Chunk-1)/c.t.Chunk)
	sc.failed, sc.allocated = false, nil
	if c.maySkipShared(from) {
		sc.allocated = make([]bool, len(sc.chunks))
	}
	for i := range c.slots {
		if from.has(i) {
			sc.inFlight++
			k := c.send(i, forScrub, peer.Extents)
			k.scrub, k.Off, k.Len, k.Grain, k.MaxExtents = sc, sc.cursor, n, c.t.Chunk, most
		}
		if from.has(i) && sc.allocated != nil {
			sc.inFlight++
			k := c.send(i, forScrub, peer.AllocatedExtents)
			k.scrub, k.Off, k.Len, k.MaxExtents = sc, sc.cursor, n, most
		}
	}
}

// scrubExtents takes a member's answer to the query for the parts of the next window that have data.
func (c *Core) scrubExtents(sc *scrub, p *call, o outcome) {
	sc.inFlight--
	if o != succeeded {
		sc.failed = true
	}
	found := sc.chunks
	if p.Kind == peer.AllocatedExtents {
		found = sc.allocated
	}
	for i := range chunksIn(p, c.t.Chunk) {
		found[i] = true
	}
	switch {
	case sc.inFlight > 0 || sc != c.scrub:
	case sc.failed:
		sc.at = c.now + scrubRetry
	default:
		sc.enterWindow(p.Off, p.Len, c.t.Chunk)
	}
}

// enterWindow makes n bytes at off the present window, once all members have answered. A skip ends before its first
// chunk that may have to be read, and an ordinary window follows there.
func (sc *scrub) enterWindow(off, n, chunk int64) {
	sc.holes += n
	if first := sc.nextToRead(0); first < int64(len(sc.chunks)) {
		if sc.holes = 0; n > scrubWindow {
			n = first * chunk
		}
	}
	sc.begin, sc.end = off, off+n
}

// nextToRead returns the number of the window's first chunk from i on that has to be read, or the number of its chunks
// if there is none.
func (sc *scrub) nextToRead(i int64) int64 {
	for i < int64(len(sc.chunks)) && !(sc.chunks[i] && (sc.allocated == nil || sc.allocated[i])) {
		i++
	}
	return i
}

// passHoles moves the cursor to the next chunk of the window that has to be read, or to the end of the window.
func (sc *scrub) passHoles(chunk int64) {
	if sc.cursor >= sc.end {
		return
	}
	if to := min(sc.begin+sc.nextToRead((sc.cursor-sc.begin)/chunk)*chunk, sc.end); to > sc.cursor {
		sc.marks.pass(&sc.asked, sc.cursor, to)
		sc.cursor = to
	}
}
