package shares

import (
	"context"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// WhileClosed closes a share, calls the function do, and lets the share open again. So do may change the file tree in
// ways that an open share would not notice. It returns the error of do, or ErrNotServed.
func (s *Shares) WhileClosed(ctx context.Context, v ids.Volume, do func() error) error {
	s.mu.Lock()
	x := s.serving[v]
	s.mu.Unlock()
	if x == nil {
		return ErrNotServed
	}

	result := make(chan error, 1)
	select {
	case x.whileClosed <- func() { result <- do() }:
	case <-x.ctx.Done():
		return ErrNotServed
	case <-ctx.Done():
		return ctx.Err()
	}

	select {
	case err := <-result:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}
