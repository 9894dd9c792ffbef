package replica

import (
	"slices"
	"sync"

	"github.com/pmsapp/pmsapp/replication/peer"
)

// maxLaneReads is how many reads of a pool's lane are under way at most. It is as many as the workers would give to the
// disk, so batches do not make its queue longer.
const maxLaneReads = min(maxWorkers, maxBatch)

// readLane collects the short reads of a pool into batches (DESIGN.md, "Reads in batches"). The first read calls a
// worker. The reads that arrive until the worker has woken up make its batch, so no read waits for others to come.
type readLane struct {
	mu      sync.Mutex   // guards the fields below; never held during I/O
	waiting []job        // the reads that no worker has taken yet, the oldest first
	under   int          // how many reads workers have taken and not ended
	called  bool         // a worker was called that has not taken its reads yet
	spare   []*readBatch // batches that are not in use
}

// joinsReads tells whether a command goes into the lane of reads: a host's read of a few whole blocks, or such a read
// of a cut.
func (r *replica) joinsReads(c *peer.Call, p *pool) bool {
	return (c.Kind == peer.Read && c.Kept || c.Kind == peer.ReadCut) && c.Len <= maxShort &&
		(c.Off|c.Len)%sumBlock == 0 && !r.readsAlone.Load() && !p.queues.refused.Load()
}

// add lets a read wait for the next batch.
func (l *readLane) add(j job) {
	l.mu.Lock()
	l.waiting = append(l.waiting, j)
	l.unlock(j.p)
}

// take returns the next batch, for the worker that was called. It has the first reads that wait, as far as they are of
// one replica, and at least one.
func (l *readLane) take(p *pool) *readBatch {
	l.mu.Lock()
	defer l.unlock(p)
	var x *readBatch
	if k := len(l.spare) - 1; k >= 0 {
		x, l.spare = l.spare[k], l.spare[:k]
	} else {
		x = new(readBatch)
	}
	n := 1
	for n < min(len(l.waiting), maxLaneReads-l.under) && l.waiting[n].r == l.waiting[0].r {
		n++
	}
	for _, j := range l.waiting[:n] {
		x.reads = append(x.reads, laneRead{job: j})
	}
	l.waiting = slices.Delete(l.waiting, 0, n)
	l.under += n
	l.called = false
	return x
}

// ended makes room for n more reads.
func (l *readLane) ended(p *pool, n int) {
	l.mu.Lock()
	l.under -= n
	l.unlock(p)
}

// put takes a batch back whose reads have ended.
func (l *readLane) put(x *readBatch) {
	clear(x.reads)
	x.reads = x.reads[:0]
	l.mu.Lock()
	l.spare = append(l.spare, x)
	l.mu.Unlock()
}

// unlock releases mu. It calls a worker if a read waits, if there is room for it, and if none was called yet.
func (l *readLane) unlock(p *pool) {
	call := !l.called && len(l.waiting) > 0 && l.under < maxLaneReads
	l.called = l.called || call
	l.mu.Unlock()
	if call {
		p.work.run(job{p: p, reads: true})
	}
}
