package placement

import (
	"cmp"
	"slices"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/poolspace"
)

// FullBelow is the number of free bytes below which a pool counts as full. File systems reserve about that much for
// themselves, so hosts can no longer allocate blocks in such a pool.
const FullBelow = 4 << 20

// PoolSpace is the free space of a pool.
type PoolSpace struct {
	Node ids.Node
	Pool ids.Pool
	Size int64 // bytes; 0: not known
	Free int64 // bytes
	// Promised is the sum of the sizes of the pool's volumes (see Promises), and Written how much of that they have
	// filled already.
	Promised, Written int64
	// Reserved is how many bytes of the pool are reserved for hosts' writes, and must not be used by resyncs (invariant
	// 28).
	Reserved int64
	// Overprovisioned says that the pool would exceed its limit of provisioned space if it got the new replica. Such a
	// pool is not chosen.
	Overprovisioned bool
	// Discouraged says that the pool is in memory or on the system's disk, which is probably a mistake. Such a pool is
	// chosen only if no other one has space, or if its class ranks better (see best).
	Discouraged bool
	// Class is the class that the pool's node reports. It is used if the catalog has no class for the pool. Rotates
	// says that the pool lies on a rotating disk.
	Class   string
	Rotates bool
	// Preferred says that the caller wants a replica on the pool's node. In the ranking of pools this counts more than
	// free space, but less than the pool's class and room.
	Preferred bool
	// Layer names the thin pool or zpool that limits the pool, if one does.
	Layer string
}

// FreeAt returns how many bytes of a pool are free at a fill level.
func (s PoolSpace) FreeAt(percent int64) int64 { return s.Size - s.Size/100*percent }

// WorkingFree is the free space with which guests can go on for a while.
func (s PoolSpace) WorkingFree() int64 { return max(s.Reserved, FullBelow) + s.Reserved/2 }

// IsCrowded tells whether a pool is so full that `pool rebalance` moves replicas out of it.
func (s PoolSpace) IsCrowded() bool { return s.isFilledTo(crowdedFill) }

func (s PoolSpace) isFilledTo(percent int64) bool {
	return s.Size > 0 && s.Free >= 0 && s.Free <= s.FreeAt(percent)
}

func (s PoolSpace) isLow() bool { return poolspace.IsLow(s.Size, s.Free, false) }

// remaining returns how many bytes stay free when the pool's volumes are full. It is negative if they do not fit.
func (s PoolSpace) remaining() int64 { return s.Free + s.Written - s.Promised }

// sharesSpaceWith tells whether two pools are the same, or take their space from the same layer.
func (s PoolSpace) sharesSpaceWith(other PoolSpace) bool {
	return s.Pool == other.Pool || s.Layer != "" && s.Node == other.Node && s.Layer == other.Layer
}

func (s PoolSpace) place() catalog.Place { return catalog.Place{Node: s.Node, Pool: s.Pool} }

// Promises has, for each pool, the sum of the sizes of the volumes that can still grow there.
type Promises map[ids.Pool]int64

// Add counts the replicas of a volume. Those that are leaving, and those of a deleted volume, promise nothing.
func (p Promises) Add(v *catalog.Volume) {
	for _, r := range v.Replicas {
		if _, isLeaving := v.LeaveOf(r.Node); v.Hidden == nil && !isLeaving {
			p[r.Pool] += v.Size
		}
	}
}

// PoolsWithPromises returns a copy of c.Pools with what c.State has promised, and with the classes of the catalog.
func (c Cluster) PoolsWithPromises() []PoolSpace {
	promised, written := Promises{}, map[ids.Pool]int64{}
	for _, v := range c.State.Volumes {
		promised.Add(&v)

		for _, r := range v.Replicas {
			bytes, _ := c.Used.WrittenIn(v.ID, r.Pool)
			if v.Hidden == nil {
				written[r.Pool] += min(bytes, v.Size)
			}
		}
	}

	pools := append([]PoolSpace{}, c.Pools...)
	for i, p := range pools {
		pools[i].Promised, pools[i].Written = promised[p.Pool], written[p.Pool]
		pools[i].Class = cmp.Or(c.View.ClassOf(p.Pool), p.Class)
	}

	return pools
}

// CopySize says how many bytes a new replica of an existing volume needs.
type CopySize struct {
	Full int64 // in a pool where it shares no data
	// Linked is what a clone needs in SourcePools, which have its source snapshot. These pools are preferred.
	Linked      int64
	SourcePools []ids.Pool
}

// In returns how many bytes the replica needs in a pool.
func (s CopySize) In(pool ids.Pool) int64 {
	if slices.Contains(s.SourcePools, pool) {
		return s.Linked
	}

	return s.Full
}

// Needs returns how many bytes must be free in a pool for the replica. A copy does not use the reserve for hosts.
func (s CopySize) Needs(pool PoolSpace) int64 { return s.In(pool.Pool) + pool.Reserved }
