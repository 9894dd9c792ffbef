package cluster

import (
	"context"
	"net"
	"slices"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/internal/ids"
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
						t.Fatalf("the election took %v and %d terms, want %v and one", took, terms, earlyElection)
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

// Each storage node crashes once, so the order of their ids cannot hide a wrong choice.
func TestWitnessThatWinsEarlyPassesOverTheCrashedLeader(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		s.heartbeat, s.lease = 2*time.Second, 300*time.Millisecond
		storage := s.form(t, 2)

		token, _, err := leads(t, storage).c.NewToken(t.Context(), true, time.Hour)
		if err != nil {
			t.Fatal(err)
		}

		witness := s.newMachine(t, 2)
		witness.pool = ids.Pool{}
		if _, err := s.join(t.Context(), witness.dir, witness.name, token, true); err != nil {
			t.Fatal(err)
		}

		witness.start()
		voters(t, append(storage, witness), 3)

		for range storage {
			time.Sleep(settleTime) // virtual time
			old := leads(t, storage)
			survivor := storage[1-slices.Index(storage, old)]

			// The survivor needs a new and slow connection, so the witness gets its pre-vote first.
			survivor.dialDelay.Store(int64(250 * time.Millisecond))
			survivor.c.transport.CloseStreams()

			if took := timeElection(t, storage, func() { old.crash(); old.c = nil }); took > 2*time.Second {
				t.Errorf("a storage node led after %v, want no wait for the crashed one", took)
			}

			survivor.dialDelay.Store(0)
			old.start()
		}
	})
}

// crash closes a node's ports at once, so that it cannot tell the others that it leaves.
func (m *machine) crash() {
	c := m.c
	c.gossip.wire.Shutdown()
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
