package storage

import (
	"context"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base"
	"github.com/pmsapp/pmsapp/appliance/base/calls"
	"github.com/pmsapp/pmsapp/appliance/base/subject"
	"github.com/pmsapp/pmsapp/appliance/health/capacity"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/poolspace"
	"github.com/pmsapp/pmsapp/replication/replica"
)

// This file gathers the numbers from which package capacity judges the space in the pools. Each node looks at its own
// disks once a minute (measureOwnPools), and the leader asks all nodes for the results. So the numbers may be a little
// old.

// reportedPools returns the pools of all nodes that answered.
func reportedPools(reported map[ids.Node][]api.Pool) (out []capacity.Pool) {
	for node, pools := range reported {
		for _, p := range pools {
			id, err := ids.Parse(p.ID)
			if err != nil {
				continue
			}

			pool := capacity.Pool{Node: node, ID: ids.Pool(id), Path: p.Path, Size: p.Size, Free: p.Free,
				Failed: p.State != api.PoolOK, BadLocation: p.Warning != "" || p.Bounds.OnSystemDisk, Class: p.Class,
				Bounds: poolspace.BoundsReport(p.Bounds), Rotates: p.Detected == catalog.HDD}
			if i := slices.IndexFunc(p.AllLayers(), func(l api.PoolLayer) bool { return l.Limits }); i >= 0 {
				l := p.AllLayers()[i]
				pool.IsLimited = true
				pool.Layer = capacity.Layer{Name: l.Name, Title: l.Title(), IsZpool: l.Kind == api.LayerZpool,
					LacksMetadata: l.MetadataFillsFirst}
			}
			out = append(out, pool)
		}
	}
	return out
}

// workingPools returns the pools that work, of all nodes that answered.
func workingPools(reported map[ids.Node][]api.Pool) []capacity.Pool {
	return slices.DeleteFunc(reportedPools(reported), func(p capacity.Pool) bool { return p.Failed })
}

func (m *Manager) registerSpaceUsage(r *subject.Registry) {
	r.AddLoops(m.growthLoop())
	r.AddLoops(m.spaceLoop())
}

// SpaceNow queries the nodes for the size and free space of their working pools, and returns these together with the
// cached space usage of the replicas.
func (m *Manager) SpaceNow(ctx context.Context) capacity.Cluster {
	return m.spaceOf(m.PoolsOf(ctx, 2*time.Second))
}

// NominalSpaceNow is like SpaceNow, but ignores the layers below the pools. It is for decisions that cost snapshots
// their protection, which whoever fills such a layer must not bring about.
func (m *Manager) NominalSpaceNow(ctx context.Context) capacity.Cluster {
	return m.spaceOf(poolsBy(poolReport.nominal, m.pollPools(ctx, 2*time.Second)))
}

func (m *Manager) spaceOf(reported map[ids.Node][]api.Pool) capacity.Cluster {
	return capacity.Cluster{State: m.cfg.Cluster.State(), Pools: workingPools(reported), Used: m.UsedSpace(),
		Now: time.Now(), OverSubscription: m.OverSubscription()}
}

// RecentSpace returns the size and free space of the working pools, and the cached space usage of the replicas. Unlike
// SpaceNow, it reuses what the nodes reported for the latest status, and queries them (with a timeout) only if that
// report is too old.
func (m *Manager) RecentSpace(ctx context.Context, st *catalog.State) capacity.Cluster {
	c := m.spaceOf(m.cfg.Admin.RecentPools(ctx, st))
	c.State = st
	return c
}

// ownSpace returns the cached space usage of this node's replicas, or nil if that is not known yet.
func (m *Manager) ownSpace() []replica.SpaceUsage {
	if own := m.ownUsage.Load(); own != nil {
		return own.Replicas
	}
	return nil
}

// usagePollInterval is how often the leader polls all nodes for the space usage of their replicas.
const usagePollInterval = 10 * time.Second

// spaceLoop polls all nodes for the space usage of their replicas. It polls for the first time when this node becomes
// leader.
func (m *Manager) spaceLoop() base.Loop {
	var asked time.Time
	step := func(ctx context.Context) error {
		if time.Since(asked) < usagePollInterval {
			return nil
		}
		asked = time.Now()
		reported, _ := calls.CallStorageNodes(ctx, m.cfg.Cluster, 5*time.Second, callSpace)
		reported[m.cfg.Cluster.Self()] = m.ownSpace()
		m.clusterUsage.Store(new(capacity.UsedFrom(reported)))
		m.volumeGrowth.note(m.cfg.Cluster.State(), m.UsedSpace())
		return nil
	}
	return base.Loop{Name: "used-space", Every: time.Second, While: base.Leading(m.cfg.Cluster),
		Begin: func() { asked = time.Time{}; m.volumeGrowth.forget() }, Step: step}
}

// UsedSpace returns the last known space usage of the replicas on all nodes. It returns nil while this node does not
// lead.
func (m *Manager) UsedSpace() capacity.Used {
	if s := m.clusterUsage.Load(); s != nil && m.cfg.Cluster.IsLeader() {
		return *s
	}
	return nil
}

// growthLoop records once a minute how full the pools of this node are, and how much of that space replicas and
// snapshots use. Every storage node does this, not only the leader.
func (m *Manager) growthLoop() base.Loop {
	return base.Loop{Name: "pool-growth", Every: time.Minute, AtOnce: true, StopTimeout: 2 * time.Second,
		While: func() bool { return m.growth != nil && !m.cfg.Cluster.Witness() },
		Step: func(ctx context.Context) error {
			m.measureOwnPools()
			m.pollPools(ctx, time.Second) // If the leader dies, its successor needs the sizes of its pools.

			return nil
		}}
}

func (m *Manager) measureOwnPools() {
	used, sizes, snapshots := map[ids.Pool]int64{}, map[ids.Pool]int64{}, map[ids.Pool]int64{}
	for _, p := range m.cfg.Pools.Open() {
		if p.Err == nil && p.Size > 0 {
			_, size, free := m.layers.Describe(p)
			used[p.ID], sizes[p.ID], snapshots[p.ID] = size-free, size, 0
		}
	}
	m.growth.Record(time.Now(), used)
	replicas := m.cfg.Node.SpaceUsage()
	for _, r := range replicas {
		snapshots[r.Pool] += r.Undo
	}
	m.ownUsage.Store(&PoolUsage{Replicas: replicas, Size: sizes, Used: used, Snapshots: snapshots})
}

// PoolUsage is what this node found when it last looked at its pools. The maps have an entry, in bytes, for each
// working pool.
type PoolUsage struct {
	Replicas  []replica.SpaceUsage
	Size      map[ids.Pool]int64
	Used      map[ids.Pool]int64
	Snapshots map[ids.Pool]int64 // what is kept for snapshots
}

// OwnPoolUsage returns figures that are at most a minute old, or nil if there are none yet. It waits for no disk. The
// caller must not change them.
func (m *Manager) OwnPoolUsage() *PoolUsage { return m.ownUsage.Load() }
