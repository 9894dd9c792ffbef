package replica

import (
	"slices"
	"sync"

	"github.com/pmsapp/pmsapp/replication/peer"
	"github.com/pmsapp/pmsapp/replication/replica/groupcommit"
	"github.com/pmsapp/pmsapp/replication/replica/vfs"
)

const (
	// maxShort is the length of the longest write that counts as short, and maxBatched that of the longest one that
	// shares a batch at all, in bytes. There is no limit on a batch's total bytes, because each batch costs a flush,
	// and on a slow disk a flush takes as long as writing many MiB.
	maxShort   = 64 << 10
	maxBatched = 1 << 20
	// batchRunners is how many batches of a lane are under way at a time on a fast disk. While one batch is being
	// flushed, the bytes of the next one go to the disk. On a slow disk there is one, because two need twice the
	// flushes.
	batchRunners = 2
	// depthMemory is after how many batches a lane begins to forget how deep its queue was.
	depthMemory = 32
)

// batcher collects the writes of a replica into batches (DESIGN.md, "Group commit").
type batcher struct {
	mu sync.Mutex // guards the fields below
	// A write is answered when its whole batch is done. So short writes do not share batches with long ones.
	short, long batchLane
	copies      batchLane     // of flattens and resyncs
	unused      []*writeBatch // batches that are not in use and can be used again
}

// batchLane is a queue of writes that may share a batch.
type batchLane struct {
	waiting   []job // the writes that wait for the next batch
	executing int   // how many writes are in batches now
	runners   int   // how many workers carry out batches of this lane now
	// depth and formerDepth are the most writes that the lane had at a time, in this period of depthMemory batches and
	// in the one before. A runner does not wait for more.
	depth, formerDepth int
	batches            int // of this period

	anticipator groupcommit.Anticipator
	anticipated int // how many writes the next batch waits for; 0: it does not wait
}

// batchable reports whether a command may wait for others and be carried out with them. Only writes do, and only if the
// file has asynchronous I/O, or its flushes are slow.
func (r *replica) batchable(c *peer.Call, p *pool) bool {
	if c.Kind != peer.Write || c.Repair || c.KeepReserve || c.Len > maxBatched {
		return false
	}
	if (c.Off|c.Len)%sumBlock != 0 { // Each needs a goroutine, so a batch saves them only flushes.
		return p.window.IsSlow()
	}

	return (r.batched.Load() && !p.aioQueues.IsExhausted.Load()) || p.window.IsSlow()
}

// isBatchedCopy reports whether a command of a background copy goes into the lane for copies. The writes of a resync
// share their flushes without it, so they need it only to fill whole units.
func (r *replica) isBatchedCopy(c *peer.Call, p *pool) bool {
	if c.Kind != peer.Write {
		return c.Kind == peer.Flatten
	}
	if c.Repair || c.Len > maxBatched || (c.Off|c.Len)%sumBlock != 0 || p.queue.HasActiveHosts() || !r.use.TryRLock() {
		return false
	}
	defer r.use.RUnlock()

	_, needsZeros := vfs.UnitToZero(r.data, c.Off)

	return needsZeros
}

func (p *pool) runnersPerLane() int {
	if p.window.IsSlow() {
		return 1
	}

	return batchRunners
}

// add adds a write to those that wait for the next batch, and starts a runner for its lane if it may have another.
func (b *batcher) add(j job) {
	l := &b.short
	switch {
	case j.c.Class() == peer.ClassCopy:
		l = &b.copies
	case j.c.Len > maxShort:
		l = &b.long
	}

	b.mu.Lock()
	l.waiting = append(l.waiting, j)
	l.depth = max(l.depth, len(l.waiting)+l.executing)
	start := l.runners < j.p.runnersPerLane()
	if start {
		l.runners++
	}
	b.mu.Unlock()

	if start {
		j.p.work.run(job{p: j.p, r: j.r, lane: l})
	}
}

// runBatches executes the writes that are queued in a batchLane, batch by batch, until the lane is empty. If other jobs
// wait and all workers are busy, it requeues itself behind these jobs.
func (r *replica) runBatches(p *pool, l *batchLane) {
	if l == &r.batches.short { // Long writes may take many flush times, so no flush waits for their data.
		r.flushers.Enter(p.window)
		defer r.flushers.Leave(p.window)
	}

	for x := r.nextBatch(p, l); x != nil; x = r.nextBatch(p, l) {
		r.runBatch(l, x)
		if p.work.allBusy() {
			p.work.run(job{p: p, r: r, lane: l})
			return
		}
	}
}

// nextBatch returns a batch of the writes that wait in a lane. It returns nil if none is ready, or the lane has too
// many runners; the calling worker then no longer counts as one of them.
func (r *replica) nextBatch(p *pool, l *batchLane) *writeBatch {
	b := &r.batches
	if p.window.IsSlow() {
		b.gather(p.window, l)
	}
	if l != &b.short {
		r.awaitWholeUnit(p.window, l)
	}

	b.mu.Lock()
	defer b.mu.Unlock()

	n := r.readyWrites(l)
	if n == 0 || l.runners > p.runnersPerLane() {
		l.runners--
		return nil
	}
	if l == &b.copies && p.queue.HasActiveHosts() {
		n = 1
	}

	x := b.newBatchLocked()
	for _, j := range l.waiting[:n] {
		x.writes = append(x.writes, batchedWrite{job: j})
	}
	l.waiting = slices.Delete(l.waiting, 0, n)
	l.executing += n
	for i := range l.waiting {
		l.waiting[i].overtaken++
	}

	l.batches++
	if l.batches == depthMemory {
		l.depth, l.formerDepth, l.batches = 0, l.depth, 0
	}

	return x
}

// runBatch checks the commands of a lane's batch, carries them out, and answers them.
func (r *replica) runBatch(l *batchLane, x *writeBatch) {
	if r.brokenErr() != nil && r.reopenIfBroken(true) {
		x.writes[0].s.node.logReopened()
	}

	r.use.RLock()
	for i := range x.writes {
		w := &x.writes[i]
		w.err = r.admit(w.job)
		w.isAdmitted = w.err == nil
	}

	window := x.writes[0].p.window
	r.flushers.BeginBatch(window)
	r.executeBatch(x)
	r.flushers.EndBatch(window)
	r.use.RUnlock()

	r.batches.mu.Lock()
	l.executing -= len(x.writes)
	r.batches.anticipate(l, x)
	r.batches.mu.Unlock()

	for i := range x.writes {
		w := &x.writes[i]
		if w.isAdmitted {
			w.s.finishCommand(w.c)
		}
		w.end(w.err)
	}
	r.batches.put(x)
}

// admit begins a command in its session, unless it returns why the command cannot be carried out.
func (r *replica) admit(j job) error {
	if err := j.s.beginCommand(j.c); err != nil {
		return err
	}

	err := r.checkUsable(j.c, j.s)
	if err == nil {
		err = r.validate(j.c)
	}
	if err != nil {
		j.s.finishCommand(j.c)
	}

	return err
}

// newBatch returns an empty batch.
func (b *batcher) newBatch() *writeBatch {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.newBatchLocked()
}

// newBatchLocked returns an empty batch, if possible a recycled one. The caller holds mu.
func (b *batcher) newBatchLocked() *writeBatch {
	if n := len(b.unused); n > 0 {
		x := b.unused[n-1]
		b.unused = b.unused[:n-1]
		return x
	}
	return &writeBatch{}
}

func (b *batcher) put(x *writeBatch) {
	clear(x.writes)
	clear(x.ios)
	*x = writeBatch{writes: x.writes[:0], waiting: x.waiting[:0], round: x.round[:0], ios: x.ios[:0], sums: x.sums}

	b.mu.Lock()
	b.unused = append(b.unused, x)
	b.mu.Unlock()
}
