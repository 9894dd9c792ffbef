package mirror

import "github.com/pmsapp/pmsapp/replication/peer"

// window is a part of the volume for which a resync finds out which chunks have data to copy. There are at most two:
// the chunks of one are being copied while the members are asked about the next one.
type window struct {
	base, end int64 // offsets
	inFlight  int   // calls that ask for the extents of the window, and have no answer yet
	failed    bool  // a call for extents has failed: all of them are made again
	complete  bool  // all calls are answered: chunks can be used
	chunks    []chunkContent
	holes     int64           // how many bytes right before base were holes
	unwritten int64           // how many bytes of missed regions the resync leaves out between the last window and base
	isSkip    bool            // the members are only asked where the holes end, and the window ends there
	allocated allocatedChunks // only if the joiner reads the source of a clone
}

// chunkContent says what is known of the content of a chunk.
type chunkContent uint8

const (
	hole     chunkContent = iota // there is no data, neither on the member nor on the joiner: nothing is copied
	data                         // there may be data: the chunk is copied
	reserved                     // there is data, and the joiner was asked to reserve space for some of it
)

// lookAhead chooses the next range of the volume to resync (a window), and asks the replicas which parts of it have
// data. The query overlaps with the copying of the present window.
func (c *Core) lookAhead(rs *resync) {
	if rs.nextWindow == nil {
		w, at := new(window), int64(0)
		if rs.window != nil {
			at, w.holes = rs.window.end, rs.window.holesAtEnd()
		}
		skipLen := skipLenAfter(w.holes)
		var known bool
		if w.base, w.end, known = c.nextMissedRange(rs, at, max(c.t.Window, skipLen)); !known {
			return
		}
		w.unwritten = c.wantedBytes(rs, at, w.base)
		w.isSkip = skipLen > 0 && w.end-w.base > c.t.Window
		rs.nextWindow = w
	}
	if w := rs.nextWindow; !w.complete && w.inFlight == 0 && w.base < c.p.Volume.Size {
		c.lookUpExtents(rs, w)
	}
}

// lookUpExtents asks for the extents of a window: the parts that have data. If the window is short, it is treated as
// data without asking.
func (c *Core) lookUpExtents(rs *resync, w *window) {
	from := c.healthySlots(c.members)
	if from == 0 || c.demand.n+c.backlog.n > 0 {
		return
	}
	n := w.end - w.base
	w.chunks = make([]chunkContent, (n+c.t.Chunk-1)/c.t.Chunk)
	w.failed = false
	if rs.want != nil && n < c.t.Lookup {
		for i := range w.chunks {
			w.chunks[i] = data
		}
		w.complete = true
		return
	}
	ask := func(i int) {
		w.inFlight++
		k := c.send(i, forExtents, peer.Extents)
		k.rs, k.win, k.Off, k.Len = rs, w, w.base, n
		// For an empty joiner the extents have to be exact, because it reserves space for every extent that is reported
		// as data.
		if !rs.empty {
			k.Grain = c.t.Chunk
		}
		if w.isSkip {
			k.MaxExtents = 1
		}
	}
	ask(lowestSlot(from))
	if !rs.empty {
		ask(rs.slot)
	}
	if rs.linked {
		c.queryAllocated(rs, w, from)
	}
}

// extentsAnswered takes the answer to lookUpExtents, and notes which chunks of the window have data on the queried
// member or on the replica being resynced.
func (c *Core) extentsAnswered(k *call, o outcome) {
	rs, w := k.rs, k.win
	w.inFlight--
	if rs != c.rs {
		return
	}
	if o != succeeded {
		if int(k.slot) == rs.slot {
			c.abortResync(k.Err)
			return
		}
		// The member could not list its extents. After a lost session the query is repeated. After any other error the
		// whole window is treated as data, and copied.
		if o != sessionLost {
			k.Extents = append(k.Extents[:0], peer.Extent{Off: k.Off, Len: k.Len})
		} else {
			w.failed = true
		}
	}
	if k.Kind == peer.AllocatedExtents {
		w.allocated.noteExtents(k, int(k.slot) == rs.slot, c.t.Chunk)
		k.Extents = nil
	}
	for _, x := range k.Extents {
		lo, hi := max(x.Off, k.Off), min(x.Off+x.Len, k.Off+k.Len)
		is := data
		if o == succeeded && rs.empty && !w.isSkip && hi-lo >= c.t.Reserve {
			is = reserved
			r := c.send(rs.slot, forReserve, peer.Reserve)
			r.Off, r.Len = lo, hi-lo
		}
		for at := (lo - k.Off) / c.t.Chunk; lo < hi && at*c.t.Chunk < hi-k.Off; at++ {
			w.chunks[at] = max(w.chunks[at], is)
		}
	}
	w.complete = w.inFlight == 0 && !w.failed
	if w.complete && rs.linked {
		w.skipShared()
	}
	if w.complete && w.isSkip {
		w.endSkipAtData(c.t.Chunk)
	}
	if w.complete {
		rs.total -= w.holeBytes(c.t.Chunk)
	}
}

// holeBytes returns how many bytes of the window lie in chunks that are holes. The parameter chunk is their size.
func (w *window) holeBytes(chunk int64) (n int64) {
	for at := w.base; at < w.end; at += chunk {
		if w.chunks[(at-w.base)/chunk] == hole {
			n += min(chunk, w.end-at)
		}
	}

	return n
}
