package share

import (
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// TestSnapshotAbandoned: if a snapshot is abandoned while Freeze still waits for a command, the share is not frozen for
// it.
func TestSnapshotAbandoned(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, s, _, c := fixture(t, 8<<20)
		cut, err := s.SaveTree(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		w.delay.Store(int64(100 * time.Millisecond))
		var all sync.WaitGroup
		all.Go(func() { touch(t, s, c, "under way") })
		time.Sleep(20 * time.Millisecond) // within a bubble: the command is being committed by then
		all.Go(func() {
			if err := cut.Freeze(5 * time.Second); !errors.Is(err, ErrFreezeTimeout) {
				t.Error(err)
			}
		})
		synctest.Wait()
		begun := time.Now()
		cut.End()
		all.Wait()
		if took := time.Since(begun); took > time.Second {
			t.Errorf("the share stood still for %v", took)
		}
		w.delay.Store(0)
	})
}
