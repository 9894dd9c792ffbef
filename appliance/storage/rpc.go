package storage

import (
	"context"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base/calls"
	"github.com/pmsapp/pmsapp/appliance/base/subject"
	"github.com/pmsapp/pmsapp/appliance/storage/disks"
	"github.com/pmsapp/pmsapp/cluster"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/replica"
)

// These are the names of the calls between nodes. Nodes of other releases use them, too.
const (
	callClosePool cluster.Method[ids.Pool, closePoolResponse]        = "close-pool"
	callLUNSpace  cluster.Method[[]lunSpace, struct{}]               = "lun-space"
	callNewPool   cluster.Method[newPoolRequest, newPoolResponse]    = "new-pool"
	callPoolClass cluster.Method[catalog.SetPoolClass, struct{}]     = "pool-class"
	callPools     cluster.Method[struct{}, []poolReport]             = "pools"
	callSpace     cluster.Method[struct{}, []replica.SpaceUsage]     = "space"
	callSpaceOf   cluster.Method[[]ids.Volume, []replica.SpaceUsage] = "space-of"
)

func (m *Manager) registerRPC(r *subject.Registry) {
	r.AddRPC(
		calls.Bind(callClosePool, m.closeOwnPool),
		calls.Bind(callLUNSpace, m.handleLUNSpace),
		calls.Bind(callNewPool, m.handleNewPool),
		calls.Bind(callPoolClass, m.handleSetPoolClass),
		calls.BindReport(callPools, m.reportOwnPools),
		calls.BindReport(callSpace, m.ownSpace),
		calls.Bind(callSpaceOf, m.measureOwnReplicas),
		calls.BindWithoutArgs(disks.RPCMethod, func(ctx context.Context) ([]api.NodeDisk, error) {
			return m.disks.Fresh(ctx), nil
		}),
	)
}
