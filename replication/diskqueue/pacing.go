package diskqueue

import (
	"container/list"
	"context"
	"sync"
	"time"

	"github.com/pmsapp/pmsapp/replication/peer"
)

const (
	// minConcurrency is how many jobs of a class may always be under way, however slow the disk is.
	minConcurrency = 2
	// If a job takes less than fastJob, the concurrency limit may rise. If it takes more than slowJob, the limit falls.
	fastJob, slowJob = 50 * time.Millisecond, 100 * time.Millisecond
	// hostsPerJob applies to a disk that hosts keep busy: one background job may run for every hostsPerJob host
	// commands in flight. That hardly lengthens their queue, and the jobs do not starve.
	hostsPerJob = 4
	// hostsIdleAfter is how long after the last command of a host the disk counts as unused by hosts.
	hostsIdleAfter = 10 * time.Second
	// hostsActiveFor is how long after the last command of a host its next one is expected.
	hostsActiveFor = 500 * time.Millisecond
)

// maxConcurrency returns how many background jobs of a scheduling class (peer.Class) may be under way on a disk that is
// fast, or that hosts do not use.
func maxConcurrency(c peer.Class) int {
	if c == peer.ClassUndoMaintenance { // one such job may write many MiB
		return 8
	}
	return 32
}

// lane is the FIFO queue of the background jobs of one class. Each class has a lane of its own, so a job never waits
// for those of another class.
type lane struct {
	maxLimit int // the upper bound for the field limit

	mu      sync.Mutex // guards the fields below
	limit   int        // the adaptive concurrency limit, used while hosts use the disk
	running int        // how many jobs are under way
	waiting list.List  // a chan struct{} for each job that waits, which is closed when the job may begin
}

// AwaitTurn waits until a job of a class may begin. The caller calls the returned function once, when the job has
// ended. If ctx ends first, AwaitTurn returns its cause, and the job must not run.
func (q *Queue) AwaitTurn(ctx context.Context, c peer.Class) (done func(), err error) {
	l, turn := &q.lanes[c], make(chan struct{})
	l.mu.Lock()
	place := l.waiting.PushBack(turn)
	q.admit(l)
	l.mu.Unlock()
	select {
	case <-turn:
	case <-ctx.Done():
		q.withdraw(l, place)
		return nil, context.Cause(ctx)
	}
	began := q.Now()
	return func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.running--
		l.adaptLimit(q.Now() - began)
		q.admit(l)
	}, nil
}

// withdraw takes a job out of its lane, even if it has just got its turn.
func (q *Queue) withdraw(l *lane, place *list.Element) {
	l.mu.Lock()
	defer l.mu.Unlock()
	select {
	case <-place.Value.(chan struct{}):
		l.running--
		q.admit(l)
	default:
		l.waiting.Remove(place)
	}
}

// adaptLimit adjusts the lane's concurrency limit after a job: it falls by a quarter after a slow job, and rises by one
// after a fast job if others are waiting. The caller holds mu.
func (l *lane) adaptLimit(took time.Duration) {
	switch {
	case took > slowJob:
		l.limit = max(l.limit*3/4, minConcurrency)
	case took < fastJob && l.waiting.Len() > 0: // only a limit that was reached is known to be too low
		l.limit = min(l.limit+1, l.maxLimit)
	}
}

// admit starts waiting jobs, up to the lane's current concurrency limit. The caller holds the lock of the lane.
func (q *Queue) admit(l *lane) {
	limit := l.maxLimit
	if q.hadHostsWithin(hostsIdleAfter) {
		atDisk := int(q.hosts.Load() - q.turns.waiters.Load())
		limit = min(max(l.limit, atDisk/hostsPerJob), l.maxLimit)
	}
	for l.running < limit && l.waiting.Len() > 0 {
		l.running++
		close(l.waiting.Remove(l.waiting.Front()).(chan struct{}))
	}
}

// HasActiveHosts reports whether hosts use the disk right now. A host's flush waits for all that was written before it,
// so a background copy then flushes in small steps.
func (q *Queue) HasActiveHosts() bool { return q.hadHostsWithin(hostsActiveFor) }

func (q *Queue) hadHostsWithin(d time.Duration) bool {
	last := time.Duration(q.lastHost.Load())

	return q.hosts.Load() > 0 || last != 0 && q.Now()-last < d
}
