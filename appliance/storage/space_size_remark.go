package storage

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/health/capacity"
	"github.com/pmsapp/pmsapp/internal/humanize"
)

// SizeRemark says that a volume is larger than any pool of one of its nodes, and so cannot be filled. Otherwise it is
// empty.
func (m *Manager) SizeRemark(ctx context.Context, v api.Volume) string {
	isSmaller := func(p capacity.Pool) bool { return p.ProvisioningSize() < v.Size }
	if known := m.polledPools.Load(); known != nil && len(*known) > 0 && !slices.ContainsFunc(*known, isSmaller) {
		return "" // Pools never shrink, so the nodes need not be asked.
	}

	largest := map[string]int64{}
	for _, pools := range m.PoolsOf(ctx, time.Second) {
		for _, p := range pools {
			largest[p.Node] = max(largest[p.Node], p.Size, p.Bounds.ProvisioningSize)
		}
	}

	node, limit := "", v.Size
	for _, r := range v.Replicas {
		if size := largest[r.Node]; size > 0 && size < limit {
			node, limit = r.Node, size
		}
	}
	if node == "" {
		return ""
	}

	return fmt.Sprintf("%s is larger than any pool of %s, and a replica cannot span pools. Before it has %s of data, "+
		"enlarge a pool, join disks, or add a larger disk.", v.Name, node, humanize.Bytes(limit))
}
