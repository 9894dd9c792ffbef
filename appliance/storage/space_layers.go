package storage

import (
	"context"
	"errors"
	"syscall"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base"
	"github.com/pmsapp/pmsapp/appliance/base/subject"
	"github.com/pmsapp/pmsapp/internal/event"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/poolspace"
	"github.com/pmsapp/pmsapp/replication/replica"
)

// This file reduces the figures of pools to the space that the layers below them have (docs/adr/layers.md).

// poolReport is what a node reports about a pool. Its Size and Free are nominal, because leaders of all releases delete
// snapshots and purge the trash by them. Everything else uses real.
type poolReport struct {
	api.Pool
	// These bytes of Size and of Free are not there, because a layer lacks them, or they are the pool's reserve.
	UnbackedSize int64 `json:"unbacked_size,omitempty"`
	UnbackedFree int64 `json:"unbacked_free,omitempty"`
}

func (r poolReport) nominal() api.Pool { return r.Pool }

func (r poolReport) real() api.Pool {
	p := r.Pool
	p.Size -= r.UnbackedSize
	p.Free -= r.UnbackedFree

	return p
}

// poolsBy converts reports by poolReport.real or poolReport.nominal.
func poolsBy(figures func(poolReport) api.Pool, reports map[ids.Node][]poolReport) map[ids.Node][]api.Pool {
	all := map[ids.Node][]api.Pool{}
	for node, list := range reports {
		all[node] = []api.Pool{}

		for _, r := range list {
			all[node] = append(all[node], figures(r))
		}
	}

	return all
}

func (m *Manager) registerSpaceLayers(r *subject.Registry) {
	r.AddLoops(m.layersLoop(), m.findingsLoop())
}

// layersLoop keeps the pools of this node within the space of their layers, and renews their automatic sizes.
func (m *Manager) layersLoop() base.Loop {
	return base.Loop{Name: "pool-layers", Every: time.Second, AtOnce: true, StopTimeout: 2 * time.Second,
		While: func() bool { return !m.cfg.Cluster.Witness() }, Step: m.limitPools}
}

func (m *Manager) limitPools(context.Context) error {
	m.cfg.Pools.Limit(m.layers.Update(append(m.cfg.Pools.Open(), m.cfg.Pools.Missing()...)))

	return nil
}

// explainFailure returns the state of a pool that does not work. A full layer holds or refuses writes just as a failed
// disk does.
func explainFailure(err error, layers []api.PoolLayer) string {
	otherFault := ""
	if !errors.Is(err, replica.ErrHangs) && !errors.Is(err, syscall.EIO) && !errors.Is(err, syscall.ENOSPC) &&
		!errors.Is(err, replica.ErrDeviceFull) {
		otherFault = ": " + err.Error()
	}

	for _, layer := range layers {
		if layer.State == api.LayerFull {
			return "the " + layer.Title() + " below it is full" + otherFault
		}
	}

	return err.Error()
}

// layerBehind names the layer whose lack of space explains an event about a pool, by the leader's last poll. It returns
// "" if there is none.
func (m *Manager) layerBehind(e event.Event) string {
	reports := m.polledReports.Load()
	if reports == nil {
		return ""
	}

	for _, r := range (*reports)[e.Node] {
		// One event about a full pool names only the node.
		isMeant := r.Path == e.Args.Pool || e.Args.Pool == "" && poolspace.IsLow(r.real().Size, r.real().Free, false)

		for _, layer := range r.AllLayers() {
			if isMeant && explains(layer, e) {
				return layer.Title()
			}
		}
	}

	return ""
}

func explains(layer api.PoolLayer, e event.Event) bool {
	if e.IsFailedWrite() { // The layer may have filled since the poll.
		return layer.State == api.LayerUnknown || poolspace.NeedsWarning(layer.Size, layer.Free, true)
	}

	return layer.Limits && (e.Kind == event.PoolFull || e.Kind == event.PoolFilling)
}
