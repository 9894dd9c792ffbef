package diskqueue

import (
	"testing"
	"time"
)

func TestHardDiskThatSeeksIsNotMeasuredAsCrawling(t *testing.T) {
	const healthyPerMB = 20 * time.Millisecond

	for name, c := range map[string]struct {
		sizes     []int64 // of the commands, in turn
		takes     time.Duration
		isHealthy bool
	}{
		"100 small commands in a second": {[]int64{leastCost}, 10 * time.Millisecond, true},
		"10 small commands in a second":  {[]int64{leastCost}, 100 * time.Millisecond, false},
		"6 MB/s":                         {[]int64{64 << 10}, 11 * time.Millisecond, false},
		"6 MB/s with a light guest":      {[]int64{64 << 10, 64 << 10, leastCost}, 8 * time.Millisecond, false},
		"130 MB/s":                       {[]int64{64 << 10}, time.Millisecond / 2, true},
	} {
		var (
			s         speedometer
			done, now time.Duration
		)

		for i := 0; now < 5*time.Second; i++ {
			done += timeAtLeastRate(c.sizes[i%len(c.sizes)])
			now += c.takes
			s.note(done, 0, now)
		}

		if s.perMB == 0 || (s.perMB <= healthyPerMB) != c.isHealthy {
			t.Errorf("%s: expected the disk to be healthy: %v, got %v for each MB", name, c.isHealthy, s.perMB)
		}
	}
}
