package fullpool

import (
	"cmp"
	"slices"

	"github.com/pmsapp/pmsapp/internal/catalog"
)

// Capacity returns how many bytes volumes with so many replicas could hold if the cluster were empty, and how many
// hosts can still write to them. Pools that are being emptied do not count.
func (c Cluster) Capacity(replicas int) (size, free int64) {
	var sizes, frees []int64
	for _, n := range c.State.Nodes {
		var all, left int64
		for _, p := range c.Pools {
			if p.Node == n.ID && takesReplicas(n, p) {
				all, left = all+max(p.Size, 0), left+max(p.Free, 0)
			}
		}
		sizes, frees = append(sizes, all), append(frees, left)
	}
	return mirrored(sizes, replicas), mirrored(frees, replicas)
}

// takesReplicas tells whether the catalog knows a pool of a node, and neither of them is being emptied.
func takesReplicas(n catalog.Node, p Pool) bool {
	return !n.Draining && slices.ContainsFunc(n.Pools, func(q catalog.Pool) bool { return q.ID == p.ID && !q.Draining })
}

// mirrored returns how many bytes of volumes fit on nodes with this much space each, if everything has n replicas, and
// no two of them are on one node. So a node's space counts only as far as other nodes have room for the further
// replicas.
func mirrored(space []int64, n int) int64 {
	space = slices.Clone(space)
	slices.SortFunc(space, func(a, b int64) int { return cmp.Compare(b, a) })
	var sum int64
	for _, s := range space {
		sum += s
	}
	most := sum / int64(n)
	// The k largest nodes have one replica of everything each. The other nodes share the remaining n-k replicas.
	for k := 1; k < n; k++ {
		if k > len(space) {
			return 0
		}
		sum -= space[k-1]
		most = min(most, sum/int64(n-k))
	}
	return most
}
