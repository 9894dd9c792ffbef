package cluster

import (
	"context"
	"net"
	"os"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// firewall refuses new TCP connections to some machines. These can still call out.
type firewall struct{ blocked sync.Map }

// newFirewall must be called before the first machine of the site starts.
func newFirewall(s *site) *firewall {
	f, dial := &firewall{}, s.dial
	s.dial = func(ctx context.Context, network, address string) (net.Conn, error) {
		if _, isBlocked := f.blocked.Load(address); isBlocked {
			return nil, syscall.ECONNREFUSED
		}

		return dial(ctx, network, address)
	}

	return f
}

func (f *firewall) block(m *machine) { f.blocked.Store(m.addr, true) }
func (f *firewall) open(m *machine)  { f.blocked.Delete(m.addr) }

func (m *machine) joinWith(all []*machine, how JoinOptions) {
	m.t.Helper()

	how.Token = tokenOf(m.t, all, how.Witness)
	if _, err := (joiner{m.site.dial}).join(m.t.Context(), m.dir, m.name, how); err != nil {
		m.t.Fatal(err)
	}
}

// pairInMaintenance returns two nodes, of which the second has handed its vote over.
func (s *site) pairInMaintenance(t *testing.T) (all []*machine, resting ids.Node) {
	all, a, b := s.pair(t)
	resting = b.c.Self()

	commit(t, all, catalog.SetMaintenance{Node: resting, On: true})
	eventually(t, "the vote is handed over", func() bool { return a.c.CanSpareVote(resting) })

	return all, resting
}

// waysToAVote returns machines of which the last is stopped, and asks for a vote when it starts.
var waysToAVote = map[string]func(*testing.T, *site) []*machine{
	"a second node joins": func(t *testing.T, s *site) []*machine {
		all := append(s.form(t, 1), s.newMachine(t, 1))
		all[1].joinWith(all, JoinOptions{})

		return all
	},
	"a witness joins": func(t *testing.T, s *site) []*machine {
		all := append(s.form(t, 2), s.newMachine(t, 2))
		all[2].pool = ids.Pool{}
		all[2].joinWith(all, JoinOptions{Witness: true})

		return all
	},
	"a node was reinstalled": func(t *testing.T, s *site) []*machine {
		all := s.form(t, 3)
		all[2].stop()
		all[2].dir = t.TempDir()
		all[2].joinWith(all, JoinOptions{Reinstalled: true})

		return all
	},
	"a node has lost its catalog": func(t *testing.T, s *site) []*machine {
		all := s.form(t, 3)
		all[2].stop()
		if err := os.Remove(catalogPath(all[2].dir)); err != nil {
			t.Fatal(err)
		}

		return all
	},
	"a maintenance has ended": func(t *testing.T, s *site) []*machine {
		all, resting := s.pairInMaintenance(t)
		all[1].stop()
		commit(t, all, catalog.SetMaintenance{Node: resting})

		return all
	},
	"a non-voter has a new address": func(t *testing.T, s *site) []*machine {
		all, resting := s.pairInMaintenance(t)
		all[1].stop()
		all[1].addr = s.address(1)
		commit(t, all, catalog.SetMaintenance{Node: resting})

		return all
	},
	"the quorum was forced": func(t *testing.T, s *site) []*machine {
		all, a, b := s.pair(t)
		b.stop()
		a.goAlone(nil)

		return all
	},
}

// expectNoVote checks that the last machine gets no vote within a minute, and that the others keep their quorum.
func expectNoVote(t *testing.T, all []*machine) {
	t.Helper()

	<-time.After(time.Minute)

	if last := all[len(all)-1]; all[0].c.Voters()[last.c.Self()] {
		t.Fatalf("expected no vote for %s, which the leader cannot reach, but it has one", last.name)
	}

	propose(t, all, "the others have a quorum")
}

func TestNodeGetsItsVoteOnlyWhenTheLeaderReachesIt(t *testing.T) {
	t.Parallel()

	for name, prepare := range waysToAVote {
		t.Run(name, func(t *testing.T) {
			inSite(t, func(t *testing.T, s *site) {
				wall := newFirewall(s)
				all := prepare(t, s)
				last := all[len(all)-1]

				wall.block(last)
				last.start()
				expectNoVote(t, all)

				wall.open(last)
				voters(t, all, len(all))
			})
		})
	}
}

func TestConnectionFromBeforeTheFirewallEarnsNoVote(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		wall := newFirewall(s)
		all, resting := s.pairInMaintenance(t)

		wall.block(all[1])
		commit(t, all, catalog.SetMaintenance{Node: resting})
		expectNoVote(t, all)

		wall.open(all[1])
		together(t, all)
	})
}
