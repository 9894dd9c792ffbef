// Package claims tests with real daemons that what the headline of the status promises is what clients feel.
//
// It generates 200 sites, of which a turn takes 3. They have each size, with and without a witness, unequal disks and
// rooms. Some have dead nodes or paused resyncs. Each node dies in turn, and then each room. Exactly those clients must
// stop that the status has named. The flag -run Sites/site017 repeats one site. The tests need no root.
package claims

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/internal/seed"
	"github.com/pmsapp/pmsapp/systemtest/rig/turn"
)

const (
	allSites    = 200
	sitesInTurn = 3
	// writeTimeout is how long a client that should have stopped gets for a write after the failover. A slow
	// machine can therefore hide a needless alarm, but cannot fail the test.
	writeTimeout = 1500 * time.Millisecond
	// maxAttempts limits how often a trial is repeated after an election that the test has not caused.
	maxAttempts = 4
)

var errDisturbed = errors.New("the cluster has changed by itself, as it may on a busy machine")

// TestClaimsOfGeneratedSites kills each node of a site in turn, and then each room. Exactly those clients must stop
// that the status has named beforehand.
func TestClaimsOfGeneratedSites(t *testing.T) {
	t.Parallel()

	from := seed.Of(t)

	numbers := make([]int, allSites)
	for i := range numbers {
		numbers[i] = i
	}

	for _, number := range turn.Pick(t, numbers, sitesInTurn) {
		t.Run(fmt.Sprintf("site%03d", number), func(t *testing.T) {
			t.Parallel()

			s := buildSite(t, generateShape(from, number))
			for _, f := range s.failures() {
				s.check(f)
			}
		})
	}
}

func (s *site) check(f failure) {
	for attempt := 1; ; attempt++ {
		s.restartVictims()

		err := s.trial(f)
		if !errors.Is(err, errDisturbed) || attempt == maxAttempts {
			s.Must(err)
			return
		}

		s.T.Logf("the trial is repeated: %v", err)
	}
}

// trial connects the clients, reads the claim, kills nodes, and compares.
func (s *site) trial(f failure) error {
	ctx, cancel := context.WithTimeout(s.Ctx, local.Timeout)
	defer cancel()

	var clients []*client
	var failed error

	start := s.awaitCalm()
	for _, v := range s.Volumes {
		c, err := s.connect(ctx, v, volumeIn(start, v.Name).ServedBy)
		defer c.close()

		clients, failed = append(clients, c), errors.Join(failed, err)
	}

	before := s.awaitCalm()
	if before.Epoch != start.Epoch {
		return errDisturbed
	}

	if err := errors.Join(failed, checkWording(before.Safety)); err != nil {
		return err
	}

	claim, err := f.claimIn(before.Safety)
	if err != nil {
		return err
	}

	s.T.Logf("%s leads, and claims %s: %q %q; now fails %+v", before.Leader, before.Safety.Claim, before.Safety.Text,
		before.Safety.RoomsText, claim)
	s.kill(f.Nodes)

	after := s.awaitFailover(claim)

	err = s.compare(claim, clients, before, after)
	if err != nil && !claim.Everything {
		hasElected := s.awaitFailover(claim).Epoch != after.Epoch
		if hasElected || !f.kills(before.Leader) && after.Epoch != before.Epoch {
			return errors.Join(errDisturbed, err)
		}
	}

	return err
}

// checkWording checks that the sentence, the colour and the typed claim agree, at a site where all clients work.
func checkWording(s api.Safety) error {
	isSafe := len(s.IfDies) == 0

	want := api.ClaimSomethingStops
	if isSafe {
		want = api.ClaimNothingStops
	}

	if s.Claim != want || (s.Level == api.SafetyGood) != isSafe ||
		strings.Contains(s.Text, "nothing stops") != isSafe || !isSafe && s.Todo == "" {
		return fmt.Errorf("expected the claim %s with a matching level, text and advice, got %+v", want, s)
	}

	return nil
}

// awaitFailover waits until the surviving nodes serve what they should, or have noticed that they have no quorum.
func (s *site) awaitFailover(claim claim) api.Status {
	if len(s.runningStorage()) == 0 {
		return api.Status{}
	}

	if claim.Everything {
		return s.AwaitStatus("the loss of the quorum", func(status api.Status) bool { return status.Leader == "" })
	}

	return s.AwaitStatus("the failover", func(status api.Status) bool {
		return status.Leader == status.Answered && !slices.ContainsFunc(status.Volumes, func(v api.Volume) bool {
			return !slices.Contains(claim.Volumes, v.Name) && (!v.Served || claim.kills(v.ServedBy))
		})
	})
}

// compare lets all clients write at once, and returns what differs from the claim.
func (s *site) compare(claim claim, clients []*client, before, after api.Status) error {
	var writers sync.WaitGroup

	differences := make([]error, len(clients))
	for i, c := range clients {
		stops, limit := s.shouldStop(claim, c, after) && !outlivesQuorum(claim, c, before), local.Timeout
		if stops {
			limit = writeTimeout
		}

		if claim.Everything { // An election that does succeed needs time, too.
			limit += writeTimeout
		}

		writers.Go(func() {
			ctx, cancel := context.WithTimeout(s.Ctx, limit)
			defer cancel()

			if err := c.write(ctx); stops && err == nil {
				differences[i] = fmt.Errorf("needless alarm: expected %s to stop, but it works", c.volume.Name)
			} else if !stops && err != nil {
				differences[i] = fmt.Errorf("false promise: expected %s to work, got %w", c.volume.Name, err)
			}
		})
	}

	writers.Wait()

	return errors.Join(differences...)
}

// outlivesQuorum tells whether a client keeps working although the status says "everything stops". A follower that
// serves a volume needs no quorum while it reaches all in-sync replicas. The status does not count on that, because the
// volume could not be reopened without a leader.
func outlivesQuorum(claim claim, c *client, before api.Status) bool {
	return claim.Everything && c.volume.IsPinned && c.volume.Nodes[0] != before.Leader &&
		!slices.ContainsFunc(c.volume.Nodes, claim.kills)
}

// shouldStop tells whether the claim says that a client stops. "May lose" excuses only a client that was lucky: it has
// a path to the node that was elected, and none to another candidate.
func (s *site) shouldStop(claim claim, c *client, after api.Status) bool {
	if claim.Everything || slices.Contains(claim.Volumes, c.volume.Name) {
		return true
	}

	lacksPath := func(node string) bool { return !slices.Contains(c.nodes, node) }
	wasLucky := c.volume.Access == twoPaths && !lacksPath(after.Leader) &&
		slices.ContainsFunc(s.runningStorage(), lacksPath)

	return slices.ContainsFunc(claim.Hosts, func(loss api.HostLoss) bool {
		return loss.Host == c.host && loss.Volume == c.volume.Name && (loss.Certain || !wasLucky)
	})
}
