package standby

import (
	"context"
	"maps"
	"math"
	"slices"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/fault"
	"github.com/pmsapp/pmsapp/internal/ids"
)

const (
	// reservePercent is how much of a pool runs leave free, so that guests can write after a promotion.
	reservePercent = 15
	// newVolumeCost is the space that a volume reserves for its snapshots.
	newVolumeCost = 32 << 20
	// maxAllowance is how many bytes are written at most before the pools are asked again.
	maxAllowance = 256 << 20
)

var errReserve = fault.New(fault.Conflict, "runs have stopped, because only 15 % of a pool are free",
	"add a pool, or delete recovery points with pmsapp standby delete")

func (p Pool) spare() int64 { return p.Free - p.Size/100*reservePercent }

// spareSpace returns how many bytes runs may write, if each node gets a replica of them.
func spareSpace(pools []Pool) int64 {
	byNode := map[ids.Node]int64{}
	for _, p := range pools {
		byNode[p.Node] += max(p.spare(), 0)
	}
	if len(byNode) == 0 {
		return 0
	}
	return slices.Min(slices.Collect(maps.Values(byNode)))
}

// spaceBudget stops the runs when a pool with a standby volume is down to its reserve. It is safe for concurrent use.
type spaceBudget struct {
	m    *Manager
	busy chan struct{} // a semaphore that guards left, and is held while the nodes are asked
	left int64         // how many bytes may be written before that
}

// take returns errReserve unless so many bytes may be written.
func (b *spaceBudget) take(ctx context.Context, bytes int64) error {
	release, err := acquire(ctx, b.busy)
	if err != nil {
		return err
	}
	defer release()
	if bytes >= b.left {
		used, spare := map[catalog.Place]bool{}, int64(math.MaxInt64)
		for _, v := range b.m.state().StandbyVolumes() {
			for _, p := range v.InSync {
				used[p] = true
			}
		}
		for _, p := range b.m.cfg.Node.Pools(ctx) {
			if used[p.Place] {
				spare = min(spare, p.spare())
			}
		}
		if spare <= bytes {
			return errReserve
		}
		b.left = max(min(spare/4, maxAllowance), bytes) // a write may also need space for the bytes that it replaces
	}
	b.left -= bytes
	return nil
}
