package admin

import (
	"context"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

// liftBars lets hosts use their mapped LUNs whose content has gone back: one volume or, if name is empty, all that some
// host has not opened by any path.
func (b *Backend) liftBars(ctx context.Context, request, name string) (api.Acknowledged, error) {
	out := api.Acknowledged{Volumes: []string{}}
	st := b.Cluster.State()

	volumes, err := b.namedOrAllVolumes(st, name)
	if err != nil {
		return out, err
	}

	var commands []catalog.Body

	for _, v := range volumes {
		// An initiator that has opened the LUN may have other ports that are barred.
		if len(st.BarredHosts(v)) > 0 || name != "" && len(v.HostFence.Openers) > 0 {
			commands = append(commands, catalog.LiftBar{Volume: v.ID, Fence: v.HostFence.Index})
			out.Volumes = append(out.Volumes, v.Name)
		}
	}

	if len(commands) == 0 {
		return out, nil
	}

	if err := b.Requests.Commit(ctx, request, commands...); err != nil {
		return out, err
	}

	return out, b.LUNs.ApplyExports()
}
