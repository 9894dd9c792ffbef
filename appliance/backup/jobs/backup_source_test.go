package jobs

import (
	"context"
	"errors"
	"testing"
)

// alphabet is a snapshot of eight letters that can only be read.
type alphabet struct{ Snapshot }

func (alphabet) ReadAt(_ context.Context, b []byte, off int64) error {
	copy(b, "abcdefgh"[off:])
	return nil
}

// TestReadInSteps: each step of a read puts its bytes in their place.
func TestReadInSteps(t *testing.T) {
	s := snapshotSource{Size: 8, dev: alphabet{},
		pace: func(context.Context, int64) error { return nil },
		spread: func(_ context.Context, n int, read func(from, to int) error) error {
			return errors.Join(read(0, 2), read(2, n))
		}}
	b := make([]byte, 5)
	if err := s.ReadAt(t.Context(), b, 1); err != nil || string(b) != "bcdef" {
		t.Errorf("read %q, %v", b, err)
	}
}
