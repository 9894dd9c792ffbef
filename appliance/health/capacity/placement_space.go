package capacity

import (
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/placement"
)

// PlacementSpace describes the pools as package placement needs them, in the order of c.Pools.
func (c Cluster) PlacementSpace() []placement.PoolSpace {
	promised, written := placement.Promises{}, map[ids.Pool]int64{}
	for _, v := range c.State.Volumes {
		promised.Add(&v)

		for _, r := range v.Replicas {
			used, _ := c.Used.At(v.ID, r.Pool)
			if v.Hidden == nil {
				written[r.Pool] += min(used.Data, v.Size)
			}
		}
	}

	space := make([]placement.PoolSpace, len(c.Pools))
	for i, p := range c.Pools {
		space[i] = placement.PoolSpace{Node: p.Node, Pool: p.ID, Size: p.Size, Free: p.Free, Reserved: p.HostReserve(),
			Promised: promised[p.ID], Written: written[p.ID], Discouraged: p.BadLocation, Class: p.Class,
			Rotates: p.Rotates}
	}

	return space
}
