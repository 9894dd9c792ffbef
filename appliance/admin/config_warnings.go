package admin

import (
	"github.com/pmsapp/pmsapp/appliance/admin/configwarning"
	"github.com/pmsapp/pmsapp/appliance/api"
)

// Doubts returns the configuration warnings.
func (b *Backend) Doubts() []api.ConfigWarning { return configwarning.All(b.Cluster.State()) }
