package guest

import (
	"fmt"
	"maps"
	"slices"
	"time"
)

// storageKind is something that each host writes to. Its value is the folder below /mnt.
type storageKind string

const (
	sharedLUN storageKind = "shared"
	ownLUN    storageKind = "own" // No other host logs in to its target, so it has the pauses of a single host.
	nfsShare  storageKind = "s"
)

var storageKinds = []storageKind{sharedLUN, ownLUN, nfsShare}

// leaderChange is a way in which the leadership moves. Each fault is one, too.
type leaderChange string

const (
	upgraded   leaderChange = "rolling upgrade"
	handedOver leaderChange = "handed over"
	handedBack leaderChange = "handed back" // to a node that has led within timeWait
)

// pauses has the longest I/O pause of either host in one change of the leader.
type pauses map[storageKind]time.Duration

func (p pauses) String() string {
	return fmt.Sprintf("shared LUN %.2f s, own LUN %.2f s, share %.2f s", p[sharedLUN].Seconds(), p[ownLUN].Seconds(),
		p[nfsShare].Seconds())
}

// awaitProgress waits until all loads have gone on after a change of the leader.
func (s *twoHosts) awaitProgress(changed time.Time) {
	s.t.Helper()

	for _, kind := range storageKinds {
		waitForProgress(s.t, s.loads[kind], changed)
	}
}

// record waits until the hosts have gone on after a change, notes their pauses since it began, and checks their leases.
func (s *twoHosts) record(change leaderChange, began, ended time.Time) {
	s.t.Helper()
	s.awaitProgress(ended)

	longest := pauses{}
	for kind, loads := range s.loads {
		longest[kind] = ioPause(loads, began)
	}

	s.pauses[change] = append(s.pauses[change], longest)
	s.t.Logf("%s at %s: %v", change, began.Format(time.TimeOnly), longest)

	for _, m := range s.hosts {
		m.expectLeases()
	}
}

// logPauses logs the figures of docs/FAILOVER.md. They depend on the machine, so they are no verdict.
func (s *twoHosts) logPauses() {
	var costOfSharing time.Duration

	for _, change := range slices.Sorted(maps.Keys(s.pauses)) {
		trials := s.pauses[change]
		median, longest := pauses{}, pauses{}

		for _, kind := range storageKinds {
			var sorted []time.Duration
			for _, trial := range trials {
				sorted = append(sorted, trial[kind])
			}
			slices.Sort(sorted)

			median[kind] = (sorted[(len(sorted)-1)/2] + sorted[len(sorted)/2]) / 2
			longest[kind] = slices.Max(sorted)
		}

		for _, trial := range trials {
			costOfSharing = max(costOfSharing, trial[sharedLUN]-trial[ownLUN])
		}

		s.t.Logf("%s, %d times; median: %v; maximum: %v", change, len(trials), median, longest)
	}

	s.t.Logf("in one change the shared LUN paused at most %.2f s longer than a host's own", costOfSharing.Seconds())
}
