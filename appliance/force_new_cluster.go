package appliance

import (
	"context"
	"errors"
	"time"

	"github.com/pmsapp/pmsapp/appliance/base"
	"github.com/pmsapp/pmsapp/appliance/nodes/forcequorum"
)

// This file connects package forcequorum with the node, for the case that the last surviving node starts a new cluster.

// errRestart stops a node, and makes Serve start it again in the same process.
var errRestart = errors.New("the node restarts")

// Restart implements admin.NodeControl. After 300 ms it stops the node, which Serve then starts again in the same
// process.
func (n *node) Restart() {
	n.setLeaving()
	time.AfterFunc(300*time.Millisecond, func() { n.fail(errRestart) })
}

// LastLeader implements admin.NodeControl. It returns when this node last had a leader that served volumes, or the zero
// time if it does not know.
func (n *node) LastLeader() time.Time {
	last := n.outages.ReportContact(0) // no leader has this term
	if last.Leader.IsZero() {
		return time.Time{}
	}
	return time.Now().Add(-last.Ago).Truncate(time.Second)
}

// forceNewCluster is the phase of the start that replaces the catalog, if an admin has ordered that.
func (n *node) forceNewCluster(ctx context.Context) error {
	err := forcequorum.ForceNewCluster(ctx, n.cfg.State, n.addrs.Cluster, n.log)
	if ctx.Err() != nil && errors.Is(err, context.Cause(ctx)) {
		return errStopped
	}
	return err
}

func (n *node) adoptionLoops() []base.Loop {
	return forcequorum.Adopter{Dir: n.cfg.State, Cluster: n.cluster, Force: n.recoveryCalls().Force,
		Log: n.log}.Loops()
}
