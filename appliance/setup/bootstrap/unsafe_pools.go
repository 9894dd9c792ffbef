package bootstrap

import (
	"context"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/change/harms"
	"github.com/pmsapp/pmsapp/replication/replica"
)

// RefuseUnsafePools judges the pools of a machine that is to become a node, as the cluster judges a pool that is added.
func RefuseUnsafePools(ctx context.Context, pools []string) error {
	var all []api.Harm
	for _, path := range pools {
		all = append(all, harms.OfNewPool(path, replica.IsInMemory(path))...)
	}

	return api.RefuseHarms(ctx, all...)
}
