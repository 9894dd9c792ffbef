package admin

import (
	"slices"

	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

// FloorWait says for whom the raise of the catalog to catalog.Floor waits. It returns nil if the catalog is at the
// floor, or if this node has none yet.
func (b *Backend) FloorWait() *warning.FloorWait {
	st := b.Cluster.State()
	if st.IsAtFloor() || st.Cluster.IsZero() {
		return nil
	}

	// The record of this node is outdated until it has registered with a leader.
	return &warning.FloorWait{Nodes: slices.DeleteFunc(st.NodesOlderThan(catalog.Floor), b.IsSelf)}
}
