package ledger

import (
	"context"
	"errors"
	"sync"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// ErrReserveReached is returned by a guard when a pool has only the space left that it reserves for hosts.
var ErrReserveReached = errors.New("only the reserve of a pool is free")

// A guard asks again after it has admitted 1/freeSpaceShares of the free space, because other copies use the same
// space, and after maxBytesPerCheck at the latest.
const (
	freeSpaceShares  = 4
	maxBytesPerCheck = 1 << 30
)

// GuardReserve returns a function that is called before bytes are copied into a volume. Like other background copies,
// restores and uploads must not use the space that each pool reserves for the writes of hosts (invariant 39). The
// parameter available is Ledger.Available, which asks the nodes, and so is called seldom.
func GuardReserve(available func(context.Context, ids.Volume) int64,
	v ids.Volume) func(ctx context.Context, bytes int64) error {
	var mu sync.Mutex // guards the variable left, and is held while the nodes are asked for their free space
	var left int64

	return func(ctx context.Context, bytes int64) error {
		mu.Lock()
		defer mu.Unlock()

		if bytes > left {
			free := available(ctx, v)
			if bytes > free {
				return ErrReserveReached
			}

			left = min(free/freeSpaceShares, maxBytesPerCheck)
		}

		left -= bytes
		return nil
	}
}
