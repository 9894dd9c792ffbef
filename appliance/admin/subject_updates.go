package admin

import (
	"context"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base"
	"github.com/pmsapp/pmsapp/appliance/health"
	"github.com/pmsapp/pmsapp/appliance/nodes/maintenance"
	"github.com/pmsapp/pmsapp/appliance/nodes/updates"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// This file gives package updates what it needs of the node.

func newUpdateAgent(b *Backend) *updates.Agent {
	return updates.NewAgent(updates.AgentConfig{Name: b.Name, Now: time.Now, Log: b.Log,
		Machine:       updates.Appliance{Root: "/", State: b.Config.State},
		InMaintenance: func() bool { return b.Cluster.State().InMaintenance(b.Cluster.Self()) }})
}

func newUpdates(b *Backend, s subjects) *updates.Service {
	return updates.New(updates.Config{Leads: base.Leading(b.Cluster), Facts: b.gatherFreshFacts,
		LatestFacts: b.latestFacts, Maintenance: s.maintenance,
		ShowMaintenance: func(f health.Facts) *api.Maintenance { return maintenance.Show(f, b.Cluster.CanSpareVote) },
		Send: func(ctx context.Context, to ids.Node, o updates.Order) error {
			if to != b.Cluster.Self() {
				_, err := updates.OrderMethod.Call(ctx, b.Cluster, to, o)
				return err
			}
			_, err := s.updateAgent.HandleOrder(ctx, o)
			return err
		}})
}
