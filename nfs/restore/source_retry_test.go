package restore

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/internal/nfs3"
)

// TestPatient: a call waits for a node that restarts, but not for ever for one that is gone.
func TestPatient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for away, want := range map[time.Duration]error{10 * time.Minute: nil, 1000 * time.Hour: nfs3.ErrJukebox} {
			begun := time.Now()
			_, err := WithRetry(t.Context(), func(context.Context) (Files, error) {
				if time.Since(begun) < away {
					return nil, nfs3.ErrJukebox
				}
				return nil, nil
			})
			if took := time.Since(begun); err != want || took > retryTimeout {
				t.Errorf("a node is away for %v: after %v the error is %v", away, took, err)
			}
		}
	})
}
