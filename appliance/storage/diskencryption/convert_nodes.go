package diskencryption

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base/calls"
	"github.com/pmsapp/pmsapp/appliance/health"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// This file converts nodes, which means that it encrypts their state directories. A node needs that if its directory is
// unencrypted, or encrypted under a former recovery key. The leader restarts such nodes one at a time, and each
// encrypts its directory during the restart. The restart happens in maintenance mode; if that mode is refused, the
// admin can accept an I/O pause instead (--interrupt). After a new recovery sheet, the leader then changes the keys of
// the cluster.

// conversionStep is the next step of the conversion. At most one of these fields is set: turn (begin or end a node's
// maintenance mode), restart (restart that node), rekey (change the cluster's keys), and heldUp (why the conversion
// waits).
type conversionStep struct {
	turn    *catalog.SetConversion
	restart ids.Node
	rekey   bool
	heldUp  string
	// needsAdmin means that the obstacle in heldUp will not clear by itself.
	needsAdmin bool
}

func (m *Manager) convert(ctx context.Context) (err error) {
	c := m.cfg.Cluster
	next := m.findNextStep(ctx)
	if next.turn != nil && len(c.State().Homes) > 0 { // maintenance mode moves hosts, so let an earlier move settle
		m.cfg.Homes.AwaitSettled(ctx)
		next = m.findNextStep(ctx)
	}
	switch m.latestStep.Store(&next); {
	case next.rekey:
		_, err = c.Propose(ctx, catalog.Command{Body: catalog.ChangeKeys{}})
	case next.turn != nil:
		_, err = c.Propose(ctx, catalog.Command{Body: *next.turn})
	case next.restart == c.Self():
		_, err = m.handleConvert(ctx, nothing{})
	case !next.restart.IsZero():
		_, failed := calls.CallAll(ctx, c, time.Minute, []ids.Node{next.restart}, callConvert, nothing{})
		err = failed[next.restart]
	}
	return err
}

func (m *Manager) findNextStep(ctx context.Context) conversionStep {
	if st := m.cfg.Cluster.State(); len(st.NodesToConvert()) == 0 && st.DiskEncryption.ConvertingNode.IsZero() {
		return conversionStep{rekey: st.ExposedSecrets().ClusterKeys && st.Keys.Change == nil &&
			len(st.NodesWithFormerKeys()) == 0}
	}
	f := m.cfg.Status.FreshFacts(ctx)
	return nextStep(f, m.cfg.Status.ShowMaintenance(f))
}

// nextStep chooses the next step of the conversion. The parameter present is the progress of the node that is in
// maintenance mode, if there is one.
func nextStep(f health.Facts, present *api.Maintenance) conversionStep {
	st := f.State
	n, hasTurn := f.Node(st.DiskEncryption.ConvertingNode)
	if !hasTurn {
		return nextNodeToConvert(f)
	}
	switch isDone := !st.DiskEncryption.NodeStatus[n.ID].NeedsConversion(); {
	case !st.InMaintenance(n.ID), isDone && present.Whole, !isDone && faultOf(n) != "":
		return conversionStep{turn: &catalog.SetConversion{Node: n.ID}}
	case isDone:
		return conversionStep{heldUp: n.Name + " has encrypted its state, but " + present.WholeWaits}
	case !n.Answers():
		return conversionStep{heldUp: n.Name + " is restarting"}
	case !present.MayStop:
		return conversionStep{heldUp: present.StopWaits}
	}
	return conversionStep{restart: n.ID}
}

// nextNodeToConvert chooses the next node to restart. The leader comes last, so that the leadership is handed over only
// once.
func nextNodeToConvert(f health.Facts) conversionStep {
	st := f.State
	var next health.Node
	for _, n := range f.Nodes {
		if st.IsFormer(n.ID) || !st.DiskEncryption.NodeStatus[n.ID].NeedsConversion() {
			continue
		}
		if why := faultOf(n); why != "" {
			return conversionStep{heldUp: why, needsAdmin: true}
		}
		if next.ID.IsZero() || next.ID == f.Leader {
			next = n
		}
	}
	if why := health.Readiness(f, ids.Node{}, health.Restart).Refusals; len(why) > 0 {
		return conversionStep{heldUp: why[0].Text, needsAdmin: slices.ContainsFunc(f.Nodes, needsRepair)}
	}
	if next.Machine == nil || len(st.UnboundNodes()) > 0 {
		return conversionStep{}
	}
	if why := f.MissingKeys(next); len(why) > 0 {
		return conversionStep{heldUp: why[0].Text + ". " + strings.TrimSuffix(why[0].Todo, "."), needsAdmin: true}
	}
	why := health.Readiness(f, next.ID, health.Maintain).Refusals
	lost := slices.IndexFunc(why, func(o health.Obstacle) bool { return o.Kind == health.AddressLost })
	switch {
	case !st.Maintenance.IsZero():
		return conversionStep{heldUp: f.NodeName(st.Maintenance) + " is in maintenance", needsAdmin: true}
	case len(why) == 0:
		return conversionStep{turn: &catalog.SetConversion{Node: next.ID, On: true, Started: next.Machine.Started}}
	case why[0].Kind == health.Restarting:
		return conversionStep{heldUp: why[0].Text}
	case lost >= 0: // Interrupt allows an I/O pause, and nothing worse
		return conversionStep{heldUp: why[lost].Text, needsAdmin: true}
	case !st.DiskEncryption.Interrupt:
		return conversionStep{heldUp: why[0].Text +
			"; pmsapp encryption on --interrupt accepts that hosts wait meanwhile",
			needsAdmin: true}
	}
	return conversionStep{restart: next.ID}
}

// needsRepair reports whether a node has a fault that an admin must fix. It is false for a node that does not respond,
// because it may be restarting for its conversion.
func needsRepair(n health.Node) bool {
	isBroken := func(p health.Pool) bool { return p.IsFailing() || !p.Works() }
	return n.Answers() && (n.Faulty() || slices.ContainsFunc(n.Pools, isBroken))
}

func faultOf(n health.Node) string {
	if n.Machine == nil || len(n.Machine.Locks) == 0 {
		return ""
	}
	return n.Machine.Locks[0].Text(n.Name)
}

// handleConvert restarts the node to encrypt or re-encrypt its state directory, but only after a full key sync in which
// all its key servers have answered. The node changes no keys between that key sync and the restart, so the directory
// is encrypted with the recovery key that the node's clevis binding holds.
func (m *Manager) handleConvert(ctx context.Context, _ nothing) (nothing, error) {
	local := m.cfg.Local
	isDone := func() bool { // The leader repeats this RPC until the node has reported that it is converted.
		key, err := local.Key(m.cfg.Cluster.State())
		return local.Encrypted && (err != nil || !local.isStale(key))
	}
	if isDone() || local.failure.Load() != nil {
		return nothing{}, nil
	}
	return nothing{}, m.withSyncLock(ctx, func() error {
		isComplete, err := m.syncKeys(ctx, true)
		a := m.cfg.Cluster.State()
		if isComplete && !isDone() && (a.InMaintenance(m.cfg.Cluster.Self()) || a.DiskEncryption.Interrupt) {
			local.ordered.Store(true)
			m.cfg.Restart()
		}
		return err
	})
}
