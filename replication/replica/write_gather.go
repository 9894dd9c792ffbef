package replica

import (
	"slices"

	"github.com/pmsapp/pmsapp/replication/poolfs"
	"github.com/pmsapp/pmsapp/replication/replica/groupcommit"
	"github.com/pmsapp/pmsapp/replication/replica/vfs"
)

// This file decides how long a runner waits for further writes before it begins a batch (DESIGN.md, "Group commit").
// Only speed depends on it.

// maxOvertaken is how many batches may overtake a copy that waits for the rest of its unit, which may never come.
const maxOvertaken = 2

// anticipate is called before the writes of a batch are answered. Waiting for their writers leaves the disk idle, which
// pays only for short writes that need two flushes. The caller holds mu.
func (b *batcher) anticipate(l *batchLane, x *writeBatch) {
	l.anticipated = 0
	if l == &b.short && x.needs.needsFirstFlush() {
		l.anticipated = min(l.anticipator.EndBatch(len(x.writes), len(l.waiting)), vfs.MaxBatch)
	}
}

func (l *batchLane) recentDepth() int { return min(max(l.depth, l.formerDepth), vfs.MaxBatch) }

// gather waits for the writers of the last batch to return, and for the rest of a burst, if one may have begun.
func (b *batcher) gather(window *groupcommit.Window, l *batchLane) {
	b.mu.Lock()
	needsFlush := len(l.waiting) > 0 && !l.waiting[0].c.Volatile
	depth, anticipated := l.recentDepth(), l.anticipated
	b.mu.Unlock()

	if !needsFlush {
		return
	}

	arrived := func() int {
		b.mu.Lock()
		defer b.mu.Unlock()

		return len(l.waiting)
	}

	if anticipated > 0 {
		haveCome := window.AwaitWriters(func() bool { return arrived() >= anticipated })

		b.mu.Lock()
		l.anticipator.EndWait(haveCome)
		b.mu.Unlock()
	}

	window.Gather(depth, arrived)
}

// awaitWholeUnit waits for a short time while all that a lane has is the beginning of a new unit.
func (r *replica) awaitWholeUnit(window *groupcommit.Window, l *batchLane) {
	window.AwaitTransfer(func() bool {
		r.batches.mu.Lock()
		defer r.batches.mu.Unlock()

		return len(l.waiting) == 0 || l.executing > 0 || r.unfinishedUnit(l) < len(l.waiting)
	})
}

// readyWrites returns how many of a lane's writes the next batch takes. Those that only begin a new unit stay behind,
// as long as a batch runs whose runner will come back for them. The caller holds batcher.mu.
func (r *replica) readyWrites(l *batchLane) int {
	ready := len(l.waiting) - r.unfinishedUnit(l)
	if ready == 0 && l.executing == 0 {
		ready = len(l.waiting)
	}

	return min(ready, vfs.MaxBatch)
}

// unfinishedUnit returns how many writes at the end of a lane cover the beginning of a unit that would have to be
// filled with zeros first, if the rest is likely to follow. Linux sends a MiB as four writes. The caller holds
// batcher.mu.
func (r *replica) unfinishedUnit(l *batchLane) int {
	if l == &r.batches.short || len(l.waiting) == 0 || !r.use.TryRLock() {
		return 0
	}
	defer r.use.RUnlock()

	if l == &r.batches.copies {
		return r.postponePartialUnits(l)
	}

	last := l.waiting[len(l.waiting)-1].c
	end := last.Off + last.Len
	if end%sumBlock != 0 { // The rest shares a block with this write, and so waits for it.
		return 0
	}

	unit, needsZeros := vfs.UnitToZero(r.data, last.Off)
	if !needsZeros || end >= unit.Off+unit.Len || int64(l.recentDepth())*last.Len < unit.Len {
		return 0
	}

	for i, j := range slices.Backward(l.waiting) {
		if j.c.Off+j.c.Len != end {
			break
		}
		if j.c.Off == unit.Off {
			return len(l.waiting) - i
		}

		end = j.c.Off
	}

	return 0
}

// postponePartialUnits moves the copies that leave a part of a new unit uncovered to the end of their lane, and returns
// their number. Copies arrive in any order. The caller holds batcher.mu, and the use lock in shared mode.
func (r *replica) postponePartialUnits(l *batchLane) int {
	var whole, partial []job
	for _, j := range l.waiting {
		unit, needsZeros := vfs.UnitToZero(r.data, j.c.Off)
		mayWait := j.overtaken < maxOvertaken && int64(l.recentDepth())*j.c.Len >= unit.Len
		if needsZeros && mayWait && l.bytesFor(unit) < unit.Len {
			partial = append(partial, j)
		} else {
			whole = append(whole, j)
		}
	}
	l.waiting = append(whole, partial...)

	return len(partial)
}

// bytesFor returns how many bytes the waiting writes have that begin in a unit.
func (l *batchLane) bytesFor(unit poolfs.Extent) (n int64) {
	for _, j := range l.waiting {
		if j.c.Off >= unit.Off && j.c.Off < unit.Off+unit.Len {
			n += j.c.Len
		}
	}

	return n
}
