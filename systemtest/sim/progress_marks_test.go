package sim

import (
	"flag"
	"testing"
)

var markingSeedsFlag = flag.Uint64("marking-seeds", 100, "TestMarkingSeeds: how many runs, of all kinds together")

func markingKinds() []Options {
	return []Options{{Marking: true}, {Marking: true, Spread: true}, {Marking: true, Forcing: true},
		{Marking: true, Idle: true}, {Marking: true, Rot: true}}
}

// TestMarkingSeeds runs fixed seeds of each kind with progress marks. No sound replica may be behind a mark, and the
// marks must have met each event that changes the members or their numbers.
func TestMarkingSeeds(t *testing.T) {
	kinds := markingKinds()
	stats := map[string]int{}

	for _, kind := range kinds {
		for stat, count := range runSeeds(t, *fromFlag, *markingSeedsFlag/uint64(len(kinds)), kind) {
			stats[stat] += count
		}
	}

	for _, stat := range []string{statMarked, statMarkedRemotely, statMarkedInMemory, statMarkedForced,
		statMarkedRestored, statMarkedMoving, statCaughtByMark, statReadmitted, statRejoinedByBitmaps, statUpgraded} {
		t.Logf("in all: %d %s", stats[stat], stat)
		if stats[stat] == 0 && !t.Failed() {
			t.Errorf("expected some %s, got none", stat)
		}
	}
}
