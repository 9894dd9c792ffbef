package storage

import (
	"context"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base/task"
	"github.com/pmsapp/pmsapp/appliance/health/capacity"
	"github.com/pmsapp/pmsapp/cluster"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/controller"
)

// replaceAdapter gives package replace access to the nodes and their pools. It implements replace.Node.
type replaceAdapter struct {
	Admin
	m *Manager
}

func (n replaceAdapter) StorageNode(name string) (catalog.Node, error) { return n.m.StorageNode(name) }
func (n replaceAdapter) Space(ctx context.Context) []controller.Space  { return n.m.Space(ctx) }

func (n replaceAdapter) Measure(ctx context.Context, volumes []catalog.Volume) capacity.Used {
	return n.m.Measure(ctx, volumes)
}

func (n replaceAdapter) MakesReplicas() bool {
	return n.m.cfg.Node.Tunables().Timeouts.ReplaceAfter > 0
}

func (n replaceAdapter) PoolsOf(ctx context.Context, id ids.Node) (all []api.Pool, answers bool) {
	all, answers = n.m.PoolsOf(ctx, 2*time.Second)[id]
	return all, answers
}

// closePoolResponse is a node's response to the call close-pool.
type closePoolResponse struct {
	Configured bool `json:"Configured"`
}

func (n replaceAdapter) ClosePool(ctx context.Context, id ids.Node, pool ids.Pool) (configured bool, err error) {
	var did closePoolResponse
	if id == n.m.cfg.Cluster.Self() {
		did, err = n.m.closeOwnPool(ctx, pool)
	} else {
		did, err = cluster.Call(ctx, n.m.cfg.Cluster, id, callClosePool, pool)
	}
	return did.Configured, err
}

func (m *Manager) closeOwnPool(ctx context.Context, pool ids.Pool) (closePoolResponse, error) {
	configured, err := m.cfg.Pools.Remove(ctx, pool)
	return closePoolResponse{configured}, err
}

// DrainTasks returns a task for each drain with replicas left to move, and for each removal or replacement that the
// leader drives by itself.
func (m *Manager) DrainTasks(st *catalog.State) []task.Task { return m.replacer.Tasks(st) }

// HeldUp returns, for each pool or node that is being removed, the obstacles that the latest step has met. The result
// fills health.Facts.RemovalObstacles.
func (m *Manager) HeldUp(st *catalog.State) map[catalog.Place][]string { return m.replacer.HeldUp(st) }

// DrainProgress returns how far each drain and removal is, in percent. The result fills health.Facts.DrainProgress.
func (m *Manager) DrainProgress(st *catalog.State) map[catalog.Place]int {
	return m.replacer.Progress(st)
}
