package replica

import (
	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/replication/peer"
	"github.com/pmsapp/pmsapp/replication/replica/vfs"
)

// This file frees the space that small Zero commands have emptied together (DESIGN.md, "Giving space back"). That
// changes no byte, so errors are ignored: the space stays until the next Zero or scrub.

// freeEmptyEnds frees the units at both ends of a range, if they have only zeros.
func (r *replica) freeEmptyEnds(off, n int64) {
	r.freeEmptyUnit(off)
	r.freeEmptyUnit(off + n - 1)
}

// freeIfEmpty is given bytes that a scrub has read. Earlier releases have left units with only zeros, and hosts may
// write zeros as data.
func (r *replica) freeIfEmpty(b []byte, off int64) {
	if block.IsZero(b) {
		r.freeEmptyEnds(off, int64(len(b)))
	}
}

// freeEmptyUnit frees the unit with the byte at off, if the pool is on a block device and the unit has only zeros. The
// checksums spare the read of a unit that has data. They also keep a unit whose data was lost for its repair.
func (r *replica) freeEmptyUnit(off int64) {
	f := vfs.UnitsOf(r.data)
	if f == nil || !f.IsAllocated(off) {
		return
	}

	unit := f.Unit()
	off -= off % unit

	hasData := false
	err := r.sums.EachLostBlock(off, min(off+unit, r.spec.Size), func(peer.Extent) bool {
		hasData = true
		return false
	})

	if err == nil && !hasData {
		_ = f.FreeIfZero(off)
	}
}

// freeEmptyBlock punches a block whose last sectors with data were just zeroed. The caller has locked it (LockEdges).
func (r *replica) freeEmptyBlock(e *partialBlock) {
	if block.IsZero(e.bytes) {
		_ = r.data.Zero(e.index*sumBlock, int64(len(e.bytes)))
	}
}
