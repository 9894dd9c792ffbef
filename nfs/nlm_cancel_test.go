package nfs

import (
	"testing"
	"testing/synctest"

	"github.com/pmsapp/pmsapp/internal/rangelock"
)

// TestCancelWhileTried: a client cancels its request while the server tries whether the lock is free. Only if the
// server has not taken the lock, the client may believe that there is none.
func TestCancelWhileTried(t *testing.T) {
	for what, c := range map[string]struct {
		taken, kept, want bool
	}{
		"another client has the lock":               {false, true, true},
		"the lock is taken, and its client is told": {true, false, false},
		"it is not known whether the server has it": {false, false, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			g := newLockGranter(nil)
			w := &blockedLock{ref: Ref{Ino: 1}, lock: rangelock.Lock{Len: 1, Owner: rangelock.Owner{Handle: "a"}}}
			g.waiting = append(g.waiting, w)
			if g.nextWaiter(w.file(), nil) != w {
				t.Fatal("the waiter is not examined")
			}
			answer := make(chan bool, 1)
			go func() {
				again := blockedLock{ref: w.ref, lock: w.lock}
				removed, err := g.cancel(t.Context(), &again)
				if err != nil {
					t.Error(err)
				}
				answer <- removed
			}()
			synctest.Wait()
			if len(answer) > 0 {
				t.Errorf("%s: the answer came before that was known", what)
			}
			if c.taken {
				g.markTaken(w)
				synctest.Wait()
				if len(answer) == 0 {
					t.Errorf("%s: the answer waits for the client's lock manager", what)
				}
			}
			g.endAttempt(w, c.kept)
			if removed := <-answer; removed != c.want || len(g.waiting) > 0 {
				t.Errorf("%s: removed %t, want %t; %d wait", what, removed, c.want, len(g.waiting))
			}
		})
	}
}
