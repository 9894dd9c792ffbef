package appliance

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/cluster"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/controller"
	"github.com/pmsapp/pmsapp/replication/peer"
	"github.com/pmsapp/pmsapp/replication/remote"
	"github.com/pmsapp/pmsapp/replication/replica"
)

// catalogProposer gives package replication access to the cluster's catalog.
type catalogProposer struct {
	c *cluster.Cluster

	mu          sync.Mutex
	viewedState *catalog.State // the state from which view was made
	view        *catalog.View
}

// View implements catalog.Proposer. It returns a view of the newest catalog state, which it caches until the state
// changes.
func (p *catalogProposer) View() *catalog.View {
	s := p.c.State()
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.viewedState != s {
		p.viewedState, p.view = s, s.View()
	}
	return p.view
}

// Propose implements catalog.Proposer. It commits a catalog command through Raft, and returns the command's result.
func (p *catalogProposer) Propose(ctx context.Context, b catalog.Body) (catalog.Result, error) {
	confirmation, isConfirmation := b.(catalog.ConfirmServers)
	if isConfirmation {
		return p.confirmServers(ctx, confirmation)
	}

	r, err := p.c.Propose(ctx, catalog.Command{Body: b})
	if err = p.classifyError(err, b); err != nil {
		return catalog.Result{}, err
	}
	return r, nil
}

// confirmServers answers a ConfirmServers without a log entry. The path checks of idle hosts would otherwise fill the
// log for as long as a node is down.
func (p *catalogProposer) confirmServers(ctx context.Context, b catalog.ConfirmServers) (catalog.Result, error) {
	if !p.c.ConfirmTerm(ctx) {
		return catalog.Result{}, p.classifyError(cluster.ErrNotLeader, b)
	}

	r, err := p.c.State().ConfirmServers(b)

	return r, p.classifyError(err, b)
}

// classifyError distinguishes commands that the catalog has rejected from those whose outcome is not known. A command
// that Raft refused because this node does not lead is also classed as unknown. The proposer has lost the leadership in
// that case, and will be notified of the loss.
func (p *catalogProposer) classifyError(err error, b catalog.Body) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, cluster.ErrNotLeader), errors.Is(err, cluster.ErrUnknown):
		return fmt.Errorf("%w: %w", catalog.ErrUnknown, err)
	}
	return p.c.State().Rejected(err, b)
}

// controllerCluster adapts the cluster to the interface that package controller needs.
type controllerCluster struct {
	*catalogProposer
	ownReport func() controller.Report
	space     func(ctx context.Context) []controller.Space
}

// TransferLeadership implements controller.Cluster. It transfers the Raft leadership to another node.
func (r controllerCluster) TransferLeadership(ctx context.Context, to ids.Node) error {
	return r.c.Transfer(ctx, to)
}

// Report implements controller.Cluster. It asks node n whether it could lead, and which nodes' replicas it reaches. A
// node whose catalog differs gets no hand-over, whatever it says.
func (r controllerCluster) Report(ctx context.Context, n ids.Node) (controller.Report, error) {
	if n == r.c.Self() {
		return r.ownReport(), nil
	}

	report, err := cluster.Call(ctx, r.c, n, reportMethod, struct{}{})
	report.Electable = report.Electable && !warning.HasOddCatalog(r.c.State(), n)

	return report, err
}

// Space implements controller.Cluster. It returns how much space the pools of the cluster have.
func (r controllerCluster) Space(ctx context.Context) []controller.Space { return r.space(ctx) }

// replicaDialer opens sessions with replicas: with local ones by function calls, and with those of other nodes over
// iSCSI.
type replicaDialer struct {
	self            ids.Node
	local           *replica.Store
	recoveryTimeout func() time.Duration // returns the setting recovery_timeout
	onDiskStall     func()               // called while one of this node's disks does not answer
	remote          *remote.Dialer
}

// Open implements peer.Dialer. It opens a session with the replicas of node n, as the leader of epoch e. A session with
// this node's own replicas gets recoveryTimeout as its timeout.
func (d replicaDialer) Open(ctx context.Context, n ids.Node, e peer.Epoch) (peer.Session, error) {
	if n == d.self {
		s, err := d.local.Open(ctx, e)
		if err != nil {
			return nil, err
		}
		return replica.WithDynamicTimeout(s, d.recoveryTimeout, d.onDiskStall), nil
	}
	return d.remote.Open(ctx, n, e)
}

// openOwnAsServer opens a session with this node's own replicas, for volumes that this node serves in the place of the
// leader of epoch e.
func (d replicaDialer) openOwnAsServer(ctx context.Context, e peer.Epoch) (peer.Session, error) {
	s, err := d.local.OpenServer(ctx, d.self, e)
	if err != nil {
		return nil, err
	}
	return replica.WithDynamicTimeout(s, d.recoveryTimeout, d.onDiskStall), nil
}
