package cluster

import (
	"context"
	"errors"
	"sync"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
)

// promisedPause is the README's limit for a single fault.
const promisedPause = 8 * time.Second

// stuckJournal is a journal whose writes wait until released is closed.
type stuckJournal struct {
	journalFile
	released chan struct{}
}

func (j stuckJournal) WriteAt(b []byte, off int64) (int, error) {
	<-j.released

	return j.journalFile.WriteAt(b, off)
}

// stickJournal makes the next write to a node's journal wait until the result is called, or the test ends.
func stickJournal(t *testing.T, m *machine) (release func()) {
	s, released := m.c.store, make(chan struct{})

	s.log.Lock()
	s.journal.f = stuckJournal{s.journal.f, released}
	s.log.Unlock()

	release = sync.OnceFunc(func() { close(released) })
	t.Cleanup(release)

	return release
}

// formWithWorkingDisks forms a cluster whose disks complete writes to other files all the time.
func formWithWorkingDisks(t *testing.T, s *site, nodes int) (all []*machine, first *machine) {
	s.diskWrote = time.Now
	all = s.form(t, nodes)
	first = leads(t, all)

	eventually(t, "each node has a journal", func() bool {
		return hasJournal(all[0]) && hasJournal(all[1]) && hasJournal(all[nodes-1])
	})

	return all, first
}

func hasJournal(m *machine) bool {
	m.c.store.log.Lock()
	defer m.c.store.log.Unlock()

	return m.c.store.journal != nil
}

// proposeChange gives a leader something to append. It does not wait for the outcome.
func proposeChange(t *testing.T, m *machine) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
	defer cancel()

	_, _ = m.c.Propose(ctx, catalog.Command{Body: catalog.MoveHome{Node: m.c.Self()}})
}

func transferTo(t *testing.T, all []*machine, next *machine) {
	eventually(t, next.name+" leads", func() bool {
		if l := leader(all); l != nil && l != next {
			_ = l.c.Transfer(t.Context(), next.c.Self())
		}

		return next.c.IsLeader()
	})
}

// timeToExit returns how long it takes from now until a node ends itself because of its disk.
func timeToExit(t *testing.T, m *machine) time.Duration {
	began := time.Now()
	for m.failure() == nil && time.Since(began) < 2*busyDiskTimeout {
		time.Sleep(diskCheckInterval)
	}

	if err := m.failure(); !errors.Is(err, ErrDiskHangs) {
		t.Fatalf("expected %s to exit with ErrDiskHangs, but its failure is %v", m.name, err)
	}

	return time.Since(began)
}

func TestLeaderWithStuckJournalIsReplacedInTime(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		all, first := formWithWorkingDisks(t, s, 3)
		stickJournal(t, first)
		began := time.Now()
		proposeChange(t, first)

		timeToExit(t, first)
		leads(t, others(all, first))

		if took := time.Since(began); took > promisedPause-3*time.Second {
			t.Errorf("expected a new leader with 3 s to spare for the hosts, but it took %v", took)
		}
	})
}

func TestProposalBehindAStuckWriteEndsWhenTheLeaderExits(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		_, first := formWithWorkingDisks(t, s, 3)
		stickJournal(t, first)

		for _, want := range []error{ErrUnknown, ErrNotLeader} {
			ctx, cancel := context.WithTimeout(t.Context(), promisedPause)
			_, err := first.c.Propose(ctx, catalog.Command{Body: catalog.MoveHome{Node: first.c.Self()}})
			if !errors.Is(err, want) || ctx.Err() != nil {
				t.Errorf("expected %q in time, but got %v", want, err)
			}
			cancel()
		}
	})
}

func TestLeaderWhoseFirstEntryIsStuckIsReplacedInTime(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		all, first := formWithWorkingDisks(t, s, 3)
		next := others(all, first)[0]
		time.Sleep(time.Second) // so that it has all entries of the former term
		stickJournal(t, next)

		if err := first.c.Transfer(t.Context(), next.c.Self()); err != nil {
			t.Fatal(err)
		}

		if took := timeToExit(t, next); took > promisedPause-3*time.Second {
			t.Errorf("expected the new leader to exit early, but it took %v", took)
		}
	})
}

func TestLeaderThatNobodyCanReplaceWaitsForItsWrite(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		all, first := formWithWorkingDisks(t, s, 3)
		stickJournal(t, first)
		stickJournal(t, others(all, first)[0])
		proposeChange(t, first)

		if took := timeToExit(t, first); took < busyDiskTimeout {
			t.Errorf("expected it to wait for %v, but it exited after %v", busyDiskTimeout, took)
		}
	})
}

// The former leader has restarted, so only the others remember that it has exited.
func TestLeaderExitsEarlyOnlyOnceInHoldDownTime(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		all, first := formWithWorkingDisks(t, s, 3)
		stickOnce := func() time.Duration {
			transferTo(t, all, first)
			release := stickJournal(t, first)
			proposeChange(t, first)
			took := timeToExit(t, first)
			leads(t, others(all, first))

			release()
			first.stop()
			first.failed = nil
			first.start()

			return took
		}

		stickOnce()
		if took := stickOnce(); took < busyDiskTimeout {
			t.Errorf("expected no second early exit, but it came after %v", took)
		}

		time.Sleep(holdDownTime)
		if took := stickOnce(); took > promisedPause {
			t.Errorf("expected an early exit after the hold-down, but it came after %v", took)
		}
	})
}

func TestSlowWriteThatEndsBeginsNoHoldDown(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		all, first := formWithWorkingDisks(t, s, 3)
		release := stickJournal(t, first)
		proposeChange(t, first)
		time.Sleep(3700 * time.Millisecond) // The others were asked for test writes.
		release()

		time.Sleep(time.Minute)
		if err := first.failure(); err != nil {
			t.Fatalf("expected the leader to stay, but it exited: %v", err)
		}

		next := others(all, first)[0]
		transferTo(t, all, next)
		stickJournal(t, next)
		proposeChange(t, next)

		if took := timeToExit(t, next); took > promisedPause {
			t.Errorf("expected an early exit, but it came after %v", took)
		}
	})
}
