package clustertime

import (
	"testing"
	"time"
	"unsafe"
)

// withWallClockSet returns what time.Now would have returned instead of now if the machine's clock had been set ahead
// by whole seconds: another wall time with the same monotonic reading. Package time cannot make such a value.
func withWallClockSet(t *testing.T, now time.Time, ahead time.Duration) time.Time {
	t.Helper()

	const nanosecondBits = 30
	set := now
	*(*uint64)(unsafe.Pointer(&set)) += uint64(ahead/time.Second) << nanosecondBits

	if set.Sub(now) != 0 || set.Round(0).Sub(now) != ahead {
		t.Fatalf("expected only the wall time of %v to move by %v, got %v", now, ahead, set)
	}

	return set
}

func TestJumpIsNoticedInValuesOfTheRealClock(t *testing.T) {
	for _, ahead := range []time.Duration{3 * time.Minute, 60 * 24 * time.Hour, -time.Hour} {
		var d Dates
		start := time.Now()
		d.Observe(start, 0)

		d.Observe(withWallClockSet(t, start.Add(2*time.Hour), ahead), 2*time.Hour)

		if d.SteadyFor() != 0 {
			t.Errorf("expected a jump by %v to be noticed, but the time is steady for %v", ahead, d.SteadyFor())
		}
	}
}

func TestSmallStepsAddUpToAJump(t *testing.T) {
	for gain, isJump := range map[time.Duration]bool{time.Minute: true, -time.Second: true, time.Millisecond: false} {
		const seconds = 200_000

		var d Dates
		start := time.Now()
		for i := range time.Duration(seconds) {
			d.Observe(start.Add(i*(time.Second+gain)), i*time.Second)
		}

		if got := d.SteadyFor() < trustAfter; got != isJump {
			t.Errorf("a clock gains %v each second: expected a jump to be %v, got %v", gain, isJump, got)
		}
	}
}
