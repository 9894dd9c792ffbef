package sim

import (
	"flag"
	"fmt"
	"hash/fnv"
	"io"
	"maps"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/pmsapp/pmsapp/internal/seed"
)

var (
	seedFlag    = flag.Uint64("seed", 0, "TestReplay: the seed")
	breakFlag   = flag.String("break", "", "TestReplay, TestBites: only the breaks whose text has this")
	fromFlag    = flag.Uint64("from", 1, "TestFixedSeeds: the first seed")
	seedsFlag   = flag.Uint64("seeds", 200, "TestFixedSeeds: how many")
	freshFlag   = flag.Uint64("fresh", 50, "TestFreshSeeds: how many")
	spreadFlag  = flag.Bool("spread", false, "TestReplay, TestFixedSeeds, TestFreshSeeds: spread runs")
	followFlag  = flag.Bool("following", false, "TestReplay, TestFixedSeeds, TestFreshSeeds: following runs")
	forcingFlag = flag.Bool("forcing", false, "TestReplay, TestFixedSeeds, TestFreshSeeds: forcing runs")
	idleFlag    = flag.Bool("idle", false, "TestReplay, TestFixedSeeds, TestFreshSeeds: idle runs")
	rotFlag     = flag.Bool("rot", false, "TestReplay, TestFixedSeeds, TestFreshSeeds: rot runs")
	partialFlag = flag.Bool("partial", false, "TestReplay, TestFixedSeeds, TestFreshSeeds: partial scans")
	appendsFlag = flag.Bool("appends", false, "TestReplay, TestFixedSeeds, TestFreshSeeds: parallel appends")
	markingFlag = flag.Bool("marking", false, "TestReplay, TestFixedSeeds, TestFreshSeeds: progress marks")
	foreverFlag = flag.Bool("forever", false, "TestForever: go on until a seed fails, or somebody stops it")
)

// replayCommand returns the command that repeats a run.
func replayCommand(o Options) string {
	s := fmt.Sprintf("go test ./systemtest/sim -run '^TestReplay$' -v -seed=%d", o.Seed)
	if o.Spread {
		s += " -spread"
	}
	if o.Following {
		s += " -following"
	}
	if o.Forcing {
		s += " -forcing"
	}
	if o.Idle {
		s += " -idle"
	}
	if o.Rot {
		s += " -rot"
	}
	if o.ParallelAppends {
		s += " -appends"
	}
	if o.Marking {
		s += " -marking"
	}
	if o.PartialScans {
		s += " -partial"
	}
	if o.Break != BreakNothing {
		s += fmt.Sprintf(" -break=%q", string(o.Break))
	}
	return s
}

// reportFailure repeats a failed run with a longer trace, and reports the error.
func reportFailure(t *testing.T, o Options) {
	t.Helper()
	o.Lines = 150
	r := Run(o)
	t.Errorf("seed %d: %v\n\nits last events:\n%s\nall of them: %s", o.Seed, r.Err, r.Trace, replayCommand(o))
}

// forEachSeed runs fn for n seeds from first on, on all processors. It stops early when fn returns true. The runs share
// no data.
func forEachSeed(first, n uint64, fn func(seed uint64) (stop bool)) {
	var next atomic.Uint64
	var over atomic.Bool
	var wg sync.WaitGroup
	for range runtime.GOMAXPROCS(0) {
		wg.Go(func() {
			for !over.Load() {
				i := next.Add(1) - 1
				if i >= n {
					return
				}
				if fn(first + i) {
					over.Store(true)
				}
			}
		})
	}
	wg.Wait()
}

// runSeeds runs n seeds from first on, and reports those that fail. It stops after the first few failures. It returns
// the sums of their statistics. kind has the options of all runs.
func runSeeds(t *testing.T, first, n uint64, kind Options) map[string]int {
	var mu sync.Mutex
	var bad []uint64
	stats := map[string]int{}
	forEachSeed(first, n, func(seed uint64) bool {
		r := Run(kind.with(seed))
		mu.Lock()
		defer mu.Unlock()
		stats["events"] += r.Events
		stats["answers"] += r.Ops
		for k, v := range r.Stats {
			stats[k] += v
		}
		if r.Err != nil {
			bad = append(bad, seed)
		}
		return len(bad) >= 3
	})
	slices.Sort(bad)
	for _, seed := range bad {
		reportFailure(t, kind.with(seed))
	}
	for _, k := range []string{statRecordedPresent, statDigests, statMissedBlocks, statOrderlyStops, statUpgraded} {
		if len(bad) == 0 && n >= 50 && stats[k] == 0 {
			t.Errorf("no %s", k)
		}
	}
	for _, k := range slices.Sorted(maps.Keys(stats)) {
		t.Logf("%9d %s", stats[k], k)
	}
	return stats
}

func (o Options) with(seed uint64) Options {
	o.Seed = seed
	return o
}

// optionsFromFlags returns the kind of runs that the flags ask for.
func optionsFromFlags() Options {
	return Options{Spread: *spreadFlag, Following: *followFlag, Forcing: *forcingFlag, Idle: *idleFlag,
		PartialScans: *partialFlag, ParallelAppends: *appendsFlag, Rot: *rotFlag, Marking: *markingFlag}
}

func TestFixedSeeds(t *testing.T) { runSeeds(t, *fromFlag, *seedsFlag, optionsFromFlags()) }

// TestFollowingSeeds runs fixed seeds as following runs. Everything that these runs are made for must happen in some of
// them.
func TestFollowingSeeds(t *testing.T) {
	stats := runSeeds(t, 1, 24, Options{Following: true})
	for _, k := range []string{statRelays, statLeased, statChallenged, statStopped} {
		if stats[k] == 0 && !t.Failed() {
			t.Errorf("no %s", k)
		}
	}
}

// TestForcingSeeds runs fixed seeds as forcing runs. Replicas with and without lost writes must occur in some of them.
func TestForcingSeeds(t *testing.T) {
	stats := runSeeds(t, 1, 24, Options{Forcing: true})
	for _, k := range []string{statDiverged, statOlder, statRejoinedByBitmaps, statRejoinedInFull} {
		if stats[k] == 0 && !t.Failed() {
			t.Errorf("no %s", k)
		}
	}
}

// TestIdleSeeds runs fixed seeds as idle runs. Everything that these runs are made for must happen in some of them.
func TestIdleSeeds(t *testing.T) {
	stats := runSeeds(t, 1, 24, Options{Idle: true})
	for _, k := range []string{statReadmitted, statEligibilityEnded, statConfirmedAlone, statEligibleReverted,
		statReadmittedUnequal, statRevertedRefused} {
		if stats[k] == 0 && !t.Failed() {
			t.Errorf("expected some %s, got none", k)
		}
	}

	runSeeds(t, 1, 4, Options{Idle: true, Spread: true})
}

// TestRotSeeds runs fixed seeds as rot runs. Everything that these runs are made for must happen in some of them.
func TestRotSeeds(t *testing.T) {
	stats := runSeeds(t, 1, 24, Options{Rot: true})
	for _, k := range []string{statCorrected, statClearRefused, statRotInBlackout, statSpoiledWrites, statRotInTurn,
		statServedAloneAtCut, statSnapshotOfUnfinished, statFormerBytesRestored, statFormerWrites, statUnreadSuspects,
		statRepairsChecked} {
		if stats[k] == 0 && !t.Failed() {
			t.Errorf("expected some %s, got none", k)
		}
	}

	runSeeds(t, 1, 4, Options{Rot: true, Spread: true})
}

// TestSpreadSeeds runs fixed seeds as spread runs. Everything that these runs are made for must happen in some of them.
func TestSpreadSeeds(t *testing.T) {
	stats := runSeeds(t, 1, 24, Options{Spread: true})
	for _, k := range []string{statPartitions, statMinutePauses, statLagging, statRevertedPools, statRepeated,
		statReplaced, statOldWrite,
		statLateWindowWrites, statHung, statUnmapped, statForwarded, statIsolated} {
		if stats[k] == 0 && !t.Failed() {
			t.Errorf("no %s", k)
		}
	}
}

// TestPartialScanSeeds runs fixed seeds with a controller that scans as it does with many volumes.
func TestPartialScanSeeds(t *testing.T) {
	runSeeds(t, 1, 16, Options{PartialScans: true})
	runSeeds(t, 1, 4, Options{PartialScans: true, Spread: true})
}

// TestParallelAppendSeeds runs fixed seeds with parallel appends. Each of their faults must strike in some of them.
func TestParallelAppendSeeds(t *testing.T) {
	stats := runSeeds(t, 1, 24, Options{ParallelAppends: true})
	for _, k := range []string{statAppendsCut, statAppendsFailed, statCommitsReverted, statSentRecovered} {
		if stats[k] == 0 && !t.Failed() {
			t.Errorf("expected some %s, got none", k)
		}
	}

	runSeeds(t, 1, 4, Options{ParallelAppends: true, Spread: true})
}

// TestFreshSeeds runs other seeds for each commit.
func TestFreshSeeds(t *testing.T) {
	first := seed.Rand(t).Uint64N(1<<40) + 1<<20
	t.Logf("seeds from %d", first)
	runSeeds(t, first, *freshFlag, optionsFromFlags())
}

// TestForever is run by `make sim`.
func TestForever(t *testing.T) {
	if !*foreverFlag {
		return
	}
	for first := seed.Rand(t).Uint64N(1<<40) + 1<<20; !t.Failed(); first += 1000 {
		fmt.Printf("seeds %d to %d\n", first, first+999)
		runSeeds(t, first, 1000, Options{})
		runSeeds(t, first, 250, Options{Spread: true})
		runSeeds(t, first, 250, Options{Following: true})
		runSeeds(t, first, 250, Options{Forcing: true})
		runSeeds(t, first, 250, Options{Idle: true})
		runSeeds(t, first, 250, Options{Rot: true})
		runSeeds(t, first, 250, Options{PartialScans: true})
		runSeeds(t, first, 250, Options{ParallelAppends: true})
		for _, kind := range markingKinds() {
			runSeeds(t, first, 100, kind)
		}
	}
}

// TestReplay runs one seed and prints its trace.
func TestReplay(t *testing.T) {
	if *seedFlag == 0 {
		t.Skip("no seed is given")
	}
	b := BreakNothing
	for _, x := range PlantedFaults() {
		if *breakFlag != "" && strings.Contains(string(x), *breakFlag) {
			b = x
		}
	}
	r := Run(Options{Seed: *seedFlag, Break: b, Spread: *spreadFlag, Following: *followFlag, Forcing: *forcingFlag,
		Idle: *idleFlag, PartialScans: *partialFlag, ParallelAppends: *appendsFlag, Rot: *rotFlag,
		Marking: *markingFlag, Live: func(s string) { fmt.Println(s) }})
	t.Logf("%d events, %d answers, %v", r.Events, r.Ops, r.Stats)
	if r.Err != nil {
		t.Errorf("seed %d: %v", *seedFlag, r.Err)
	}
}

// TestSeedsReplay checks that a seed determines the whole run: two runs with the same seed have exactly the same
// trace.
func TestSeedsReplay(t *testing.T) {
	sum := func(seed uint64) uint64 {
		h := fnv.New64()
		Run(Options{Seed: seed, Spread: seed > 10, Live: func(s string) { io.WriteString(h, s+"\n") }})
		return h.Sum64()
	}
	for seed := uint64(1); seed <= 13; seed++ {
		if first, second := sum(seed), sum(seed); first != second {
			t.Errorf("two runs of seed %d differ", seed)
		}
	}
}
