package nodes

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/health"
	"github.com/pmsapp/pmsapp/cluster"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/controller"
)

// Transfer implements api.Backend.
func (m *Manager) Transfer(ctx context.Context, _ string, t api.Transfer) error {
	var to ids.Node
	if t.To != "" {
		n, err := m.cfg.Named(t.To)
		if err != nil {
			return err
		}
		switch {
		case n.ID == m.cfg.Cluster.Self():
			m.cfg.KeepChosen(ctx)
			return nil
		case n.Witness:
			return api.Errorf(api.ErrConflict, "name a storage node: pmsapp node list shows them",
				"%s is a witness: it never serves", n.Name)
		}
		if err := staysLeader(m.cfg.Cluster.State(), n, m.cfg.Cluster.Self(), m.cfg.Cluster.Opinions()); err != nil {
			return err
		}
		if err := m.MayLead(ctx, n); err != nil {
			return err
		}
		to = n.ID
		m.cfg.KeepChosen(ctx)
	}
	err := m.cfg.Controller.HandOver(ctx, to)
	if !errors.Is(err, controller.ErrNoTarget) {
		return err
	}
	if t.To != "" {
		return api.Errorf(api.ErrConflict, "pmsapp status tells how it is; without a name the leadership goes to the "+
			"node that serves most", "%s cannot lead now, so %s goes on: it does not answer, or has just started",
			t.To, m.cfg.Name)
	}
	return api.Errorf(api.ErrConflict, "start another storage node; pmsapp status shows them",
		"no other storage node could lead now, so %s goes on", m.cfg.Name)
}

// staysLeader refuses to hand the leadership to a node that is being drained. It would hand the leadership on at once,
// and hosts would wait twice. It keeps the leadership only if every other storage node that runs is being drained, too.
func staysLeader(st *catalog.State, next catalog.Node, self ids.Node, opinions map[ids.Node]cluster.Liveness) error {
	takes := func(n catalog.Node) bool {
		return n.ID != next.ID && !n.Witness && !n.Draining && (n.ID == self || opinions[n.ID] == cluster.Alive)
	}
	if !next.Draining || !slices.ContainsFunc(st.NodesByName(), takes) {
		return nil
	}
	return api.Errorf(api.ErrConflict, fmt.Sprintf("pmsapp node drain %s --cancel ends that", next.Name),
		"%s is being drained, so it would hand the leadership on at once, and hosts would wait twice", next.Name)
}

// MayLead refuses to hand the leadership to a node if it is in maintenance, or hosts would lose their storage.
func (m *Manager) MayLead(ctx context.Context, next catalog.Node) error {
	st := m.cfg.Cluster.State()
	if st.InMaintenance(next.ID) {
		return api.Errorf(api.ErrConflict, fmt.Sprintf("pmsapp node maintenance %s --end ends that", next.Name),
			"%s is in maintenance, so it would hand the leadership on at once", next.Name)
	}
	f := m.cfg.FreshFacts(ctx)
	from, _ := f.Node(f.Self)
	to, _ := f.Node(next.ID)
	why := health.Misfit(from, to, len(st.Shares) > 0)
	if why == "" {
		return nil
	}
	return api.Errorf(api.ErrConflict, "mend that in pmsapp.toml and restart the node that was changed; pmsapp leader "+
		"transfer --yes, without a name, hands over all the same",
		"hosts would lose their storage if %s led: %s", next.Name, why)
}
