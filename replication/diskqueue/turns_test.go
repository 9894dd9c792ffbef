package diskqueue

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// admitted returns how many of 32 commands of 1 MiB to a volume get their turn at once, and ends these after a time.
func admitted(q *Queue, volume byte, kind peer.Kind, takes time.Duration) int {
	demand, _ := DemandOf(&peer.Command{Kind: kind, Volume: ids.Volume{volume}, Len: 1 << 20}, kind == peer.Zero)

	var all []Turn
	for range 32 {
		if turn, ok := q.TryTurn(demand, q.Now()); ok {
			all = append(all, turn)
		}
	}

	time.Sleep(takes)
	for _, turn := range all {
		q.EndTurn(turn)
	}

	return len(all)
}

func TestVolumeThatIsAloneIsNeverHeldBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := New(nil)
		admitted(q, 2, peer.Write, time.Second)
		time.Sleep(sharedFor)

		for range 10 {
			if got := admitted(q, 1, peer.Write, 2*time.Second); got != 32 {
				t.Fatalf("%d commands have begun, want all 32", got)
			}
		}
	})
}

func TestFastDiskHoldsNothingBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := New(nil)
		for i := range 200 {
			if got := admitted(q, byte(1+i%2), peer.Write, 5*time.Millisecond); got != 32 && i > 30 {
				t.Fatalf("in round %d, %d commands have begun, want all 32", i, got)
			}
		}
	})
}

func TestDiscardCopiesOneStepAtATimeOnlyBesideAnotherVolume(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := New(nil)
		admitted(q, 2, peer.Write, time.Millisecond)

		beside := admitted(q, 1, peer.Zero, hostsActiveFor)
		if alone := admitted(q, 1, peer.Zero, 0); beside != 1 || alone != 32 {
			t.Errorf("%d steps have begun beside another volume, and %d alone, want 1 and 32", beside, alone)
		}
	})
}

func TestEstimateOfTheOverheadFallsFasterThanItRises(t *testing.T) {
	const ms = time.Millisecond

	for _, c := range []struct{ before, measured, want time.Duration }{
		{0, 12 * ms, 12 * ms},
		{12 * ms, 20 * ms, 16 * ms},
		{12 * ms, 5 * ms, 5 * ms},
		{12 * ms, ms, 4 * ms},
	} {
		l := loadLimit{overhead: c.before, steady: point{8 << 20, float64(c.measured + 8*ms)}}
		l.endProbe(point{1 << 20, float64(c.measured + ms)}, time.Second)

		if l.overhead != c.want {
			t.Errorf("a probe of %v has changed %v to %v, want %v", c.measured, c.before, l.overhead, c.want)
		}
	}
}
