package growth

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
)

// pauseWatch is how long guests that should have stopped are watched. A slow machine can therefore hide a needless
// alarm, but cannot fail the test.
const pauseWatch = 1500 * time.Millisecond

// checkHeadline compares the headline with the size of the site, and then with what the guests feel when a node dies.
func (s *site) checkHeadline(chooseVictim func(api.Status) string) {
	s.T.Helper()

	calm := s.awaitCalm()
	survives := len(calm.Nodes) >= 3

	status := s.awaitStatus(fmt.Sprint("the headline for ", len(calm.Nodes), " nodes"), func(now api.Status) bool {
		if survives {
			return claimsNothingStops(now)
		}

		return claimsEverythingStops(now)
	})

	victim := s.Index(chooseVictim(status))
	s.T.Logf("%d nodes, and %s leads: %q; now %s dies", len(status.Nodes), status.Leader, status.Safety.Text,
		s.Nodes[victim].Name)
	s.Must(s.Kill(victim))

	if survives {
		s.awaitWrites()
		s.verifyData()
	} else {
		s.expectNoWrites(len(status.Nodes))
	}

	s.Must(s.Start(victim))
	s.awaitWrites()
	s.awaitCalm()
	s.verifyData()
}

func claimsNothingStops(status api.Status) bool {
	copies := len(status.Nodes)
	for _, v := range status.Volumes {
		copies = min(copies, len(v.Replicas))
	}

	return status.Safety.Claim == api.ClaimNothingStops && len(status.Safety.IfDies) == 0 &&
		status.Safety.Text == fmt.Sprintf("All data is on %d nodes. If any one dies now, nothing stops.", copies)
}

func claimsEverythingStops(status api.Status) bool {
	isHarmless := func(d api.IfDies) bool { return !d.Everything }

	return status.Safety.Claim == api.ClaimSomethingStops && status.Safety.Level != api.SafetyGood &&
		len(status.Safety.IfDies) == len(status.Nodes) && !slices.ContainsFunc(status.Safety.IfDies, isHarmless)
}

func theLeader(status api.Status) string { return status.Leader }

// aFollower returns a node that has a replica of the LUN and does not lead, if there is one.
func aFollower(status api.Status) string {
	for _, node := range nodesOf(status, lun) {
		if node != status.Leader {
			return node
		}
	}

	return status.Leader
}

// watchWrites returns a function that names the busy guests, by whether they have completed a write that they have
// begun after this call.
func (s *site) watchWrites() func() (working, waiting []string) {
	before := map[*guest]int64{}
	for _, g := range s.guests {
		before[g] = g.written.Load()
	}

	return func() (working, waiting []string) {
		for _, g := range s.guests {
			if g.written.Load() > before[g]+1 { // One write may have been under way.
				working = append(working, g.volume)
			} else if g.isBusy {
				waiting = append(waiting, g.volume)
			}
		}

		return working, waiting
	}
}

func (s *site) awaitWrites() {
	s.T.Helper()

	progress := s.watchWrites()
	s.Retry("the writes of all guests", func(context.Context) error {
		if _, waiting := progress(); len(waiting) > 0 {
			return fmt.Errorf("the guests of %v wait", waiting)
		}

		return nil
	})
}

func (s *site) expectNoWrites(nodes int) {
	s.T.Helper()

	progress := s.watchWrites()
	if nodes > 1 {
		s.awaitStatus("a headline that says that I/O has stopped", func(status api.Status) bool {
			return status.Leader == "" && status.Safety.Claim == api.ClaimStopped
		})
	}

	<-time.After(pauseWatch)

	if working, _ := progress(); len(working) > 0 {
		s.T.Fatalf("needless alarm: expected everything to stop, but the guests of %v work", working)
	}
}
