package cluster

import (
	"context"
	"errors"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"
)

// TestAwaitObserved: a caller waits for the state and then for the observer, but not for a report of a change of a file
// tree, which never comes.
func TestAwaitObserved(t *testing.T) {
	for _, c := range []struct {
		name                              string
		reached, reported, observed, want uint64
		waits                             bool
	}{
		{"all is observed", 7, 7, 7, 7, false},
		{"the state is behind", 6, 6, 6, 7, true},
		{"the observer is behind", 7, 7, 6, 7, true},
		{"only file trees have changed since", 9, 7, 7, 9, false},
		{"the observer is behind, and file trees have changed since", 9, 7, 6, 9, true},
		{"the observer is behind later changes only", 9, 9, 7, 7, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			f := newFSM(func() {}, slog.New(slog.DiscardHandler))
			f.reported.Store(c.reported)
			f.reached.set(c.reached)
			f.observed.set(c.observed)
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			if err := f.awaitObserved(ctx, c.want); errors.Is(err, context.DeadlineExceeded) != c.waits {
				t.Errorf("%s: %v", c.name, err)
			}
			done := make(chan error)
			go func() { done <- f.awaitObserved(t.Context(), c.want) }()
			synctest.Wait()
			f.reached.set(9)
			f.observed.set(9)
			if err := <-done; err != nil {
				t.Errorf("%s, after all is observed: %v", c.name, err)
			}
		})
	}
}
