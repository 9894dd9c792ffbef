package groupcommit

import (
	"errors"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// TestFlushGroup: many callers share flushes. Each gets the result of a flush that began after its call. There is one
// flush at a time, and there are fewer flushes than callers.
func TestFlushGroup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var mu sync.Mutex
		begun, under := 0, 0
		g := Group{}
		g.Flush = func() error {
			mu.Lock()
			begun++
			n := begun
			if under++; under > 1 {
				t.Error("two runs at once")
			}
			mu.Unlock()
			time.Sleep(time.Millisecond)
			mu.Lock()
			under--
			mu.Unlock()
			return runError(n)
		}
		const callers, calls = 32, 200
		var all sync.WaitGroup
		for range callers {
			all.Go(func() {
				for range calls {
					mu.Lock()
					before := begun
					mu.Unlock()
					var n runError
					if err := g.Do(); !errors.As(err, &n) || int(n) <= before {
						t.Errorf("%v, asked for after run %d had begun", err, before)
					}
				}
			})
		}
		all.Wait()
		if g.running || len(g.waiting) > 0 || begun > callers*calls/2 {
			t.Fatalf("something is left, or %d runs for %d callers", begun, callers*calls)
		}
	})
}

// runError is an error that says in which run of a shared flush it occurred.
type runError int

func (e runError) Error() string { return fmt.Sprint("run ", int(e)) }
