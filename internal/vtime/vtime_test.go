package vtime

import (
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// TestTimersAtOnce: many goroutines fire timers at the same moment. With synctest.Test in the place of Test, this ends
// the race detector. If a later Go passes that way, this package can be removed.
func TestTimersAtOnce(t *testing.T) {
	Test(t, func(t *testing.T) {
		const goroutines, timers = 16, 5000
		began := time.Now()
		var fired atomic.Int64
		var all sync.WaitGroup
		for range goroutines {
			all.Go(func() {
				for range timers {
					<-time.After(0)
				}
				time.Sleep(time.Hour)
				fired.Add(timers)
			})
		}
		all.Wait()
		if took := time.Since(began); took != time.Hour || fired.Load() != goroutines*timers {
			t.Errorf("%d timers have fired in %v", fired.Load(), took)
		}
	})
}
