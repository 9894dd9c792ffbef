package controller

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
)

// TestTask: one attempt at a time, growing pauses after failures, and none after a success.
func TestTask(t *testing.T) {
	c := NewCore(Config{RetryMin: time.Second, RetryMax: 3 * time.Second}, nodeID("a"))
	c.current = &epochState{proposals: make(map[uint64]func(Decided))}
	var x retryTask
	for i, step := range []struct {
		err   error
		pause time.Duration
	}{
		{catalog.ErrUnknown, time.Second},
		{catalog.ErrUnknown, 2 * time.Second},
		{&catalog.Rejection{Why: catalog.WrongVersion}, 3 * time.Second},
		{nil, 0},
		{catalog.ErrUnknown, time.Second},
	} {
		wake := never
		due := func() bool { return x.due(c.now, func(t time.Duration) { wake = t }) }
		if !due() {
			t.Fatalf("step %d: the attempt is not due", i)
		}
		ended := false
		c.proposeAttempt(&x, catalog.RecordServed{}, func(Decided) { ended = true })
		if due() || wake != never {
			t.Fatalf("step %d: a second attempt is due while the first is under way", i)
		}
		c.decided(Decided{ID: c.lastID, Err: step.err})
		if !ended {
			t.Fatalf("step %d: the end was not called", i)
		}
		if step.pause == 0 {
			continue
		}
		if due() || wake != c.now+step.pause {
			t.Fatalf("step %d: the next attempt is due at %v, not after a pause of %v", i, wake-c.now, step.pause)
		}
		c.now = wake
	}
}

func TestResultOf(t *testing.T) {
	for _, x := range []struct {
		err  error
		want proposalResult
	}{
		{nil, applied},
		{fmt.Errorf("no answer: %w", catalog.ErrUnknown), unknown},
		{&catalog.Rejection{Why: catalog.WrongVersion}, outdated},
		{&catalog.Rejection{Why: catalog.LastMember}, rejected},
		{errors.New("the pool is full"), rejected},
	} {
		if got := resultOf(x.err); got != x.want {
			t.Errorf("%v: got %d, not %d", x.err, got, x.want)
		}
	}
}
