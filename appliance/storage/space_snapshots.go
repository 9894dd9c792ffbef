package storage

import (
	"context"
	"maps"
	"time"

	"github.com/pmsapp/pmsapp/appliance/base/calls"
	"github.com/pmsapp/pmsapp/appliance/health/capacity"
	"github.com/pmsapp/pmsapp/cluster"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/controller"
	"github.com/pmsapp/pmsapp/replication/replica"
)

// snapshotMeasureTimeout is how long the search for space in a full pool waits for the pool's node.
const snapshotMeasureTimeout = 5 * time.Second

// MeasureSnapshots returns what the snapshots of some volumes take in a pool now. The result is zero if the node does
// not answer. The second result has that pool, and the usage of all replicas with these figures merged in.
func (m *Manager) MeasureSnapshots(ctx context.Context, at catalog.Place,
	volumes []ids.Volume) (controller.SnapshotUsage, capacity.Cluster) {
	ctx, cancel := context.WithTimeout(ctx, snapshotMeasureTimeout)
	defer cancel()

	var replicas []replica.SpaceUsage
	var err error
	if at.Node == m.cfg.Cluster.Self() {
		replicas, err = m.measureOwnReplicas(ctx, volumes)
	} else {
		replicas, err = cluster.Call(ctx, m.cfg.Cluster, at.Node, callSpaceOf, volumes)
	}

	pool, isKnown := m.measurePool(ctx, at)
	space := capacity.Cluster{State: m.cfg.Cluster.State(),
		Used: m.mergeUsage(map[ids.Node][]replica.SpaceUsage{at.Node: replicas})}
	if isKnown {
		space.Pools = []capacity.Pool{pool}
	}

	if err != nil || !isKnown {
		return controller.SnapshotUsage{}, space
	}

	usage := controller.SnapshotUsage{Reserve: pool.HostReserve(), Free: pool.Free, Bytes: map[ids.ID]int64{}}
	for _, r := range replicas {
		if r.Pool == at.Pool {
			maps.Copy(usage.Bytes, r.Points)
		}
	}

	return usage, space
}

// measurePool asks a node how full one of its pools is now. The figures are nominal, because data is deleted by them.
func (m *Manager) measurePool(ctx context.Context, at catalog.Place) (pool capacity.Pool, isKnown bool) {
	var reported map[ids.Node][]poolReport
	if at.Node == m.cfg.Cluster.Self() {
		reported = map[ids.Node][]poolReport{at.Node: m.reportOwnPools()}
	} else {
		reported, _ = calls.CallAll(ctx, m.cfg.Cluster, 2*time.Second, []ids.Node{at.Node}, callPools,
			struct{}{})
	}

	for _, p := range workingPools(poolsBy(poolReport.nominal, reported)) {
		if p.ID == at.Pool && p.Size > 0 {
			return p, true
		}
	}

	return capacity.Pool{}, false
}
