package fencesim

import (
	"errors"
	"flag"
	"testing"

	"github.com/pmsapp/pmsapp/internal/seed"
)

var seedsFlag = flag.Uint64("seeds", 300, "TestFixedSeeds, TestFreshSeeds: how many")

func runSeeds(t *testing.T, first uint64) {
	all := map[outcome]int{}

	for seed := first; seed < first+*seedsFlag; seed++ {
		s := newSite(t, seed, "")
		if err := s.run(); err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}

		for what, n := range s.seen {
			all[what] += n
		}
	}

	t.Log(all)

	for _, what := range []outcome{heldLogin, loginWithoutLeader, barredSleeper, readAfterRollback} {
		if all[what] == 0 {
			t.Errorf("expected the runs to have %s, got none", what)
		}
	}
}

func TestFixedSeeds(t *testing.T) { runSeeds(t, 1) }

// TestQEMUReturnsToAServerThatLacksItsOpener has a run in which QEMU opens a mapped LUN, and logs in again before that
// node has applied the record.
func TestQEMUReturnsToAServerThatLacksItsOpener(t *testing.T) {
	if err := newSite(t, 684707827992, "").run(); err != nil {
		t.Error(err)
	}
}

// TestFreshSeeds runs other seeds for each commit.
func TestFreshSeeds(t *testing.T) { runSeeds(t, seed.Rand(t).Uint64N(1<<40)+1<<20) }

// TestBites breaks each rule in turn. The simulation has to notice that, or it would prove nothing.
func TestBites(t *testing.T) {
	for planted, want := range map[fault]error{
		admitsWhileLagging: errInnocentBarred,
		admitsWhenDeposed:  errInnocentBarred,
		forgetsOpeners:     errInnocentBarred,
		keepsOpenSessions:  errSleeperServed,
		ignoresFences:      errSleeperServed,
	} {
		t.Run(string(planted), func(t *testing.T) {
			for seed := range uint64(1000) {
				if err := newSite(t, seed, planted).run(); errors.Is(err, want) {
					t.Logf("seed %d: %v", seed, err)
					return
				}
			}

			t.Errorf("expected some run to end with %q, got none", want)
		})
	}
}
