package replica

import (
	"sync"

	"github.com/pmsapp/pmsapp/internal/poolspace"
)

// minLoan is the smallest loan for which a merge is divided into passes. It is also kept back from all loans, because
// a pool on a block device rounds up to whole units.
const minLoan = 2 << 20

// mergeLoans counts the space that the merges of all replicas in a pool may take for a while.
type mergeLoans struct {
	mu    sync.Mutex // guards bytes
	bytes int64
}

// borrowSpace implements undo.Options.BorrowSpace. A merge gets at most half of what is left, so it does not keep the
// merges of other replicas waiting.
func (r *replica) borrowSpace(want int64) (granted int64, giveBack func()) {
	size, free, err := r.disk.Usage(r.dir)
	p := r.snapshots.maintainer.pool
	if err != nil || p == nil {
		return want, func() {} // If the disk has failed, the merge finds that out.
	}

	if p.isDirectory() {
		free += p.bounds().Margin() // A merge frees space, also at a bound.
	}

	loans := &p.mergeLoans
	loans.mu.Lock()
	defer loans.mu.Unlock()

	granted = min(want, (poolspace.SpaceForMerges(size, free)-loans.bytes-minLoan)/2)
	if granted < min(want, minLoan) {
		return 0, func() {}
	}

	loans.bytes += granted
	return granted, func() {
		loans.mu.Lock()
		defer loans.mu.Unlock()

		loans.bytes -= granted
	}
}
