package luns

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// TestVolumeLocks: calls about one volume are serialized, those about another one do not wait, and a call whose caller
// has gone gives up.
func TestVolumeLocks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var all volumeLocks
		one, other := ids.Volume{1}, ids.Volume{2}
		end, err := all.lock(t.Context(), one)
		if err != nil {
			t.Fatal(err)
		}
		gone, leave := context.WithCancel(t.Context())
		leave()
		if _, err := all.lock(gone, one); !errors.Is(err, context.Canceled) {
			t.Errorf("a call without a caller: %v", err)
		}
		if end, err := all.lock(t.Context(), other); err != nil {
			t.Error(err)
		} else {
			end()
		}
		const calls = 5
		having, had := 0, 0
		for range calls {
			go func() {
				end, err := all.lock(t.Context(), one)
				if err != nil {
					t.Error(err)
					return
				}
				if having++; having > 1 {
					t.Error("two calls have the turn")
				}
				time.Sleep(time.Second)
				having--
				had++
				end()
			}()
		}
		time.Sleep(time.Minute)
		synctest.Wait() // from here on this goroutine sees what the others have written
		if had > 0 {
			t.Error("a call did not wait")
		}
		end()
		time.Sleep(time.Minute)
		synctest.Wait() // from here on this goroutine sees what the others have written
		if had != calls || len(all.released) > 0 {
			t.Errorf("%d calls had a turn, and %d are left", had, len(all.released))
		}
	})
}
