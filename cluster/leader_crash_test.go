package cluster

import (
	"context"
	"net"
	"slices"
	"sync/atomic"
	"syscall"
	"testing"
	"time"
)

// The machines of these tests have a heartbeat timeout of 300 ms, and a lease of 200 ms.
const (
	earlyElection = 290 * time.Millisecond
	settleTime    = 2 * time.Second
)

// timeElection returns how long the other machines need to elect one of them after an event.
func timeElection(t *testing.T, all []*machine, event func()) time.Duration {
	t.Helper()

	began := time.Now()
	event()
	eventually(t, "another machine leads", func() bool { return leader(all) != nil })

	return time.Since(began)
}

func TestCrashedLeaderIsReplacedBeforeTheHeartbeatTimeout(t *testing.T) {
	for name, size := range map[string]int{"three nodes": 3, "five nodes": 5} {
		t.Run(name, func(t *testing.T) {
			inSite(t, func(t *testing.T, s *site) {
				all := s.form(t, size)

				for round := range 4 {
					time.Sleep(settleTime + time.Duration(round)*17*time.Millisecond) // virtual time
					old := leads(t, all)
					term := old.c.raft.CurrentTerm()

					took := timeElection(t, all, func() { old.crash(); old.c = nil })
					if terms := leader(all).c.raft.CurrentTerm() - term; took > earlyElection || terms != 1 {
						t.Fatalf("the election took %v and %d terms, want one term within %v", took, terms, earlyElection)
					}

					old.start()
				}

				time.Sleep(settleTime) // virtual time
				for _, m := range all {
					if got := m.c.raft.ReloadableConfig().HeartbeatTimeout; got != m.c.cfg.HeartbeatTimeout {
						t.Errorf("%s has a heartbeat timeout of %v, want the configured one again", m.name, got)
					}
				}
			})
		})
	}
}

// crash ends a node without the delay of leaving gossip, and closes its port at once.
func (m *machine) crash() {
	c := m.c
	c.mux.close()
	c.cancel()

	closed := make(chan struct{})
	go func() { defer close(closed); c.Close() }()
	m.closing = closed
}

// rejectingFirewall rejects new connections to some addresses.
type rejectingFirewall struct {
	dial    dialFunc
	rejects atomic.Pointer[[]string]
}

func (f *rejectingFirewall) connect(ctx context.Context, network, address string) (net.Conn, error) {
	if rejected := f.rejects.Load(); rejected != nil && slices.Contains(*rejected, address) {
		return nil, &net.OpError{Op: "dial", Net: network, Err: syscall.ECONNREFUSED}
	}

	return f.dial(ctx, network, address)
}

func TestLeaderThatIsHeardSurvivesRefusedConnections(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		wall := &rejectingFirewall{dial: s.dial}
		s.dial = wall.connect
		all := s.form(t, 3)
		lead := leads(t, all)
		term := lead.c.raft.CurrentTerm()
		followers := slices.DeleteFunc(slices.Clone(all), func(m *machine) bool { return m == lead })

		wall.rejects.Store(&[]string{lead.addr})
		for range 20 {
			for _, m := range followers {
				m.c.hangups <- hangup{lead.c.Self(), time.Now()}
			}

			time.Sleep(330 * time.Millisecond) // virtual time
		}

		if !lead.c.IsLeader() || lead.c.raft.CurrentTerm() != term {
			t.Errorf("the term is %d, want the leader to stay in term %d", lead.c.raft.CurrentTerm(), term)
		}
	})
}

func TestOneRejectedNodeDeposesNobody(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		wall := &rejectingFirewall{dial: s.dial}
		s.dial = wall.connect
		all := s.form(t, 3)
		lead := leads(t, all)
		term := lead.c.raft.CurrentTerm()
		cut := all[(slices.Index(all, lead)+1)%len(all)]

		// The leader cannot reach this follower any more, and the follower takes it for crashed.
		wall.rejects.Store(&[]string{cut.addr, lead.addr})
		cut.c.mux.closeConnsOfCA(cut.c.id.acceptedKeys()[0].digest())
		time.Sleep(earlyElection) // virtual time

		if !cut.c.Leader().IsZero() {
			t.Error("the follower still knows a leader, want it to stand for election")
		}

		time.Sleep(settleTime) // virtual time
		if !lead.c.IsLeader() || lead.c.raft.CurrentTerm() != term {
			t.Errorf("the term is %d, want the leader to stay in term %d", lead.c.raft.CurrentTerm(), term)
		}
	})
}

func TestIdleLeaderKeepsItsLeaseWithAnyHeartbeatTimeout(t *testing.T) {
	for _, heartbeat := range []time.Duration{500 * time.Millisecond, 2 * time.Second} {
		t.Run(heartbeat.String(), func(t *testing.T) {
			inSite(t, func(t *testing.T, s *site) {
				s.heartbeat, s.lease = heartbeat, 300*time.Millisecond
				lead := leads(t, s.form(t, 3))
				term := lead.c.raft.CurrentTerm()

				time.Sleep(20 * time.Second) // virtual time

				if !lead.c.IsLeader() || lead.c.raft.CurrentTerm() != term {
					t.Errorf("the term is %d, want the leader to stay in term %d", lead.c.raft.CurrentTerm(), term)
				}
			})
		})
	}
}
