package sim

import (
	"flag"
	"fmt"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/systemtest/rig/turn"
)

var learn = flag.Bool("learn", false, "TestBites: write the seeds that find breaks late into testdata/bites.txt")

const (
	maxSeeds   = 2000 // the number of seeds that must be enough to find a broken invariant
	earlySeeds = 4    // a planted fault that one of the first few seeds finds is not written to the file
)

// knownSeedsFile is the file from which knownSeeds reads.
const knownSeedsFile = "testdata/bites.txt"

// knownSeeds returns, for some planted faults, a seed that found the planted fault before. TestBites tries that seed
// first, because only one seed in hundreds finds some of the planted faults. If it does not find the planted fault any
// more, TestBites tries all seeds. Any change of the tested code can change what a seed does; -learn writes new seeds.
func knownSeeds(t *testing.T) map[PlantedFault]uint64 {
	text, err := os.ReadFile(knownSeedsFile)
	if err != nil {
		t.Fatal(err)
	}
	out := map[PlantedFault]uint64{}
	for line := range strings.Lines(string(text)) {
		seed, b, _ := strings.Cut(strings.TrimSpace(line), " ")
		var n uint64
		if _, err := fmt.Sscan(seed, &n); err != nil {
			t.Fatalf("%s: %q: %v", knownSeedsFile, line, err)
		}
		out[PlantedFault(b)] = n
	}
	return out
}

// TestBites plants a violation of each invariant. The simulation must notice each of them.
func TestBites(t *testing.T) {
	if testing.Short() {
		t.Skip("it takes minutes")
	}
	first, text := knownSeeds(t), ""
	faults := PlantedFaults()
	if *breakFlag == "" && !*learn {
		faults = turn.Pick(t, faults, (len(faults)+2)/3)
	}
	for _, b := range faults {
		if !strings.Contains(string(b), *breakFlag) {
			continue
		}
		t.Run(string(b), func(t *testing.T) {
			start := time.Now()
			var mu sync.Mutex
			var found uint64
			var why error
			kind := Options{Break: b, Spread: b.needsSpreadRun(), Following: b.needsFollowingRun(),
				Forcing: b.needsForcingRun(), Idle: b.needsIdleRun(), ParallelAppends: b.needsParallelAppends(),
				Rot: b.needsRotRun(), Marking: b.needsMarkingRun()}
			look := func(seed uint64) bool {
				r := Run(kind.with(seed))
				mu.Lock()
				defer mu.Unlock()
				if r.Err != nil && (found == 0 || seed < found) {
					found, why = seed, r.Err
				}
				return r.Err != nil
			}
			if first[b] == 0 || !look(first[b]) {
				forEachSeed(1, maxSeeds, look)
			}
			if found == 0 {
				t.Fatalf("%d seeds did not notice", maxSeeds)
			}
			// A seed that also fails without the planted fault says nothing about the planted fault.
			o := kind.with(found)
			o.Break = BreakNothing
			if r := Run(o); r.Err != nil {
				t.Errorf("seed %d fails unbroken too: %v\n%s", found, r.Err, replayCommand(o))
			}
			if found > earlySeeds {
				text += fmt.Sprintln(found, b)
			}
			o.Break = b
			t.Logf("seed %d, %.1f s: %.200v\n%s", found, time.Since(start).Seconds(), why, replayCommand(o))
		})
	}
	if *learn && !t.Failed() && *breakFlag == "" {
		if err := os.WriteFile(knownSeedsFile, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
}
