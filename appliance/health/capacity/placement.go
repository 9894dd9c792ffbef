package capacity

import (
	"slices"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/controller"
	"github.com/pmsapp/pmsapp/replication/placement"
	"github.com/pmsapp/pmsapp/replication/spaceclaim"
)

// This file gives the planner its facts.

// Placement returns the cluster as the planner needs it. Its cost does not grow with the number of volumes.
func (c Cluster) Placement() placement.Cluster {
	pools := make([]placement.PoolSpace, len(c.Pools))
	for i, p := range c.Pools {
		pools[i] = p.space()
	}

	// Both are filled when a plan first asks.
	limits, unserved := Provisioning{Ratio: c.OverSubscription}, map[ids.Volume]bool{}

	wouldExceed := func(pool ids.Pool, bytes int64) bool {
		if limits.Have == nil {
			limits.Have = c.Used.Provisioned(c.State, ids.Volume{})
		}

		return slices.ContainsFunc(c.Pools, func(p Pool) bool { return p.ID == pool && limits.WouldExceed(p, bytes) })
	}

	isUnserved := func(id ids.Volume) bool {
		if len(unserved) == 0 {
			for _, v := range c.Controller.Volumes {
				unserved[v.Volume] = v.State != controller.Serving
			}
		}

		return unserved[id]
	}

	return placement.Cluster{View: c.State.NodesView(), Pools: pools, Report: c.Controller.NodeReport, State: c.State,
		Used: c.Used, WouldExceed: wouldExceed, IsUnserved: isUnserved}
}

func (p Pool) space() placement.PoolSpace {
	return placement.PoolSpace{Node: p.Node, Pool: p.ID, Size: p.Size, Free: p.Free, Reserved: p.HostReserve(),
		Discouraged: p.BadLocation, Class: p.Class, Rotates: p.Rotates, Layer: p.Layer.Title}
}

// IsCrowded tells whether a pool is so full that `pool rebalance` moves replicas out of it.
func (p Pool) IsCrowded() bool { return p.space().IsCrowded() }

// WrittenIn returns how many bytes of data the replica in a pool has, without its snapshots.
func (s Used) WrittenIn(v ids.Volume, pool ids.Pool) (bytes int64, isKnown bool) {
	takes, isKnown := s.At(v, pool)

	return takes.Data, isKnown
}

// Incoming returns what the replicas that are not in sync will still take of each pool. A new replica of a volume that
// was not measured counts as full.
func (s Used) Incoming(st *catalog.State) map[ids.Pool]int64 {
	incoming := map[ids.Pool]int64{}
	for _, r := range spaceclaim.Resyncs(st, s) {
		incoming[r.Pool] += r.Bytes
	}

	for _, v := range st.Volumes {
		for _, r := range v.Replicas {
			if bytes, isKnown := s.Allocated(v); !isKnown && spaceclaim.IsInitialSync(&v, r) {
				incoming[r.Pool] += bytes
			}
		}
	}

	return incoming
}

// PlanMoves returns the moves that `pool rebalance` makes.
func (c Cluster) PlanMoves() []placement.Move { return c.Placement().Plan(placement.Rebalance{}).Moves }

// VolumesInSharedRooms returns the volumes that have two replicas in one room.
func (c Cluster) VolumesInSharedRooms() []catalog.Volume {
	rooms := c.State.Rooms()
	if rooms == nil {
		return nil
	}

	isSpread := func(v catalog.Volume) bool { return rooms.Count(v.Replicas) == len(v.Replicas) }

	return slices.DeleteFunc(c.State.VolumesByName(), isSpread)
}

// VolumesToSpread names the volumes that `pool rebalance` would spread over more rooms now.
func (c Cluster) VolumesToSpread() (names []string) {
	if len(c.VolumesInSharedRooms()) == 0 {
		return nil
	}

	for _, m := range c.PlanMoves() {
		if m.RoomsGained > 0 {
			names = append(names, c.State.Volumes[m.Volume].Name)
		}
	}

	slices.Sort(names)

	return slices.Compact(names)
}
