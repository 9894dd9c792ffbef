package admin

import (
	"cmp"
	"context"
	"slices"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

// usualReplicas is how many replicas a volume has if no number is given.
const usualReplicas = 2

// Capacity implements api.Backend. Every host of a hypervisor's cluster calls it every few seconds. So it uses what
// the nodes said for the latest status, if that is recent.
func (b *Backend) Capacity(ctx context.Context, replicas int) (api.Capacity, error) {
	replicas = cmp.Or(replicas, usualReplicas)
	if replicas > catalog.MaxReplicas {
		return api.Capacity{}, api.Errorf(api.ErrInvalid.In("replicas"), "", "replicas: %d is not 1 to %d", replicas,
			catalog.MaxReplicas)
	}
	st := b.Cluster.State()
	said := b.said.get(st, func() answers { return b.askAll(ctx) })
	var size, free []int64
	for _, n := range st.NodesByName() {
		var all, left int64
		for _, p := range poolsIn(n, said.pools, nil, nil) {
			if p.State == "ok" && !p.Drained && !n.Draining {
				all, left = all+max(p.Size, 0), left+max(p.Free, 0)
			}
		}
		size, free = append(size, all), append(free, left)
	}
	return withinQuotas(st, api.CallerOf(ctx), api.Capacity{Cluster: b.Cluster.ID().String(), Replicas: replicas,
		Size: mirrored(size, replicas), Free: mirrored(free, replicas)}), nil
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
