package sim

import (
	"flag"
	"sync"
	"testing"
)

var revertSeedsFlag = flag.Uint64("setbacks", 24, "TestRevertedMembers: how many seeds")

// TestRevertedMembers runs seeds in which members are reverted within an epoch. Each outcome of that must occur in
// some.
func TestRevertedMembers(t *testing.T) {
	var mu sync.Mutex
	stats := map[string]int{}
	forEachSeed(0, *revertSeedsFlag, func(i uint64) bool {
		o := Options{Seed: 8*i + 4}
		r := Run(o)
		mu.Lock()
		defer mu.Unlock()
		for k, n := range r.Stats {
			stats[k] += n
		}
		if r.Err != nil {
			reportFailure(t, o)
		}
		return r.Err != nil
	})
	for _, k := range []string{statRevertedInEpoch, statServedAlone, statRescued} {
		if t.Logf("%9d %s", stats[k], k); stats[k] == 0 && !t.Failed() {
			t.Errorf("no %s", k)
		}
	}
}

// TestRevertedToStop runs seeds that end with a revert to an orderly stop, after a resync or after a reconnect.
func TestRevertedToStop(t *testing.T) {
	reverts := 0

	for seed := uint64(1); seed <= 8; seed++ {
		r := Run(Options{Seed: seed, revertsToStop: true})
		if r.Err != nil {
			t.Errorf("seed %d: %v", seed, r.Err)
		}

		reverts += r.Stats[statRevertedToStop]
	}

	if reverts < 3 {
		t.Errorf("expected at least 3 %s, got %d", statRevertedToStop, reverts)
	}
}
