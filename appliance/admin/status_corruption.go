package admin

import (
	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/health"
	"github.com/pmsapp/pmsapp/appliance/volumes/corruption"
	"github.com/pmsapp/pmsapp/internal/block"
)

// showCorruption adds to the description of a volume what is unreadable in it and in its snapshots.
func showCorruption(c health.VolumeCorruption, out *api.Volume) {
	out.UnreadableData = corruption.ShowUnreadable(c.Live)
	if out.UnreadableData != nil {
		out.UnreadableData.Kept = block.TotalLen(c.Kept)
	}
	if c.UnlocatedBytes > 0 {
		out.UnreadableData = &api.UnreadableData{Bytes: c.UnlocatedBytes, Unaccepted: c.UnlocatedBytes}
	}

	for _, x := range c.Snapshots {
		if len(x.Unreadable) > 0 {
			out.UnreadableSnapshots = append(out.UnreadableSnapshots, api.UnreadableSnapshot{Name: x.Name,
				Bytes: block.TotalLen(x.Unreadable), Unaccepted: block.TotalLen(x.Unaccepted())})
		}
	}
}
