package throttle

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/internal/vtime"
)

// TestRests: a guest's writes take 1 ms, but some take 4 ms while a backup works. The backup slows down as far as that
// helps the p99, and never below its floor.
func TestRests(t *testing.T) {
	for name, c := range map[string]struct {
		rate, leastRate int // MiB a second: without rests, and with them
		slowEach        int // which of the writes the backup delays; 0: the guest is idle
		isHelped        bool
	}{
		"an idle guest":         {250, 249, 0, true},
		"a guest feels nothing": {250, 235, 1000, true},
		"a guest feels it":      {250, 45, 25, true},
		"nothing helps":         {250, 31, 1, false},
		"a slow line":           {20, 20, 25, false},
	} {
		vtime.Test(t, func(t *testing.T) {
			const seconds = 30
			ctx, cancel := context.WithTimeout(t.Context(), seconds*time.Second)
			defer cancel()
			budget := New(func() Settings { return Settings{GuestP99: 30 * time.Millisecond} })
			var works atomic.Bool
			var all histogram
			var guest sync.WaitGroup
			guest.Go(func() {
				for i := 0; c.slowEach > 0 && ctx.Err() == nil; i++ {
					took := time.Millisecond
					if works.Load() && i%c.slowEach == 0 {
						took *= 4
					}
					time.Sleep(took)
					budget.Guest(nil, took)
					all.add(took)
				}
			})
			mibs := 0
			for ; ctx.Err() == nil && budget.WaitGently(ctx, 1<<20) == nil; mibs++ {
				works.Store(true)
				time.Sleep(time.Second/time.Duration(c.rate) - time.Nanosecond)
				works.Store(false)
			}
			guest.Wait()
			if _, p99 := all.drain(); mibs/seconds < c.leastRate || c.isHelped != (p99 < 1500*time.Microsecond) {
				t.Errorf("%s: %d MiB a second, and the p99 is %v", name, mibs/seconds, p99)
			}
		})
	}
}
