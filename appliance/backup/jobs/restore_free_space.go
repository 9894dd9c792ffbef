package jobs

import (
	"context"

	"github.com/pmsapp/pmsapp/appliance/volumes/ledger"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// paceRestore returns the throttle for the restore of a volume: Config.Pace, preceded by ledger.GuardReserve.
func (j *Jobs) paceRestore(v ids.Volume) func(context.Context, int64) error {
	take := ledger.GuardReserve(j.cfg.Space.Available, v)
	return func(ctx context.Context, bytes int64) error {
		if bytes == 0 {
			return nil
		}
		if take(ctx, bytes) != nil {
			return errPoolFull
		}
		return j.cfg.Pace(ctx, bytes)
	}
}
