package admin

import (
	"github.com/pmsapp/pmsapp/appliance/admin/doubt"
	"github.com/pmsapp/pmsapp/appliance/api"
)

// Doubts implements api.Backend.
func (b *Backend) Doubts() []api.Doubt { return doubt.All(b.Cluster.State()) }
