package diskqueue

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/pmsapp/pmsapp/replication/peer"
)

// Queue tracks the pending work of one disk. It counts two things. Commands are the peer commands that the node has
// accepted for its replicas. Requests are the individual reads, writes and flushes that these commands issue to the
// disk. All pools on a disk share its Queue.
//
// It is safe for concurrent use. Begin and the methods of Request may be called for a nil Queue, and do nothing then.
type Queue struct {
	began time.Time // all times are counted from here

	commands backlog // the commands that somebody waits for; any finished request is progress for them
	writes   backlog // the writes and flushes under way; only a completed write or flush is progress for them
	// ahead is when the disk last completed a read that was issued before the waiting writes. The writes may be queued
	// behind such reads.
	ahead atomic.Int64
	// generations divides the requests in flight into two groups by age, to detect starved requests. (These are
	// unrelated to the generations of volumes.) A new request joins the current group. Stalled swaps the two groups
	// whenever the older one is empty. So a request that never completes stays in the older group, where Stalled
	// notices it.
	generations [2]backlog
	present     atomic.Uint32 // the index of the current generation

	completed atomic.Int64 // when the disk last completed a request
	wrote     atomic.Int64 // when it last completed a write or a flush
	reading   readLoad

	hosts    atomic.Int64 // how many commands of hosts are under way
	lastHost atomic.Int64 // when the last of them came; 0 if none has
	lanes    [peer.NumClasses]lane
	turns    turns

	mu     sync.Mutex // guards kernel; held by Stalled
	kernel kernelCounter
}

// New returns the Queue of a disk. The function written returns how many writes the kernel has completed on the disk,
// for all processes, or 0 if that is unknown. This function must not wait for the disk, and may be nil.
func New(written func() uint64) *Queue {
	q := &Queue{began: time.Now(), kernel: kernelCounter{read: written},
		turns: turns{flows: map[flowKey]*flow{}, mirrored: map[Partners]*load{}, limit: loadLimit{bytes: firstLimit}}}
	for c := range q.lanes {
		q.lanes[c].maxLimit, q.lanes[c].limit = maxConcurrency(peer.Class(c)), minConcurrency
	}
	return q
}

// Now returns the present time on the clock of the queue, which is never 0.
func (q *Queue) Now() time.Duration { return time.Since(q.began) + 1 }

// CommandArrived notes that the node has accepted a command, and returns Now. CommandEnded has to be called when it has
// ended.
func (q *Queue) CommandArrived(c *peer.Command) time.Duration {
	now := q.Now()
	if c.Kind.HasNoTimeout() {
		return now
	}
	q.commands.add(1, now)
	if c.Kind.Reads() {
		q.reading.commands.Add(1)
	}
	if isHostIO(c) {
		q.hosts.Add(1)
		q.lastHost.Store(int64(now))
	} else {
		q.turns.background.Add(int64(backgroundLoad(c)))
	}
	return now
}

// CommandEnded notes that a command has ended.
func (q *Queue) CommandEnded(c *peer.Command) {
	if c.Kind.HasNoTimeout() {
		return
	}
	q.commands.count.Add(-1)
	if c.Kind.Reads() {
		q.reading.commands.Add(-1)
	}
	if isHostIO(c) {
		q.hosts.Add(-1)
	} else {
		q.turns.endBackground(backgroundLoad(c))
	}
}

// isHostIO reports whether a command is part of the I/O of a host. Queries are not, because copies send them, too.
func isHostIO(c *peer.Command) bool {
	return c.Class() == peer.ClassPrompt && (c.Kind.HasData() || c.Kind == peer.Zero || c.Kind == peer.Flush)
}

// BeginWait records that the caller waits for the disk outside any peer command, so that Stalled counts the wait. The
// caller calls the returned function when the wait is over.
func (q *Queue) BeginWait() (ended func()) {
	q.commands.add(1, q.Now())
	return func() { q.commands.count.Add(-1) }
}

// Access says whether a disk request reads or writes, and whether it goes through the page cache.
type Access uint8

const (
	Read        Access = iota // it reads from the disk itself
	Write                     // it writes to the disk itself, or flushes it
	CachedRead                // it reads through the page cache, which may answer without the disk
	CachedWrite               // it writes, or changes a file, in a way that may need only memory
)

func (a Access) writes() bool { return a == Write || a == CachedWrite }

// minDiskLatency applies to requests that the page cache may answer. Such a request counts as completed by the disk
// only if it took at least this long.
const minDiskLatency = time.Millisecond

// Request stands for one request under way, or for several that have begun together.
type Request struct {
	q          *Queue
	generation *backlog
	access     Access
	began      time.Duration
}

// Begin notes that the disk gets n requests. End has to be called once for each of them.
func (q *Queue) Begin(a Access, n int) Request {
	if q == nil {
		return Request{}
	}
	r := Request{q: q, generation: &q.generations[q.present.Load()], access: a, began: q.Now()}
	r.generation.add(n, r.began)
	if a.writes() {
		q.writes.add(n, r.began)
	}
	return r
}

// End notes that a request has ended, whether or not it has failed.
func (r Request) End() { r.EndMany(1) }

// Withdraw is called in place of End for a request that has never reached the disk. It does not count as progress of
// the disk.
func (r Request) Withdraw() {
	if r.q == nil {
		return
	}
	if r.generation.count.Add(-1); r.access.writes() {
		r.q.writes.count.Add(-1)
	}
}

// EndMany records that n requests have ended, whether or not they have failed. That counts as progress of the disk,
// unless the page cache may have answered them (see minDiskLatency).
func (r Request) EndMany(n int) {
	q := r.q
	if q == nil || n == 0 {
		return
	}
	now := q.Now()
	isProgress := r.access == Read || r.access == Write || now-r.began >= minDiskLatency
	r.generation.noteProgress(now)
	r.generation.count.Add(int64(-n))
	if isProgress {
		q.completed.Store(int64(now))
		q.commands.noteProgress(now)
		if r.access.writes() {
			q.wrote.Store(int64(now))
			q.writes.noteProgress(now)
		} else {
			q.reading.completed(now, n)
			if int64(r.began) <= q.writes.since.Load() {
				q.ahead.Store(int64(now))
			}
		}
	}
	if r.access.writes() {
		q.writes.count.Add(int64(-n))
	}
}

// backlog counts the commands or requests that wait for a disk, and knows since when they have seen no progress.
type backlog struct {
	count atomic.Int64
	since atomic.Int64 // the later one of two times: when count rose from 0, and when there was progress
}

func (l *backlog) add(n int, now time.Duration) {
	if l.count.Load() == 0 {
		l.noteProgress(now) // before the count rises, so that nobody sees the count together with an old time
	}
	l.count.Add(int64(n))
}

func (l *backlog) noteProgress(now time.Duration) { l.since.Store(int64(now)) }

// stalledFor returns for how long the backlog has seen no progress, or 0 if it is empty.
func (l *backlog) stalledFor(now time.Duration) time.Duration {
	if l.count.Load() == 0 {
		return 0
	}
	return max(now-time.Duration(l.since.Load()), 0)
}
