package extensions

import (
	"cmp"
	"context"

	"github.com/pmsapp/pmsapp/appliance/health/capacity"
	"github.com/pmsapp/pmsapp/appliance/standby"
	"github.com/pmsapp/pmsapp/appliance/storage"
	"github.com/pmsapp/pmsapp/appliance/volumes/ledger"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/throttle"
)

// standbySpace tells the standby how much space it has, and how fast it may copy.
type standbySpace struct {
	ledger   *ledger.Ledger
	storage  *storage.Manager
	throttle *throttle.Throttle
}

func (a standbySpace) Pools(ctx context.Context) (all []standby.Pool) {
	space := a.ledger.SpaceSeenBy(ctx, ledger.Standby, ids.Volume{})

	for _, p := range space.Pools {
		if p.Size > 0 {
			all = append(all, standby.Pool{Node: p.Node, Pool: p.ID, Size: p.Size, Free: p.Free,
				Claimed: space.Claims[p.ID].Bytes})
		}
	}

	return all
}

func (a standbySpace) SpaceHint(ctx context.Context, places []catalog.Place, lacks int64) string {
	return a.ledger.SpaceSeenBy(ctx, ledger.Standby, ids.Volume{}).Hint(places, capacity.Need{Lacks: lacks})
}

func (a standbySpace) Used(v catalog.Volume) (int64, bool) {
	if used, _ := a.storage.UsedSpace().Of(v); used != nil {
		return *used, true
	}
	return v.VisibleSize(), false
}

func (a standbySpace) SnapshotBytes(x catalog.Snapshot) int64 {
	return *cmp.Or(a.storage.UsedSpace().BySnapshot(x), new(int64))
}

func (a standbySpace) Pace(ctx context.Context, bytes int64) error {
	return a.throttle.Wait(ctx, bytes)
}
