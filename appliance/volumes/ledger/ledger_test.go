package ledger

import (
	"sync"
	"sync/atomic"
	"testing"

	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/replica"
)

func TestOnlyOneOfEachPairGetsTheSpace(t *testing.T) {
	const withoutClaim = 2
	ranks := map[Work]int{Resync: 0, Rollback: 0, Flatten: 1, Import: 1, Restore: withoutClaim, Standby: withoutClaim}

	for first := range ranks {
		for second := range ranks {
			// The controller orders resyncs, and jobs of unknown size share what is free.
			isLeftToOthers := first == Resync && second == Resync || min(ranks[first], ranks[second]) == withoutClaim
			wantSecond := isLeftToOthers || ranks[second] < ranks[first]
			wantFirst := isLeftToOthers || !wantSecond

			r := newRig(t)
			if !r.begin(first, 1) {
				t.Fatalf("a %s alone was refused, want it admitted", workNames[first])
			}

			gotSecond := r.begin(second, 2)
			gotFirst := r.hasSpace(first, 1)

			if gotFirst != wantFirst || gotSecond != wantSecond {
				t.Errorf("a %s and then a %s have the space: %t and %t, want %t and %t", workNames[first],
					workNames[second], gotFirst, gotSecond, wantFirst, wantSecond)
			}
		}
	}
}

func TestEachPairIsAdmittedIfBothFit(t *testing.T) {
	for first := range workNames {
		for second := range workNames {
			r := newRig(t)
			r.free = 2*jobBytes + poolSize/20

			if !r.begin(first, 1) || !r.begin(second, 2) || !r.hasSpace(first, 1) {
				t.Errorf("a %s and a %s hinder each other, want both to run", workNames[first], workNames[second])
			}
		}
	}
}

func TestConcurrentCallsSeeEachOtherBeforeTheirCommits(t *testing.T) {
	r := newRig(t)

	var admitted atomic.Int32
	var calls sync.WaitGroup

	for number := range byte(20) {
		calls.Go(func() {
			_, err := r.Admit(t.Context(), Demand{Work: Flatten, Volume: newVolume(number), Bytes: jobBytes}, checkFits)
			if err == nil {
				admitted.Add(1)
			}
		})
	}
	calls.Wait()

	if admitted.Load() != 1 {
		t.Errorf("%d flattens were admitted, want 1", admitted.Load())
	}
}

func TestClaimShrinksWithProgressAndEndsWithItsJob(t *testing.T) {
	for _, work := range []Work{Resync, Rollback, Flatten, Import} {
		r := newRig(t)
		r.begin(work, 1)
		r.expectClaimed(jobBytes, "when a "+workNames[work]+" begins")

		r.free -= 150
		r.usage = append(r.usage, replica.SpaceUsage{Volume: ids.Volume{1}, Pool: contested.Pool, Data: 150})
		r.expectClaimed(jobBytes-150, "during a "+workNames[work])

		r.state.Volumes[ids.Volume{1}] = newVolume(1)
		r.expectClaimed(0, "after a "+workNames[work])
	}
}

func TestJobThatWasNeverCommittedLeavesNoClaim(t *testing.T) {
	r := newRig(t)

	release, err := r.Admit(t.Context(), Demand{Work: Flatten, Volume: newVolume(1), Bytes: jobBytes}, checkFits)
	if err != nil {
		t.Fatalf("want the flatten admitted: %v", err)
	}
	r.expectClaimed(jobBytes, "during the call")

	release()
	r.expectClaimed(0, "after the call")
}

func TestAbandonedImportLosesItsClaim(t *testing.T) {
	r := newRig(t)
	r.begin(Import, 1)

	r.now = r.now.Add(2 * importIdleLimit)
	r.expectClaimed(0, "without a checkpoint")
}

func TestNewLeaderFindsTheClaimsInTheCatalog(t *testing.T) {
	for _, work := range []Work{Resync, Rollback, Flatten} {
		r := newRig(t)
		r.begin(work, 1)

		r.Ledger = New(r, r, r)
		r.YieldingFlattens(t.Context()) // as the leader's loop does
		r.expectClaimed(jobBytes, "after a failover during a "+workNames[work])
	}
}

func TestResyncThatCannotFinishClaimsNothing(t *testing.T) {
	r := newRig(t)
	r.begin(Resync, 1)

	r.free = poolSize/20 + jobBytes - 1
	r.expectClaimed(0, "in a pool that is too small")
}

func TestNoWorkGetsTheSpaceThatAStandbyHasBorrowed(t *testing.T) {
	for work, name := range workNames {
		r := newRig(t)

		needs := map[ids.Node]int64{contested.Node: jobBytes}
		release, err := r.Borrow(newVolume(1), needs, func(map[ids.Node]int64) error { return nil })
		if err != nil {
			t.Fatal(err)
		}

		if r.begin(work, 2) {
			t.Errorf("a %s has got borrowed space, want it refused", name)
		}

		release()

		if !r.begin(work, 2) {
			t.Errorf("a %s is refused after the rollback, want it admitted", name)
		}
	}
}
