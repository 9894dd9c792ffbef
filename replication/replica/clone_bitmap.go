package replica

import (
	"fmt"
	"math/bits"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/pmsapp/pmsapp/replication/peer"
	"github.com/pmsapp/pmsapp/replication/replica/groupcommit"
	"github.com/pmsapp/pmsapp/replication/replica/vfs"
)

// allocationBitmap records which chunks of a clone are allocated: stored in the clone's replica itself. All others are
// read from its source, the snapshot point in the same pool from which the clone was made. Each chunk of
// peer.CloneChunk bytes has a bit, which copy-on-write sets, and which is never cleared. If copy-on-write cannot read a
// block from the source, it puts the block on the bad-block list. Reads of a listed block still go to the source,
// although its chunk is allocated, until the block is written or repaired. DESIGN.md, "Clones", argues why that is
// right.
//
// The file consists of blocks with two slots (package record), whose content is a sequence of 64-bit words.
// The first badListWords of them are the bad-block list, and the others are the bitmap. docs/dev/FORMATS.md draws the
// file.
type allocationBitmap struct {
	f        vfs.File
	size     int64             // the size of the replica, in bytes
	words    []atomic.Uint64   // the durable content of the file; only writeAllocation changes it
	writes   []slotCounters    // of each block; only writeAllocation uses them
	badCount atomic.Int32      // the length of the bad-block list
	commit   groupcommit.Group // lets callers share a write of the file
	badMu    sync.Mutex        // held, also during I/O, by whoever changes the bad-block list

	// abandoned counts the first writes that have failed, and one for those of former processes. abandonedFlushed is a
	// value that it had before a flush of the data.
	abandoned, abandonedFlushed atomic.Uint64

	mu      sync.Mutex       // guards the fields below
	claims  []*chunkClaim    // writes under way to unallocated chunks, in the order in which they came
	pending allocationChange // what the next write makes durable

	sourceMu sync.Mutex   // held, also during I/O, by whoever opens the source; guards source
	source   sourceReader // nil: it was not needed yet
	// sourceOutages counts how many times the source was temporarily unreadable, because the replica that stores it was
	// unusable.
	sourceOutages atomic.Uint64
}

// slotCounters has two write numbers of a two-slot block of the file: that of its last write, and that which its next
// write gets. Whether the number is odd or even selects the slot.
type slotCounters struct{ last, next uint64 }

// allocationChange is an update of the allocation bitmap and of the bad-block list that is not on the disk yet.
type allocationChange struct {
	chunks    []chunkRange   // these become allocated
	badBlocks map[int]uint64 // the new values of some words of the bad-block list
}

// chunkRange is a range of chunks of peer.CloneChunk bytes. Both bounds are inclusive.
type chunkRange struct{ first, last int64 }

func chunksTouched(off, n int64) chunkRange {
	return chunkRange{off / peer.CloneChunk, (off + n - 1) / peer.CloneChunk}
}

func (o *allocationBitmap) countBadBlocks() {
	n := int32(0)
	for i := range badListWords {
		if o.words[i].Load() != 0 {
			n++
		}
	}
	o.badCount.Store(n)
}

// close closes the file, and the source. No command of the replica is in progress.
func (o *allocationBitmap) close() {
	o.f.Close()
	if o.source != nil {
		o.source.Close()
	}
}

// nextChunk searches the chunks [first, end), and returns the index of the first allocated one. If the parameter mine
// is false, it looks for an unallocated one instead. It returns end if it finds no such chunk.
func (o *allocationBitmap) nextChunk(mine bool, first, end int64) int64 {
	for p := first; p < end; p = (p/64 + 1) * 64 {
		w := o.words[badListWords+p/64].Load()
		if !mine {
			w = ^w
		}
		if w >>= p % 64; w != 0 {
			return min(end, p+int64(bits.TrailingZeros64(w)))
		}
	}
	return end
}

// isAllocated reports whether all chunks of a range are allocated.
func (o *allocationBitmap) isAllocated(x chunkRange) bool {
	return o.nextChunk(false, x.first, x.last+1) > x.last
}

// holdsRange reports whether all bytes of a range are in the replica itself, durably.
func (o *allocationBitmap) holdsRange(off, n int64) bool {
	return o.isAllocated(chunksTouched(off, n)) && o.firstBadBlock(off, off+n) < 0
}

// firstBadBlock returns the beginning of the first block of the bad-block list that has bytes between off and end, or
// -1 if there is none.
func (o *allocationBitmap) firstBadBlock(off, end int64) int64 {
	first := int64(-1)
	if o.badCount.Load() == 0 {
		return first
	}
	for i := range badListWords {
		at := (int64(o.words[i].Load()) - 1) * sumBlock
		if at >= 0 && at+sumBlock > off && at < end && (first < 0 || at < first) {
			first = at
		}
	}
	return first
}

// runEnd finds out where the byte at off is stored: the result mine is true for the clone's own replica, and false for
// the source. The result to is the offset up to which the following bytes are stored in the same place; it is at most
// end.
func (o *allocationBitmap) runEnd(off, end int64) (to int64, mine bool) {
	x := chunksTouched(off, end-off)
	mine = o.isAllocated(chunkRange{x.first, x.first})
	end = min(end, o.nextChunk(!mine, x.first, x.last+1)*peer.CloneChunk)
	if !mine {
		return end, false
	}
	switch at := o.firstBadBlock(off, end); {
	case at < 0:
		return end, true
	case at <= off:
		return min(end, at+sumBlock), false
	default:
		return at, true
	}
}

// touches reports whether the range of chunks overlaps any of the ranges in others.
func (x chunkRange) touches(others []chunkRange) bool {
	return slices.ContainsFunc(others, func(y chunkRange) bool { return x.first <= y.last && y.first <= x.last })
}

// chunkClaim reserves chunks for one or more writes that are about to allocate them.
type chunkClaim struct {
	chunks []chunkRange
	done   chan struct{} // closed when the chunks are durably allocated, or the writes have failed
}

// claim reserves chunks for writes, which may then allocate them. It waits for all earlier claims of these chunks. No
// claim ever waits for a later one, so claims cannot deadlock.
func (o *allocationBitmap) claim(list ...chunkRange) (release func()) {
	c := &chunkClaim{list, make(chan struct{})}
	o.mu.Lock()
	var before []*chunkClaim
	for _, y := range o.claims {
		if slices.ContainsFunc(list, func(x chunkRange) bool { return x.touches(y.chunks) }) {
			before = append(before, y)
		}
	}
	o.claims = append(o.claims, c)
	o.mu.Unlock()
	for _, y := range before {
		<-y.done
	}
	return func() {
		o.mu.Lock()
		o.claims = slices.DeleteFunc(o.claims, func(y *chunkClaim) bool { return y == c })
		o.mu.Unlock()
		close(c.done)
	}
}

// allocateChunks durably sets the bits of chunks, whose data must be durable already. It runs step as commitWith does.
func (r *replica) allocateChunks(list []chunkRange, step commitStep) error {
	o := r.allocation
	list = slices.DeleteFunc(list, o.isAllocated)
	if len(list) == 0 {
		return step.run()
	}

	o.mu.Lock()
	o.pending.chunks = append(o.pending.chunks, list...)
	o.mu.Unlock()

	return commitWith(step, &o.commit, r.commitAllocation)
}

// errTooManyBadBlocks is returned if the bad-block list is full.
var errTooManyBadBlocks = fmt.Errorf("more than %d blocks cannot be read of what the clone began with: %w",
	maxBadBlocks,
	peer.ErrMedium)

// setBadBlocks durably updates the bad-block list for the bytes from off to end. Afterwards the only listed blocks in
// that range are those in the parameter lost, which has block indexes.
func (o *allocationBitmap) setBadBlocks(off, end int64, lost []int64) error {
	if len(lost) == 0 && o.firstBadBlock(off, end) < 0 {
		return nil
	}
	o.badMu.Lock()
	defer o.badMu.Unlock()
	change := map[int]uint64{}
	var free []int
	for i := range badListWords {
		b := int64(o.words[i].Load()) - 1
		k := slices.Index(lost, b)
		switch {
		case b < 0:
			free = append(free, i)
		case k >= 0:
			lost = slices.Delete(slices.Clone(lost), k, k+1)
		case b*sumBlock < end && (b+1)*sumBlock > off:
			change[i] = 0
		}
	}
	if len(lost) > len(free)-(badListWords-maxBadBlocks) {
		return errTooManyBadBlocks
	}
	for i, b := range lost {
		change[free[i]] = uint64(b) + 1
	}
	if len(change) == 0 {
		return nil
	}
	o.mu.Lock()
	o.pending.badBlocks = change // nobody else changes the list meanwhile
	o.mu.Unlock()
	return o.commit.Do()
}
