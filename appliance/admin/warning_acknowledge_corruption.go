package admin

import (
	"context"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/health"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// acceptLoss ends the warnings about unreadable data, of the named volume or else of all.
func (b *Backend) acceptLoss(ctx context.Context, request, name string) (api.Acknowledged, error) {
	out := api.Acknowledged{Volumes: []string{}}
	st := b.Cluster.State()
	volumes := st.VolumesByName()

	if name != "" {
		v, err := b.Finder.VolumeNamed(name)
		if err != nil {
			return out, err
		}

		volumes = []catalog.Volume{v}
	}

	var command catalog.AcceptLoss
	for _, v := range volumes {
		if b.Corruption.OfVolume(v.ID).HasUnacceptedLoss() {
			command.Volumes, out.Volumes = append(command.Volumes, v.ID), append(out.Volumes, v.Name)
		}
	}
	if len(command.Volumes) == 0 {
		return out, nil
	}

	// The command covers only what the catalog has, and the admin may have seen more.
	if err := b.Corruption.Record(ctx); err != nil {
		return out, err
	}

	return out, b.Requests.Propose(ctx, catalog.Command{Request: request, Body: command})
}

// acknowledgeRepairs ends the warnings about disks that keep needing repairs. What a disk itself reports stays.
func (b *Backend) acknowledgeRepairs(ctx context.Context, request, volume string) (api.Acknowledged, error) {
	out := api.Acknowledged{Volumes: []string{}}
	if volume != "" {
		return out, api.Errorf(api.ErrInvalid.In("volume"), "leave the volume out", "disk-failing is about pools")
	}

	st, now := b.Cluster.State(), time.Now()

	var pools []ids.Pool
	for _, n := range st.NodesByName() {
		for _, p := range n.Pools {
			if health.KeepsNeedingRepairs(b.Corruption.Repairs(p.ID), now) {
				pools, out.Pools = append(pools, p.ID), append(out.Pools, api.Place{Node: n.Name, Pool: p.Path})
			}
		}
	}
	if len(pools) == 0 {
		return out, nil
	}

	return out, b.Corruption.AcknowledgeRepairs(pools, func(commands []catalog.Body) error {
		return b.Requests.Commit(ctx, request, commands...)
	})
}
