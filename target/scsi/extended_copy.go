package scsi

import (
	"bytes"
	"sync"
	"sync/atomic"

	gotgt "github.com/gostor/gotgt/pkg/scsi"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/reservation"
)

// copyChunk is how many bytes an EXTENDED COPY reads and writes at a time. It needs no other memory.
const copyChunk = 1 << 20

// copyRange is a segment of an EXTENDED COPY with its source and destination devices resolved. Its n bytes lie within
// both devices. If source and destination overlap on one device, the direction of the copy is chosen as in memmove.
// If the field backwards is set, the range is copied from its end to its beginning.
type copyRange struct {
	from, to  block.Device
	units     [2]*LU // the units that had these devices when the copy began
	src, dst  int64
	n         int64
	backwards bool
	segment   int  // number of the segment in the parameter list
	block     uint // block size of the destination, as a power of two
}

// hasLostDevice tells whether one of the units has lost its device since the copy began. The copy must then submit no
// further requests; command.hasLostDevice says why.
func (g *copyRange) hasLostDevice() bool {
	return g.units[0].state.Load().dev != g.from || g.units[1].state.Load().dev != g.to
}

// copyOperation is an EXTENDED COPY in progress. It reads a chunk, writes it, and goes on with the next one.
type copyOperation struct {
	x           *Nexus
	c           *command
	id          uint32 // the list identifier
	lid4        bool   // the command was EXTENDED COPY(LID4)
	keepsResult bool   // the result is kept for RECEIVE COPY RESULTS
	segments    int
	ranges      []copyRange // the ranges that are still to be copied
	size        int64       // bytes of one chunk

	pendingAdvances atomic.Int32 // calls of advance that have not been dealt with
	req             block.Request
	buf             []byte
	done            int64 // bytes of the first range that were copied
	n               int64 // bytes of the present chunk
	writes          deferredWrites

	mu         sync.Mutex   // guards progressed
	progressed copyProgress // the progress that RECEIVE COPY RESULTS reports
}

// extendedCopy checks the parameter list of an EXTENDED COPY (SPC-4 6.4, 6.5) and starts the copy. The command is
// answered only when everything is copied, or the copy has failed.
func (x *Nexus) extendedCopy(c *command) (sense, bool) {
	t := c.task
	length := dataOutLength(kCopy, t.CDB, 0, c.st)
	t.Moved = int64(length)
	if length == 0 {
		c.completeGood()
		return sense{}, false
	}
	if length > maxCopyList || uint64(len(t.DataOut)) < length {
		return illegalRequest(gotgt.ASC_PARAMETER_LIST_LENGTH_ERR), true
	}
	lid4, _ := copyFormat(t.CDB)
	list, s := parseCopyList(t.DataOut, lid4)
	if s != (sense{}) {
		return s, true
	}
	k := &copyOperation{x: x, c: c, id: list.id, lid4: lid4, keepsResult: !list.discard, segments: len(list.segments),
		size: copyChunk}
	if s := k.resolveSegments(list); s != (sense{}) {
		return s, true
	}
	if c.unit.lu.state.Load() != c.st {
		// The unit's state has changed since the command arrived. resolveSegments may therefore have found devices of a
		// newer epoch, which this command must not use (invariant 8, fence).
		setDeviceError(t, block.ErrEnded, false)
		t.Done(t)
		return sense{}, false
	}
	if s := k.copies().begin(k); s != (sense{}) {
		return s, true
	}
	k.buf = block.Get(int(k.size))
	k.req.Done = func(*block.Request) { k.advance() }
	t.Stop, t.Interrupt = k.writes.stop, k.writes.interrupt
	k.addProgress(0, 0)
	k.advance()
	return sense{}, false
}

// resolveSegments finds the logical units and turns the segments into ranges. It checks the whole list before anything
// is copied.
func (k *copyOperation) resolveSegments(l copyList) sense {
	found := make([]unit, len(l.targets))
	for i, t := range l.targets { // A unit that no segment uses may be missing.
		found[i] = k.x.findByDesignator(t)
	}
	for i, g := range l.segments {
		aborted := func(asc uint16) sense { return sense{key: gotgt.COPY_ABORTED, asc: asc, segment: uint16(i)} }
		if int(g.from) >= len(found) || int(g.to) >= len(found) || found[g.from].lu == nil || found[g.to].lu == nil {
			return aborted(ascUnreachable)
		}
		from, to := found[g.from].lu, found[g.to].lu
		a, b := from.state.Load(), to.state.Load()
		own := k.c.unit.lu
		switch {
		case from == own && a.dev == nil || to == own && b.dev == nil:
			return standby()
		case a.dev == nil || b.dev == nil || !found[g.to].hasServicePing(b):
			// Another node serves the unit that this descriptor names, or did until a moment ago. The unit that
			// received the command is ready, so NOT READY would be wrong: the host would look for another path. After
			// this refusal the host falls back to copying the blocks with READ and WRITE.
			return aborted(ascUnreachable)
		case hasWrongBlockSize(l.targets[g.from], a) || hasWrongBlockSize(l.targets[g.to], b):
			return invalidParm()
		}
		if s, fixed := found[g.to].writeProtected(); fixed {
			return s
		}
		if !k.c.enterOtherUnit(found[g.from], reservation.Read) || !k.c.enterOtherUnit(found[g.to], reservation.Write) {
			return aborted(ascThirdParty) // another nexus has a reservation
		}
		r, s := rangeOf(g, a, b)
		if s != (sense{}) {
			s.segment = uint16(i)
			return s
		}
		r.segment, r.block, r.units = i, b.shift, [2]*LU{from, to}
		r.backwards = from == to && r.src < r.dst && r.dst < r.src+r.n
		if r.n > 0 {
			k.ranges = append(k.ranges, r)
			k.size = min(k.size, a.geo.MaxLen, b.geo.MaxLen)
		}
	}
	return sense{}
}

func hasWrongBlockSize(t copyTarget, st *luState) bool {
	return t.block != 0 && t.block != uint32(st.geo.Logical)
}

// rangeOf converts a segment's block addresses to byte offsets; a is the state of the unit that is read, and b of the
// unit that is written. If the segment goes beyond the end of a unit, the copy is refused before it begins.
func rangeOf(g copySegment, a, b *luState) (r copyRange, s sense) {
	counted := a
	if g.ofTarget {
		counted = b
	}
	r = copyRange{from: a.dev, to: b.dev, n: int64(g.n << counted.shift)}
	if r.n > maxSegmentLength {
		return r, invalidParm()
	}
	if r.n%int64(a.geo.Logical) != 0 || r.n%int64(b.geo.Logical) != 0 {
		return r, sense{key: gotgt.COPY_ABORTED, asc: ascInexact}
	}
	na, nb := uint64(r.n)>>a.shift, uint64(r.n)>>b.shift
	if g.source > a.count || na > a.count-g.source || g.target > b.count || nb > b.count-g.target {
		return r, sense{key: gotgt.COPY_ABORTED, asc: 0}
	}
	r.src, r.dst = int64(g.source<<a.shift), int64(g.target<<b.shift)
	return r, s
}

// findByDesignator finds the unit with the NAA designator in a target descriptor. If the nexus has no such unit, the
// field lu of the result is nil.
func (x *Nexus) findByDesignator(t copyTarget) unit {
	if t.code != gotgt.INQ_CODE_BIN || t.kind != gotgt.DESG_NAA {
		return unit{}
	}
	x.mu.RLock()
	defer x.mu.RUnlock()
	for _, u := range x.units {
		if bytes.Equal(u.lu.id.NAA(), t.name) {
			return u
		}
	}
	return unit{}
}

// advance continues a copy after a request has completed. If a request completes synchronously within Submit, its Done
// calls advance recursively. The inner call then only increments pendingAdvances, and the outer call does the work, so
// that the stack does not grow.
func (k *copyOperation) advance() {
	if k.pendingAdvances.Add(1) != 1 {
		return
	}
	for {
		k.step()
		if k.pendingAdvances.Add(-1) == 0 {
			return
		}
	}
}

// step handles the end of the last request and submits the next one.
func (k *copyOperation) step() {
	r := &k.req
	if r.Err != nil {
		k.end(r.Err, r.Op != block.Read)
		return
	}
	if r.Op == block.Read {
		k.addProgress(0, 1)
		k.write()
		return
	}
	if r.Op != 0 {
		k.done += k.n
		if k.done == k.ranges[0].n {
			k.ranges, k.done = k.ranges[1:], 0
		}
		k.addProgress(k.n, 1)
	}
	if len(k.ranges) == 0 {
		k.end(nil, false)
		return
	}
	g := &k.ranges[0]
	if g.hasLostDevice() {
		k.end(block.ErrNotBegun, false)
		return
	}
	k.n = min(k.size, g.n-k.done)
	r.Op, r.Off, r.Len, r.Data = block.Read, g.src+k.chunkOffset(), k.n, k.buf[:k.n]
	g.from.Submit(r)
}

// chunkOffset returns the offset of the present chunk in its range.
func (k *copyOperation) chunkOffset() int64 {
	if g := &k.ranges[0]; g.backwards {
		return g.n - k.done - k.n
	}
	return k.done
}

// write writes the chunk that was read. For a chunk of zeros it submits a block.Zero request instead, so that unmapped
// blocks stay unmapped at the destination.
func (k *copyOperation) write() {
	r, g := &k.req, &k.ranges[0]
	r.Op, r.Off = block.Write, g.dst+k.chunkOffset()
	if block.IsZero(r.Data) {
		r.Op, r.Data = block.Zero, nil
	}
	if err := k.writes.submit(g.to, r, g.hasLostDevice); err != nil {
		k.end(err, true)
	}
}
