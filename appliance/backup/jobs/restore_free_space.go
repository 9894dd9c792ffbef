package jobs

import (
	"context"

	"github.com/pmsapp/pmsapp/appliance/volumes/ledger"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/fault"
	"github.com/pmsapp/pmsapp/internal/humanize"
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

// withSpaceHint adds to errPoolFull what gives the rest of a restore its space. A backup does not say how much of that
// rest is holes, so all of it counts.
func (j *Jobs) withSpaceHint(ctx context.Context, v catalog.Volume, err error) error {
	rest := v.Size
	if now := j.cfg.Cluster.State().Volumes[v.ID].Restoring; now != nil {
		rest -= now.Offset
	}

	return fault.Because(errPoolFull, "%v, and up to %s are left to restore: %s", err, humanize.FewBytes(rest),
		j.cfg.Space.Hint(ctx, v.ID, rest))
}
