package replace

import (
	"context"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

// acceptsFewerCopies tells whether the caller of ctx lets replicas go for which no other node has space. What the
// cluster does by itself accepts all harms, but never that.
func acceptsFewerCopies(ctx context.Context) bool {
	return api.Who(ctx) != "" && api.Accepts(ctx, api.ReducesProtection)
}

// takeOver gives a successor what is bound to the node that it replaces. It may be repeated.
func (m *Manager) takeOver(ctx context.Context, old, successor catalog.Node) error {
	commands := m.c.Requests.Protection(ctx, m.c.Cluster.State()).TakeOver(old, successor)
	_, err := m.commit(ctx, "", commands)

	return err
}

// passHome gives the home address of a node that was just removed to its successor. If that has one already, or if the
// leader dies at this moment, the address stays with the leader, as after any removal.
func (m *Manager) passHome(ctx context.Context, home catalog.HomeAddress, successor catalog.Node) {
	if !home.Address.IsValid() {
		return
	}

	// The call may have come through the removed node.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), recordTimeout)
	defer cancel()

	home.Node = successor.ID
	if err := m.c.Requests.Commit(ctx, "", catalog.AddHomes{Homes: []catalog.HomeAddress{home}}); err != nil {
		m.c.Log.Info("the home address of a replaced node stays with the leader", "address", home.Address, "err", err)
	}
}
