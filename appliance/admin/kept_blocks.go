package admin

import (
	"context"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base/subject"
	"github.com/pmsapp/pmsapp/appliance/change/requests"
)

func (b *Backend) registerKeptBlocks(r *subject.Registry) {
	r.AddCalls(api.Bind(api.TakeKeptBlocksEndpoint, b.TakeKeptBlocks))
}

// TakeKeptBlocks replaces the unreadable blocks of a volume by their kept versions. A repetition finds nothing to do.
func (b *Backend) TakeKeptBlocks(ctx context.Context, _, name string, _ api.TakeBlocks) (api.TakenBlocks, error) {
	v, err := b.Finder.ServedVolumeNamed(ctx, name)
	if err != nil {
		return api.TakenBlocks{}, err
	}

	// The blocks of a share may have belonged to other files when the replica left.
	text := "whoever may read the affected files could find former data of any other file of " + v.Name + " in them"
	plan := requests.Plan{Harms: requests.HarmIf(v.Share, api.WidensAccess, text, v.Name)}
	if err := b.Requests.Judge(ctx, plan); err != nil {
		return api.TakenBlocks{}, err
	}

	if err := v.CheckActive(); err != nil { // Only its pair may write to a standby volume.
		return api.TakenBlocks{}, err
	}

	taken, err := b.Corruption.TakeKept(ctx, v.ID)

	return api.TakenBlocks{Bytes: taken}, err
}
