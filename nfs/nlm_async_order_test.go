package nfs

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"

	"github.com/pmsapp/pmsapp/internal/rangelock"
)

// TestMessageQueues: in whatever order the goroutines run, an old message of an owner is not carried out after a newer
// one that has the opposite effect.
func TestMessageQueues(t *testing.T) {
	var turns messageQueues
	k := messageKey{file: "f"}
	do := func(what string, proc uint32, number uint64, late bool) {
		t.Helper()
		leave, isLate, err := turns.waitTurn(t.Context(), k, proc, number, number)
		if err != nil || isLate != late {
			t.Errorf("%s: late %v, %v", what, isLate, err)
		}
		if leave != nil {
			leave()
		}
	}
	do("LOCK", lockLock, 1, false)
	do("UNLOCK", lockUnlock, 4, false)
	do("a LOCK of before the UNLOCK", lockLock, 2, true)
	do("an UNLOCK of before the UNLOCK", lockUnlock, 3, false)
	do("the next LOCK", lockLock, 6, false)
	do("an UNLOCK of before that", lockUnlock, 5, true)
	do("a CANCEL of before that", lockCancel, 5, true)
	do("a TEST of before that", lockTest, 5, false)
	k.file = "g"
	do("another file", lockUnlock, 5, false)
	for n := range uint64(maxDone/2 - 2) { // Afterwards the entry of f is in former.
		turns.begin(messageKey{file: "h", owner: owner(int32(n))}, lockLock, 9)
	}
	k.file = "f"
	turns.begin(messageKey{file: "i"}, lockLock, 9)
	if do("UNLOCK, long after", lockUnlock, 5, true); len(turns.queues) != 0 || len(turns.former) != maxDone/2 {
		t.Errorf("%d lines, %d former", len(turns.queues), len(turns.former))
	}
}

// TestTurnsInLine: messages are carried out one at a time, and one that gives up waiting does not block the others.
func TestTurnsInLine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var turns messageQueues
		k := messageKey{file: "f"}
		leave, _, err := turns.waitTurn(t.Context(), k, lockLock, 1, 1)
		if err != nil {
			t.Fatal(err)
		}
		if _, again, _ := turns.waitTurn(t.Context(), k, lockLock, 1, 2); !again {
			t.Error("the same message is under way twice")
		}
		ctx, cancel := context.WithCancel(t.Context())
		gone, third := make(chan error, 1), make(chan bool, 1)
		go func() {
			_, _, err := turns.waitTurn(ctx, k, lockLock, 3, 3)
			gone <- err
		}()
		synctest.Wait()
		go func() {
			end, late, err := turns.waitTurn(t.Context(), k, lockUnlock, 4, 4)
			third <- err == nil && !late
			end()
		}()
		synctest.Wait()
		cancel()
		if err := <-gone; !errors.Is(err, context.Canceled) {
			t.Error(err)
		}
		synctest.Wait()
		select {
		case <-third:
			t.Error("two are at work")
		default:
		}
		leave()
		if !<-third {
			t.Error("the next is not served")
		}
		synctest.Wait()
		if len(turns.queues) != 0 {
			t.Error("a line stays")
		}
	})
}

func owner(pid int32) rangelock.Owner { return rangelock.Owner{PID: pid} }
