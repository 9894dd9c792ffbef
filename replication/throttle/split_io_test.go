package throttle

import (
	"context"
	"errors"
	"io"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// besideGuest returns a Throttle that has just seen guests wait for a part of a sampleWindow.
func besideGuest(waited time.Duration) *Throttle {
	budget := New(func() Settings { return Settings{} })
	budget.timetable.book(time.Now(), 0)
	budget.ObserveGuestIO(nil, waited)
	time.Sleep(sampleWindow)
	budget.timetable.book(time.Now(), 0)
	return budget
}

// TestSpread: four readers each get every byte once. Only busy guests slow them down, and only to 32 MiB/s.
func TestSpread(t *testing.T) {
	const n, ms = 2<<20 - 512, time.Millisecond
	for name, c := range map[string]struct {
		waited, ago, read time.Duration
		steps             int
		took              time.Duration
	}{
		"no guest":                 {0, 0, ms, 1, ms},
		"a guest that does little": {sampleWindow / 20, 0, ms, 1, ms},
		"a busy guest":             {sampleWindow, 0, ms, 32, 249 * ms},
		"a guest that has stopped": {sampleWindow, busyHold, ms, 1, ms},
		"a hard disk":              {sampleWindow, 0, 20 * ms, 3, 247 * ms},
	} {
		synctest.Test(t, func(t *testing.T) {
			budget := besideGuest(c.waited)
			time.Sleep(c.ago)
			began := time.Now()
			var readers sync.WaitGroup
			for range 4 {
				readers.Go(func() {
					done, steps := 0, 0
					err := budget.Spread(t.Context(), n, func(from, to int) error {
						if from != done {
							t.Errorf("%s: a step begins at %d after %d bytes", name, from, done)
						}
						done, steps = to, steps+1
						time.Sleep(c.read)
						return nil
					})
					if err != nil || done != n || steps != c.steps {
						t.Errorf("%s: %d bytes in %d steps: %v", name, done, steps, err)
					}
				})
			}
			readers.Wait()
			if took := time.Since(began).Round(ms); took != c.took {
				t.Errorf("%s: the reads took %v, want %v", name, took, c.took)
			}
		})
	}
}

// TestSpreadStops: work that is cut short never counts as done.
func TestSpreadStops(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for want, result := range map[error]error{io.EOF: io.EOF, context.Canceled: nil} {
			ctx, cancel := context.WithCancel(t.Context())
			steps := 0
			err := besideGuest(sampleWindow).Spread(ctx, 3*step, func(_, _ int) error {
				steps++
				cancel()
				return result
			})
			if !errors.Is(err, want) || steps != 1 {
				t.Errorf("%v after %d steps, want %v after one", err, steps, want)
			}
		}
	})
}
