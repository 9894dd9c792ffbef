package appliance

import (
	"context"
	"time"

	"github.com/pmsapp/pmsapp/appliance/base"
	"github.com/pmsapp/pmsapp/appliance/hosts/serving"
	"github.com/pmsapp/pmsapp/cluster"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// evacuateTimeout is how long a node waits for the leader to take its volumes back.
const evacuateTimeout = 3 * time.Second

// evacuationLoop hands this node's volumes back while it has stepped down, or lags.
func (n *node) evacuationLoop() base.Loop {
	return n.evacuation.Loop(serving.EvacuationConfig{Cluster: n.cluster, StepsDown: n.links.StepsDown,
		Serves: n.servesDelegated, ConfirmCurrent: n.views.ConfirmCurrent, Request: n.requestEvacuation})
}

func (n *node) servesDelegated() bool { return len(n.server.Mirrors()) > 0 }

// evacuateVolumes hands this node's volumes back before it stops. If that fails, or takes too long, it drains the
// mirrors of these volumes instead, which makes all their data durable.
func (n *node) evacuateVolumes(ctx context.Context, cause error) {
	if cause != nil || !n.servesDelegated() || n.isClusterShutdown() {
		return
	}

	n.shutdown.waitingFor("the leader to take back the volumes that this node serves")

	if err := n.requestEvacuation(ctx); err != nil {
		n.log.Info("the leader has not taken back the volumes that this node serves", "err", err)
		serving.Drain(context.Background(), n.log, n.localMirrors())
	}
}

// requestEvacuation makes the leader take back the volumes that it has delegated to this node.
func (n *node) requestEvacuation(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, evacuateTimeout)
	defer cancel()

	_, err := cluster.CallLeader(ctx, n.cluster, leavingMethod, struct{}{})

	return err
}

// handleLeaving takes back all volumes that this leader has delegated to another node.
func (n *node) handleLeaving(ctx context.Context, from ids.Node, _ struct{}) (struct{}, error) {
	return struct{}{}, n.controller.EvacuateServer(ctx, from)
}
