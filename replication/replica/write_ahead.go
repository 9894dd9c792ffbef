package replica

import (
	"slices"
	"sync"
	"time"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/replication/peer"
	"github.com/pmsapp/pmsapp/replication/replica/stream"
	"github.com/pmsapp/pmsapp/replication/replica/vfs"
	"github.com/pmsapp/pmsapp/replication/undo"
)

// This file makes the prerequisites of sequential writes durable a window ahead, in the background (DESIGN.md,
// "Streams"). No write relies on it: each still asks prerequisitesOf.

// snapshotPause is how long no window is prepared after PrepareSnapshot, unless BeginSnapshot comes earlier.
const snapshotPause = 10 * time.Second

// aheadState is a replica's state for its streams. replica.mu guards it.
type aheadState struct {
	streams     stream.Detector
	windows     []stream.Window // those that are being prepared; the memory is used again
	done        chan struct{}   // closed when the goroutine that prepares windows has ended; nil: there is none
	pausedUntil time.Time

	writes  []block.Extent // of all writes that have begun and not ended, in no order
	zeroing *zeroClaim     // nil unless zeros are being written ahead
}

// resetStreams forgets all streams. The caller holds the use lock, and mu.
func (r *replica) resetStreams() {
	grain := int64(undo.Chunk)
	if r.allocation != nil {
		grain = peer.CloneChunk
	}

	r.ahead.streams.Reset(grain)
}

// noteStreamWrite shows a host's write to the detector of streams. The caller holds the use lock in shared mode, and
// mu. It calls EndBatch before it releases mu.
func (r *replica) noteStreamWrite(c *peer.Call) {
	if c.Kind != peer.Write || c.Background || c.KeepReserve || c.Repair {
		return
	}

	if r.snapshots.logs.Load() != nil || r.allocation != nil || r.gainsFromZeros() {
		r.ahead.streams.Note(c.Off, c.Len, !c.Volatile)
	}
}

// startAhead begins to prepare the windows that are due, unless that is under way. The job is a write in progress,
// which holds the use lock in shared mode. startAhead does not block.
func (r *replica) startAhead(j job) {
	if j.s == nil || !r.use.TryRLock() {
		return
	}

	var windows []stream.Window
	r.mu.Lock()
	if r.ahead.done == nil {
		windows = r.takeWindows()
	}
	r.mu.Unlock()

	if len(windows) == 0 {
		r.use.RUnlock()
		return
	}

	r.goAhead(j, windows)
}

// goAhead starts the goroutine that prepares windows, and passes a shared hold of the use lock on to it.
func (r *replica) goAhead(j job, windows []stream.Window) {
	s, p := j.s, r.snapshots.maintainer.pool
	owner := &peer.Call{Volume: j.c.Volume, Generation: j.c.Generation}
	release := r.holdFlushOf(j.c)
	s.countFollowUp(p)

	p.work.work.Go(func() {
		r.runAhead(s, owner, windows, release)
		r.use.RUnlock()
		_ = s.commandEnded(p) // Nobody waits for an answer.
	})
}

// holdFlushOf lets the flush of a write wait for that of the windows, because on a block device one can cover both. The
// wait ends with release, which may be called repeatedly, and after one flush time at the latest.
func (r *replica) holdFlushOf(c *peer.Call) (release func()) {
	if c.Volatile || vfs.UnitsOf(r.data) == nil {
		return func() {}
	}

	window := r.snapshots.maintainer.pool.window
	r.flushers.Enter(window) // for the write
	window.AddWriters(1)     // for the windows

	return sync.OnceFunc(func() {
		window.AddWriters(-1)
		r.flushers.Leave(window)
	})
}

// countFollowUp counts work that a command in progress has begun as a further command, until commandEnded is called.
func (s *Session) countFollowUp(p *pool) {
	s.mu.Lock()
	defer s.mu.Unlock()

	s.running[p.id]++
	s.count++
}

// takeWindows returns the due windows in which something is missing. If there are some, the caller has to prepare them,
// and to call it again. The caller holds the use lock in shared mode, and mu.
func (r *replica) takeWindows() []stream.Window {
	a := &r.ahead
	a.windows = a.streams.TakeDue(a.windows[:0])
	for i := range a.windows {
		w := &a.windows[i]
		w.Len = min(w.End(), r.spec.Size) - w.Off
	}

	a.windows = slices.DeleteFunc(a.windows, func(w stream.Window) bool { return !r.isUnprepared(w) })
	if len(a.windows) > 0 && time.Now().Before(a.pausedUntil) {
		a.windows = a.windows[:0]
	}

	switch isRunning := a.done != nil; {
	case len(a.windows) > 0 && !isRunning:
		a.done = make(chan struct{})
	case len(a.windows) == 0 && isRunning:
		close(a.done)
		a.done = nil
	}

	return a.windows
}

// isUnprepared tells from memory whether a window may need anything.
func (r *replica) isUnprepared(w stream.Window) bool {
	if w.Len <= 0 {
		return false
	}

	next := peer.Call{Off: w.Off, Len: w.Len}

	return !r.isOldSaved(&next) || r.readsSource(&next) || r.wantsZeros(w)
}

// runAhead prepares windows until none is due. For a fence, each round counts as a command of the owner's generation.
func (r *replica) runAhead(s *Session, owner *peer.Call, windows []stream.Window, releaseFlush func()) {
	for len(windows) > 0 {
		if s.beginCommand(owner) == nil {
			r.prepareWindows(windows, releaseFlush)
			s.finishCommand(owner)
		}
		releaseFlush()

		r.mu.Lock()
		windows = r.takeWindows()
		r.mu.Unlock()
	}
}

// prepareWindows allocates a clone's holes, saves old bytes, and writes zeros. Whatever fails is left to the writes.
func (r *replica) prepareWindows(windows []stream.Window, releaseFlush func()) {
	if r.brokenErr() != nil || !r.hasSpaceAhead(lengthOf(windows)) {
		return
	}

	var ranges []block.Extent
	for _, w := range windows {
		ranges = append(ranges, w.Extent)
	}

	save := func() error { return r.saveAhead(windows, releaseFlush) }
	err := r.allocateHoles(block.Union(ranges), r.nonZeroChunks, save)
	releaseFlush()

	for _, w := range windows {
		if err == nil && r.wantsZeros(w) {
			err = r.writeZerosAhead(w)
		}
	}
}

// hasSpaceAhead reports whether the pool stays out of its reserve if windows of so many bytes get both old bytes and
// zeros (invariant 28).
func (r *replica) hasSpaceAhead(bytes int64) bool {
	size, free, err := r.disk.Usage(r.dir)
	if isScarce(size, free-2*bytes, err) {
		return false
	}

	r.snapshots.maintainer.pool.takeHeadroom(bytes) // The writes then look at the free space earlier.

	return true
}

// pauseAhead waits for the windows that are being prepared, and puts off further ones until resumeAhead, or for
// snapshotPause. Neither a snapshot point nor a pruning can begin while old bytes are being saved.
func (r *replica) pauseAhead() {
	r.mu.Lock()
	r.ahead.pausedUntil = time.Now().Add(snapshotPause)
	r.mu.Unlock()

	r.awaitAhead()
}

// awaitAhead waits until no window is being prepared.
func (r *replica) awaitAhead() {
	r.mu.Lock()
	done := r.ahead.done
	r.mu.Unlock()

	if done != nil {
		<-done
	}
}

// resumeAhead ends a pause. Streams restart, so that a guest which writes little after a snapshot adds little to
// its undo log. The caller holds the use lock in shared mode, and mu.
func (r *replica) resumeAhead() {
	r.ahead.pausedUntil = time.Time{}
	r.resetStreams()
}

func lengthOf(windows []stream.Window) (n int64) {
	for _, w := range windows {
		n += w.Len
	}

	return n
}

// unitsWhere returns those whole, aligned units of a sorted list that are accepted. If accepts is true for a range, it
// must be true for each part of it.
func unitsWhere(list []block.Extent, unit int64, accepts func(off, end int64) bool) (units []block.Extent) {
	for _, x := range list {
		off, end := (x.Off+unit-1)/unit*unit, x.End()/unit*unit
		if off < end && accepts(off, end) {
			units = append(units, block.Extent{Off: off, Len: end - off})
			continue
		}

		for ; off < end; off += unit {
			if accepts(off, off+unit) {
				units = append(units, block.Extent{Off: off, Len: unit})
			}
		}
	}

	return block.Union(units)
}
