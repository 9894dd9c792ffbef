package capacity

import (
	"slices"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// minDisk is the least size that is advised for a disk. On a smaller one, the pool's own structures would matter.
const minDisk = 64 << 20

// diskFor returns the size of a disk for volumes that take so many bytes, and whose sizes add up to `promised`.
func (c Cluster) diskFor(bytes, promised int64) int64 {
	size := max(withMargin(bytes), minDisk)
	if c.OverSubscription > 0 {
		limit := int64(float64(promised) / c.OverSubscription)
		size = max(size, roundUp(limit+limit/10))
	}

	return size
}

// withMargin returns the size that some bytes fill by two thirds.
func withMargin(bytes int64) int64 { return roundUp(bytes + bytes/2) }

// roundUp rounds a size up to two digits, so that an advice does not change with each write.
func roundUp(size int64) int64 {
	unit := int64(1 << 20)
	for size >= unit<<10 {
		unit <<= 10
	}

	switch {
	case size >= 100*unit:
		unit *= 10
	case size < 10*unit && unit > 1<<20:
		unit /= 2
	}

	return (size + unit - 1) / unit * unit
}

// DiskForCopies returns the disk that new replicas of some volumes need, and the first of the nodes that could take
// them all on it. The result isFound is false if no node could, so that the cluster needs another one.
func (c Cluster) DiskForCopies(volumes []catalog.Volume, nodes []catalog.Node) (r Relief, isFound bool) {
	var sum load
	for _, v := range volumes {
		allocated, _ := c.Used.Allocated(v)
		sum.bytes += max(allocated, c.Used.CopySize(c.State, v).Full)
		sum.promised += v.Size
		if v.Class != "" {
			sum.class = v.Class
		}
	}

	r = Relief{Way: AddDisk, Bytes: c.diskFor(sum.bytes, sum.promised), Class: sum.class, state: c.State}

	for _, n := range nodes {
		hasStayingReplica := func(v catalog.Volume) bool {
			return slices.ContainsFunc(c.Pools, func(p Pool) bool {
				return p.Node == n.ID && p.Has(v.Replicas) && takesReplicas(n, p) && v.AllowsClass(p.ClassIn(c.State))
			})
		}
		isRuledOut := func(v catalog.Volume) bool {
			return hasStayingReplica(v) || c.Controller.NodeReport(&v, n.ID).HasForeign
		}
		if !n.Witness && !n.Draining && !slices.ContainsFunc(volumes, isRuledOut) {
			r.Pool.Node = n.ID
			return r, true
		}
	}

	return r, false
}

// LargerDiskFor describes the disk that holds a full volume of some size. The result isNeeded is false if enough nodes
// have a pool that could provision the volume if it were empty.
func (p Provisioning) LargerDiskFor(size int64, replicas int) (disk string, isNeeded bool) {
	able := map[ids.Node]bool{}
	for _, q := range p.Pools {
		if p.Ratio <= 0 || p.limit(q) >= size {
			able[q.Node] = true
		}
	}

	bytes := max(roundUp(size+size/4), Cluster{OverSubscription: p.Ratio}.diskFor(0, size))

	return Relief{Bytes: bytes}.Disk(), len(able) < replicas
}
