package replica

import (
	"slices"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/replication/peer"
	"github.com/pmsapp/pmsapp/replication/replica/stream"
)

// This file fills the holes ahead of a stream with zeros, so that the flushes of its writes need not commit the journal
// of the file system. DESIGN.md, "Zeros ahead", argues why they overwrite nothing.

const (
	// maxZeroedBurst is the most that a stream may write for each flush. Beyond that, writing everything twice costs a
	// disk more than the journal does.
	maxZeroedBurst = 256 << 10
	// zeroStep is how many zeros are written at once. The file system may hold up other writes to the file meanwhile.
	zeroStep = 1 << 20
)

// zeroClaim reserves ranges for zeros. Writes that overlap them wait.
type zeroClaim struct {
	ranges []block.Extent
	done   chan struct{} // closed when no zeros are in flight any more
}

// covers reports whether a command overlaps the claim, which may be nil.
func (z *zeroClaim) covers(c *peer.Call) bool {
	return z != nil && block.Overlaps(z.ranges, block.Extent{Off: c.Off, Len: c.Len})
}

// gainsFromZeros reports whether a write to a hole costs a slow flush more. The caller holds the use lock.
func (r *replica) gainsFromZeros() bool {
	p := r.snapshots.maintainer.pool

	return r.journalsAllocations && p != nil && p.window.IsSlow()
}

// wantsZeros reports whether the holes of a window are worth filling. A move would only have to copy the zeros.
func (r *replica) wantsZeros(w stream.Window) bool {
	return w.IsFlushed && !w.IsOverwrite && w.Burst <= maxZeroedBurst && r.gainsFromZeros() && !r.isMoving()
}

// writeZerosAhead fills the holes of a window. It does not flush, because the stream's next write does, and a hole
// reads the same.
func (r *replica) writeZerosAhead(w stream.Window) error {
	candidates := r.holesToFill(w.Extent)
	if len(candidates) == 0 {
		r.mu.Lock()
		r.ahead.streams.NoteNoHoles(w)
		r.mu.Unlock()

		return nil
	}

	return r.fillHoles(candidates)
}

// fillHoles writes zeros to those parts of a sorted list that are still holes once they are claimed.
func (r *replica) fillHoles(candidates []block.Extent) error {
	claim := r.claimForZeros(candidates)
	defer r.releaseZeroClaim(claim)

	zeros := block.Get(int(min(block.TotalLen(candidates), zeroStep)))
	defer block.Put(zeros)
	clear(zeros)

	for _, claimed := range claim.ranges {
		for _, hole := range r.holesToFill(claimed) { // A write may have filled a candidate before the claim.
			for off := hole.Off; off < hole.End(); off += zeroStep {
				err := r.data.WriteAt(zeros[:min(zeroStep, hole.End()-off)], off)
				if err != nil {
					return err
				}
			}
		}
	}

	return nil
}

// holesToFill returns the whole blocks of a range that are holes of the data file. It leaves out lost blocks, those
// with unverified checksums, and those that a clone reads from its source.
func (r *replica) holesToFill(x block.Extent) []block.Extent {
	data, err := r.dataExtents(x.Off, x.End(), sumBlock, 0)
	if err != nil {
		return nil
	}

	return unitsWhere(block.Subtract([]block.Extent{x}, data), sumBlock, func(off, end int64) bool {
		return r.sums.IsVerified(off, end) && (r.allocation == nil || r.allocation.holdsRange(off, end-off))
	})
}

// claimForZeros claims those parts of a sorted list that no write in progress touches. There is one claim at a time.
func (r *replica) claimForZeros(list []block.Extent) *zeroClaim {
	r.mu.Lock()
	defer r.mu.Unlock()

	written := block.Union(slices.Clone(r.ahead.writes))
	r.ahead.zeroing = &zeroClaim{ranges: block.Subtract(list, written), done: make(chan struct{})}

	return r.ahead.zeroing
}

func (r *replica) releaseZeroClaim(claim *zeroClaim) {
	r.mu.Lock()
	r.ahead.zeroing = nil
	r.mu.Unlock()

	close(claim.done)
}

// addWrite keeps later claims away from the range of a write, until removeWrite is called.
func (a *aheadState) addWrite(c *peer.Call) {
	a.writes = append(a.writes, block.Extent{Off: c.Off, Len: c.Len})
}

func (a *aheadState) removeWrite(c *peer.Call) {
	i, last := slices.Index(a.writes, block.Extent{Off: c.Off, Len: c.Len}), len(a.writes)-1
	a.writes[i] = a.writes[last]
	a.writes = a.writes[:last]
}
