package standby

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/fault"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/placement"
)

// This file says how much space runs may take (DESIGN.md, "Space").

const (
	// reservePercent is how much of a pool runs leave free by default, so that guests can write after a promotion.
	reservePercent = 15
	// moveReservePercent is what a planned move and the first copy of a failback leave.
	moveReservePercent = catalog.MinStandbyReserve
	// newVolumeCost is the space that a volume reserves for its snapshots.
	newVolumeCost = 32 << 20
	// allocationUnit is the largest unit in which a pool allocates space. A small write can take that much.
	allocationUnit = 1 << 20
	// snapshotCost is the space that a snapshot of one volume takes before anything is overwritten.
	snapshotCost = allocationUnit

	// Replicas is how many replicas a new standby volume gets, if the cluster has so many storage nodes.
	Replicas = 2
)

var errReserve = fault.New(fault.Conflict, "runs have stopped, because a pool is down to its reserve", "")

// reserveOf returns how many percent of a pool the runs leave free now.
func reserveOf(st *catalog.State) int {
	if st.Pairing.Promotion != nil || isFailingBack(st) {
		return moveReservePercent
	}

	return cmp.Or(st.Pairing.Reserve, reservePercent)
}

// isFailingBack reports whether a volume that this site has served still waits for its first recovery point.
func isFailingBack(st *catalog.State) bool {
	return slices.ContainsFunc(slices.Concat(groupsOf(st)...), func(m member) bool {
		c := m.copy()
		if m.local.Standby == nil || m.local.Standby.OwnName == "" || c.Stage == catalog.CopyKept {
			return false
		}

		return c.Stage == "" || !c.Reset.IsZero() || st.NewestPointSnapshot(m.local.ID).Origin == nil
	})
}

func (p Pool) spare(reserve int) int64 { return p.Free - p.Claimed - p.Size/100*int64(reserve) }

// nodeSpace is how many bytes runs may write to the pools of a node.
type nodeSpace struct {
	node  ids.Node
	spare int64
}

// nodesBySpace returns the nodes of some pools, beginning with the one that has most space beyond the reserve.
func nodesBySpace(pools []Pool, reserve int) (all []nodeSpace) {
	byNode := map[ids.Node]int64{}
	for _, p := range pools {
		byNode[p.Node] += max(p.spare(reserve), 0)
	}

	for node, spare := range byNode {
		all = append(all, nodeSpace{node, spare})
	}
	slices.SortFunc(all, func(a, b nodeSpace) int { return cmp.Compare(b.spare, a.spare) })

	return all
}

// spareSpace returns how many bytes runs may write to new volumes, whose replicas are on the nodes with most space.
func spareSpace(pools []Pool, reserve int) int64 {
	nodes := nodesBySpace(pools, reserve)
	if len(nodes) == 0 {
		return 0
	}

	return nodes[min(Replicas, len(nodes))-1].spare
}

// nodesFor returns the nodes for the replicas of a new volume with so many bytes, or nil if any will do. The leader's
// placement does not know the reserve, and may prefer a large pool that is down to it.
func nodesFor(pools []Pool, view *catalog.View, reserve int, bytes int64) (chosen []ids.Node) {
	nodes := nodesBySpace(pools, reserve)
	if len(nodes) <= Replicas || nodes[len(nodes)-1].spare > newVolumeCost+bytes {
		return nil
	}

	spare := placement.Cluster{View: view}
	for _, p := range pools {
		spare.Pools = append(spare.Pools, placement.PoolSpace{Node: p.Node, Pool: p.Pool, Free: p.spare(reserve)})
	}

	needs := newVolumeCost + bytes
	plan := spare.Plan(placement.NewReplicas{Volume: &catalog.Volume{Size: needs}, Count: Replicas,
		Size: placement.CopySize{Full: needs}, Fit: placement.NotFull})
	if len(plan.Moves) < Replicas {
		return nil
	}

	for _, m := range plan.Moves {
		chosen = append(chosen, m.To.Node)
	}

	return chosen
}

// spaceDemand has the bytes that some work takes in each pool.
type spaceDemand map[catalog.Place]int64

// demandOf returns the demand of work that takes the same space for each of some volumes.
func demandOf(volumes []catalog.Volume, bytes int64) spaceDemand {
	demand := spaceDemand{}
	for _, v := range volumes {
		demand.add(v, bytes)
	}

	return demand
}

func (d spaceDemand) add(v catalog.Volume, bytes int64) {
	for _, place := range v.InSync {
		d[place] += bytes
	}
}

// shortage returns the pool that lacks most for the demand beyond a reserve, and how many bytes that is. That is 0 if
// the demand fits.
func (d spaceDemand) shortage(pools []Pool, reserve int) (worst catalog.Place, lacks int64) {
	for _, p := range pools {
		if bytes, isUsed := d[p.Place]; isUsed && bytes-p.spare(reserve) > lacks {
			worst, lacks = p.Place, bytes-p.spare(reserve)
		}
	}

	return worst, lacks
}

// checkSpace returns errReserve unless a demand leaves a reserve free.
func (m *Manager) checkSpace(ctx context.Context, demand spaceDemand, reserve int) error {
	if place, lacks := demand.shortage(m.cfg.Node.Pools(ctx), reserve); lacks > 0 {
		return m.reserveError(ctx, place, lacks, reserve)
	}

	return nil
}

func describePool(st *catalog.State, place catalog.Place) string {
	pool, _ := st.Nodes[place.Node].PoolWithID(place.Pool)
	return fmt.Sprintf("pool %s of %s", pool.Path, st.NodeName(place.Node))
}

// reserveError names no free space, because the primary commits each new text of the standby's trouble.
// The size in the advice is rounded.
func (m *Manager) reserveError(ctx context.Context, full catalog.Place, lacks int64, reserve int) error {
	return fault.Because(errReserve, "runs have stopped, so that %d %% of %s stay free; %s", reserve,
		describePool(m.state(), full), m.adviceForSpace(ctx, []catalog.Place{full}, lacks))
}

// adviceForSpace says how an admin makes space for the runs.
func (m *Manager) adviceForSpace(ctx context.Context, places []catalog.Place, lacks int64) string {
	st, larger := m.state(), m.cfg.Node.SpaceHint(ctx, places, lacks)

	if st.Pairing.Promotion != nil {
		return larger + "; or delete points; pmsapp standby demote --cancel at the primary lets that site serve again"
	}

	newest, _ := st.Pairing.PointNamed("")
	switch {
	case newest.Pinned == catalog.PinnedBeforeFailback:
		return larger + "; or give up the writes that the failover lost: pmsapp standby delete " + newest.Name
	case isFailingBack(st):
		return larger + "; or delete snapshots or points there"
	}

	return larger + "; or use pmsapp standby delete, pmsapp standby set --prune, or pmsapp standby set --reserve"
}

// dropFormerBases deletes the snapshots that this site has made for its standby when it was the primary, except those
// that an unfinished copy relies on. They would go with the next recovery point, but that needs their space first.
func (m *Manager) dropFormerBases(ctx context.Context, epoch uint64) {
	st := m.state()

	for _, v := range st.StandbyVolumes() {
		c := v.Standby.Copy
		if c.Stage == "" {
			continue
		}

		bases := slices.DeleteFunc(slices.Clone(st.SnapshotsOf(v.ID)), func(x catalog.Snapshot) bool {
			return x.By != catalog.ByStandby
		})
		kept := baseToKeep(c, bases)

		for _, x := range bases {
			if x.ID != kept {
				// One that is locked or exported is refused, and stays.
				_ = m.propose(ctx, catalog.DropSnapshot{Epoch: epoch, Volume: v.ID, Snapshot: x.ID})
			}
		}
	}
}

// baseToKeep returns the former base that stays until a copy is complete: the one that both sites have, or else the
// newest. It may be the only consistent state of a half overwritten volume, because a stopped run advises the admin to
// delete the pinned point.
func baseToKeep(c catalog.StandbyCopy, bases []catalog.Snapshot) ids.ID {
	if c.IsComplete() || len(bases) == 0 {
		return ids.ID{}
	}

	return cmp.Or(c.Reset, bases[len(bases)-1].ID)
}

// awaitsReset reports whether the volume of a copy is still to be rolled back to the snapshot that both sites have.
func awaitsReset(c catalog.StandbyCopy) bool {
	return c.Stage == catalog.CopyRunning && c.Offset == 0 && !c.Reset.IsZero()
}
