package admin

import (
	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/doubt"
)

// Doubts implements api.Backend.
func (b *Backend) Doubts() []api.Doubt { return doubt.All(b.Cluster.State()) }
