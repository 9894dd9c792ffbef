package cluster

import (
	"errors"
	"testing"
	"time"

	"go.etcd.io/bbolt"
)

// hangDisk makes a transaction of a node's catalog hang until the test ends.
func hangDisk(t *testing.T, m *machine) {
	in, end, ended := make(chan struct{}), make(chan struct{}), make(chan struct{})
	go func(s *store) {
		defer close(ended)
		if err := s.update(func(*bbolt.Tx) error { close(in); <-end; return nil }); err != nil {
			t.Error(err)
		}
	}(m.c.store)
	<-in
	t.Cleanup(func() { close(end); <-ended })
}

func (m *machine) failure() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.failed
}

// TestLeaderWithHungDisk: if the disk of a leader hangs and another node can lead, another node soon does, even before
// the process of the former leader has ended. If no other node could lead, the leader does not count as replaceable.
func TestLeaderWithHungDisk(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		all := s.form(t, 3)
		old := leads(t, all)
		eventually(t, "it has told that it leads", old.c.leads.Load)
		if old.c.replacingPeers() == nil {
			t.Fatal("the others are well, and nobody sees it")
		}
		began := time.Now()
		hangDisk(t, old)
		var next *machine
		eventually(t, "another leader", func() bool {
			for _, m := range all {
				if m != old && m.c.IsLeader() {
					next = m
				}
			}
			return next != nil
		})
		if err := old.failure(); !errors.Is(err, ErrDiskHangs) {
			t.Error("the former leader does not end itself:", err)
		}
		t.Log("another node leads after", time.Since(began))
		for _, m := range all {
			if m != old && m != next {
				hangDisk(t, m)
			}
		}
		if next.c.replacingPeers() != nil {
			t.Error("nobody is left who could lead")
		}
	})
}

func TestNewLeaderWithHungDiskExitsEarly(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		m := leads(t, s.form(t, 3))
		eventually(t, "it has told that it leads", m.c.leads.Load)

		began := time.Now()
		hangDisk(t, m)
		eventually(t, "it gives way", func() bool { return m.failure() != nil })

		if took := time.Since(began); took >= diskHangTimeout {
			t.Errorf("expected it to give way after about %v, but it took %v", replaceableHangTimeout, took)
		}
	})
}

// The load that was too much for the former leader's disk may have moved with the leadership.
func TestSuccessorOfLeaderWithHungDiskDoesNotExitEarly(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		all := s.form(t, 3)
		former := leads(t, all)
		next := others(all, former)[0]
		eventually(t, "the leader has asked for test writes, as it does when its disk hangs",
			func() bool { return former.c.replacingPeers() != nil })
		eventually(t, "it leads", func() bool {
			if l := leader(all); l != nil && l != next {
				l.c.Transfer(t.Context(), next.c.Self())
			}
			return next.c.IsLeader()
		})
		began := time.Now()
		hangDisk(t, next)
		eventually(t, "it gives way", func() bool { return next.failure() != nil })
		if took := time.Since(began); took < diskHangTimeout-diskCheckInterval {
			t.Errorf("it gave way after %v", took)
		}
	})
}

// TestDiskWithQueue: a transaction that waits behind the writes of a pool does not make its disk hang, unless the disk
// stops, or passes the transaction over for long.
func TestDiskWithQueue(t *testing.T) {
	const s = time.Second
	for _, c := range []struct {
		waited, idle time.Duration
		hangs        bool
	}{{12 * s, s / 100, false}, {12 * s, 6 * s, true}, {s, time.Hour, false}, {21 * s, s / 100, true}} {
		if hangDuration(c.waited, c.idle) > diskHangTimeout != c.hangs {
			t.Errorf("%+v", c)
		}
	}
}

// TestDiskIsProbed: if a write to another disk of the leader is late, the catalog's disk is written to. So a hang of
// both is noticed although nobody changes the catalog.
func TestDiskIsProbed(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		m := leads(t, s.form(t, 1))
		m.c.store.log.Lock() // the disk hangs, and nobody waits for it yet
		m.c.ProbeDisk()
		eventually(t, "a write waits for the disk", func() bool { return m.c.store.oldestPendingIO(time.Time{}) > 0 })
		m.c.store.log.Unlock()
		eventually(t, "the write has ended", func() bool { return m.c.store.oldestPendingIO(time.Time{}) == 0 })
	})
}
