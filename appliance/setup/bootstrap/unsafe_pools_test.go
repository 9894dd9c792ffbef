package bootstrap

import (
	"errors"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
)

func TestPoolInMemoryIsRefusedUnlessAccepted(t *testing.T) {
	for _, c := range []struct {
		pool, accepted string
		want           error
	}{
		{"/dev/shm", "", api.ErrConflict},
		{"/dev/shm", string(api.UnsafePlace), nil},
		{"/dev/null", "", nil}, // Only the node of a device is in memory.
	} {
		ctx, err := api.WithAcceptance(t.Context(), c.accepted)
		if err != nil {
			t.Fatal(err)
		}

		if err := RefuseUnsafePools(ctx, []string{c.pool}); !errors.Is(err, c.want) {
			t.Errorf("expected %v for %s, got %v", c.want, c.pool, err)
		}
	}
}
