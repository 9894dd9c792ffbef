package storage

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/appliance/base/calls"
	"github.com/pmsapp/pmsapp/appliance/health/capacity"
	"github.com/pmsapp/pmsapp/appliance/storage/trashreclaim"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/event"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/panicguard"
	"github.com/pmsapp/pmsapp/replication/replica"
)

// This file measures the space usage of deleted volumes, and gives package trashreclaim its access to the cluster. The
// cached figures (space_usage.go) are up to a minute old, and scripts may create and delete a volume within that
// minute. So a volume is measured when it is deleted.

// measureTimeout is how long a call waits for nodes that measure replicas.
const measureTimeout = time.Second

// usedWithTrash returns the space usage of all replicas (UsedSpace). It first measures each deleted volume that has a
// replica of unknown size in one of the given pools.
func (m *Manager) usedWithTrash(ctx context.Context, pools []capacity.Pool) capacity.Used {
	used, unknown := m.UsedSpace(), []catalog.Volume(nil)
	for _, t := range m.cfg.Cluster.State().AllTrash() {
		if slices.ContainsFunc(pools, func(p capacity.Pool) bool {
			_, known := used.At(t.Volume.ID, p.ID)
			return !known && slices.Contains(t.Volume.Replicas, catalog.Place{Node: p.Node, Pool: p.ID})
		}) {
			unknown = append(unknown, t.Volume)
		}
	}
	if len(unknown) == 0 {
		return used
	}
	return m.Measure(ctx, unknown)
}

// Measure asks the nodes how much space the replicas of some volumes use now. It merges the answers into the cached
// usage of all replicas (UsedSpace), and returns the result.
func (m *Manager) Measure(ctx context.Context, volumes []catalog.Volume) capacity.Used {
	ctx, cancel := context.WithTimeout(ctx, measureTimeout)
	defer cancel()
	var which []ids.Volume
	for _, v := range volumes {
		which = append(which, v.ID)
	}
	opinions := m.cfg.Cluster.Liveness()
	nodes := slices.DeleteFunc(calls.Others(m.cfg.Cluster), func(n ids.Node) bool {
		return calls.IsDead(opinions, n) ||
			!slices.ContainsFunc(volumes, func(v catalog.Volume) bool { return catalog.HasNode(v.Replicas, n) })
	})
	var own []replica.SpaceUsage
	var work panicguard.Group
	work.Go(func() { own, _ = m.measureOwnReplicas(ctx, which) })
	reported, _ := calls.CallAll(ctx, m.cfg.Cluster, measureTimeout, nodes, callSpaceOf, which)
	work.Wait()
	reported[m.cfg.Cluster.Self()] = own

	return m.mergeUsage(reported)
}

// mergeUsage merges the reports of some nodes into the cached usage of all replicas, and returns the result.
func (m *Manager) mergeUsage(reported map[ids.Node][]replica.SpaceUsage) capacity.Used {
	for {
		was, now := m.clusterUsage.Load(), capacity.Used{}
		if was != nil {
			maps.Copy(now, *was)
		}
		if maps.Copy(now, capacity.UsedFrom(reported)); m.clusterUsage.CompareAndSwap(was, &now) {
			return now
		}
	}
}

// measureOwnReplicas measures this node's replicas of some volumes, and updates the cached figures (ownSpace) with the
// result. If a disk hangs, it returns when ctx ends.
func (m *Manager) measureOwnReplicas(ctx context.Context, volumes []ids.Volume) ([]replica.SpaceUsage, error) {
	taken, err := panicguard.RunDetached(ctx, func() []replica.SpaceUsage { return m.cfg.Node.SpaceUsageOf(volumes) })
	if err != nil {
		return nil, err
	}
	for was := m.ownUsage.Load(); was != nil; was = m.ownUsage.Load() {
		others := slices.DeleteFunc(slices.Clone(was.Replicas), func(t replica.SpaceUsage) bool {
			return slices.Contains(volumes, t.Volume)
		})
		now := *was
		if now.Replicas = append(others, taken...); m.ownUsage.CompareAndSwap(was, &now) {
			break
		}
	}
	return taken, nil
}

// ReclaimTrash purges volumes in the trash to free space in a pool that is almost full. It returns true if space is or
// may be becoming free, so that the controller should delete no snapshots for now. It is used as
// controller.Deps.ReclaimTrash.
func (m *Manager) ReclaimTrash(ctx context.Context, p catalog.Place) bool {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	return m.trashReclaimer.Reclaim(ctx, trashAdapter{m}, p)
}

// trashAdapter lets package trashreclaim query the pools and purge volumes. It implements trashreclaim.Cluster.
type trashAdapter struct{ m *Manager }

func (t trashAdapter) Shortfall(ctx context.Context, at catalog.Place) (bytes int64, known bool) {
	p, known := t.m.measurePool(ctx, at)
	return p.HostReserve() - p.Free, known
}

func (t trashAdapter) Candidates(ctx context.Context, at catalog.Place) (out []trashreclaim.Candidate) {
	used := t.m.usedWithTrash(ctx, []capacity.Pool{{Node: at.Node, ID: at.Pool}})
	st := t.m.cfg.Cluster.State()
	for _, x := range st.ReclaimableTrash() {
		if !slices.Contains(x.Volume.Replicas, at) || st.MayPurge(x, time.Now()) != nil {
			continue
		}
		c := trashreclaim.Candidate{TrashedVolume: x, Frees: map[ids.Pool]int64{}}
		for _, p := range x.Volume.Replicas {
			if takes, known := used.At(x.Volume.ID, p.Pool); known {
				c.Frees[p.Pool] = takes.Data + takes.Undo
			}
		}
		out = append(out, c)
	}
	return out
}

func (t trashAdapter) Purge(ctx context.Context, c trashreclaim.Candidate, at catalog.Place) error {
	st, v := t.m.cfg.Cluster.State(), c.Volume
	purge := catalog.Command{Body: catalog.PurgeForSpace{Volume: v.ID, Since: c.Since}}
	if err := t.m.cfg.Requests.Propose(ctx, purge); err != nil {
		return err
	}
	t.m.cfg.EventLog.Add(event.Event{Kind: event.VolumePurged, Volume: v.ID, Args: event.Args{Case: event.ForSpace,
		Volume: v.Name}})
	t.m.cfg.EventLog.Add(event.Event{Kind: event.TrashReclaimed, Node: at.Node,
		Args: event.Args{Pool: poolPath(st, at.Node, at.Pool), Volume: v.Name, Bytes: c.Frees[at.Pool]}})
	return nil
}
