package rotsim

import (
	"flag"
	"fmt"
	"maps"
	"slices"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/pmsapp/pmsapp/internal/seed"
)

var (
	fromFlag     = flag.Uint64("from", 1, "TestFixedSeeds: the first seed")
	seedsFlag    = flag.Uint64("seeds", 50, "TestFixedSeeds: how many; TestFreshSeeds runs half as many")
	commandsFlag = flag.Bool("commands", false, "the trace of a failed run has all events and commands")
)

// runSeeds runs n seeds from first on, and returns the sums of their statistics.
func runSeeds(t *testing.T, first, n uint64) map[string]int {
	var mu sync.Mutex
	sums := map[string]int{statWrongBytes: 0, statNeedlessErrors: 0}

	t.Run("seed", func(t *testing.T) {
		for seed := first; seed < first+n; seed++ {
			t.Run(fmt.Sprint(seed), func(t *testing.T) {
				t.Parallel()

				stats := map[string]int{}
				defer func() {
					mu.Lock()
					defer mu.Unlock()

					for what, count := range stats {
						sums[what] += count
					}
				}()

				synctest.Test(t, func(t *testing.T) { newSite(t, seed, stats).run() })
			})
		}
	})

	for _, what := range slices.Sorted(maps.Keys(sums)) {
		t.Logf("%9d %s", sums[what], what)
	}

	return sums
}

// TestFixedSeeds also checks that the runs reach what they are made for.
func TestFixedSeeds(t *testing.T) {
	stats := runSeeds(t, *fromFlag, *seedsFlag)
	if t.Failed() || *seedsFlag < 50 {
		return
	}

	for _, what := range []string{string(rot), string(badSector), string(formerBytes), string(lostWrite),
		string(lostChecksum), statProvedCorrupt, statProvedCopy, statUnprovedCopy, statRightErrors,
		statUnfinishedWrites, statRollbacks, statRollbacksInPlace, statWindows} {
		if stats[what] == 0 {
			t.Errorf("expected some %s, got none", what)
		}
	}
}

// TestFreshSeeds runs other seeds for each commit.
func TestFreshSeeds(t *testing.T) { runSeeds(t, seed.Rand(t).Uint64N(1<<40)+1<<20, *seedsFlag/2) }
