package cluster

import (
	"fmt"
	"time"
)

// stalledAfter is the age of a write from which the cluster does not count on this node's vote. An election and a
// take-over need several writes in a row, so a slower voter cannot keep a pause under 8 s.
const stalledAfter = 3 * time.Second

// refusedAppend describes the appends that have failed since the last successful write. It is zero if there are none.
type refusedAppend struct {
	since time.Time // when the first one failed
	err   error
}

// slowAppends describes the latest appends to the journal, as long as each has taken stalledAfter. Each append is young
// at first, so its age alone would show a disk that is always slow as sound for seconds at a time.
type slowAppends struct {
	since time.Time // when the first one began
	count int
}

// CheckStore returns nil if this node stores what Raft gives it. Otherwise it returns ErrStalled or the disk's error,
// and since when that has been so. It does not wait for the disk. See DESIGN.md, "A stuck write".
func (c *Cluster) CheckStore() (since time.Time, err error) { return c.store.check() }

func (s *store) check() (since time.Time, err error) {
	waited := s.oldestPendingIO(time.Time{})

	s.mu.Lock()
	defer s.mu.Unlock()

	switch {
	case s.refused.err != nil:
		return s.refused.since, fmt.Errorf("the catalog cannot be written: %w", s.refused.err)
	case s.slow.count > 1:
		return s.slow.since, ErrStalled
	case waited >= stalledAfter:
		return time.Now().Add(-waited), ErrStalled
	}

	return time.Time{}, nil
}

func (s *store) noteRefusedAppend(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.refused.err == nil {
		s.refused = refusedAppend{since: time.Now(), err: err}
	}
}

// noteAppendTime records how long an append to the journal has taken.
func (s *store) noteAppendTime(began time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()

	switch {
	case time.Since(began) < stalledAfter:
		s.slow = slowAppends{}
	case s.slow.count == 0:
		s.slow = slowAppends{since: began, count: 1}
	default:
		s.slow.count++
	}
}

// noteWritten records that a write is durable, and has raised the write count to n.
func (s *store) noteWritten(n uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()

	s.written, s.refused = n, refusedAppend{}
}
