package appliance

import (
	"context"
	"errors"
	"time"

	"github.com/pmsapp/pmsapp/appliance/hosts/serving"
	"github.com/pmsapp/pmsapp/cluster"
	"github.com/pmsapp/pmsapp/internal/await"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/controller"
)

// A leader that stops waits this long for the catalog to record the progress marks, before and after the drain. The
// first wait is short, because it delays the drain if there is no quorum.
const (
	firstMarksWait = 500 * time.Millisecond
	lastMarksWait  = 2 * time.Second
)

// handOver makes another node the leader, if this node leads and has not failed. If no other node can lead, it drains
// the local mirrors instead, which makes all their data durable.
func (n *node) handOver(ctx context.Context, cause error) {
	n.shutdown.waitingFor("another node to take over, or the volumes' I/O to end")
	if cause != nil || !n.cluster.IsLeader() {
		return
	}

	// If the other nodes stop, too, there may be no quorum after the drain, or no next leader that serves the volumes.
	n.controller.SaveProgress(firstMarksWait)

	err := retryHandOver(ctx, n.hasSuccessor, func() error { return n.controller.HandOver(ctx, ids.Node{}) })
	if err != nil {
		n.log.Info("no other node can take over the leadership", "err", err)
		n.controller.SaveCursors()
		n.closeSharesInOrder()
		// Drain has its own timeout, since the failed hand-over may have used up the deadline of ctx.
		serving.Drain(context.Background(), n.log, n.localMirrors())
		n.controller.SaveProgress(lastMarksWait)
	}
}

// isClusterShutdown reports whether the node stops because the whole cluster is shut down. Then the leader has closed
// all volumes.
func (n *node) isClusterShutdown() bool {
	select {
	case <-n.stop:
		return true
	default:
		return false
	}
}

// hasSuccessor reports whether another storage node runs and votes. Such a node can probably lead soon, even if it
// has just answered that it cannot, or has not answered in time.
func (n *node) hasSuccessor() bool {
	alive, votes := n.cluster.Liveness(), n.cluster.Voters()
	for id, o := range n.cluster.State().Nodes {
		if id != n.cluster.Self() && !o.Witness && votes[id] && alive[id] == cluster.Alive {
			return true
		}
	}
	return false
}

const (
	// handOverWindow is how long a stopping node starts new attempts to hand over. One attempt looks for a successor
	// for up to 3 s. Hosts are served meanwhile, but the whole shutdown has a deadline of 10 s, and its remaining steps
	// need time too.
	handOverWindow = time.Second
	// The backoff between two attempts grows from handOverBackoff to maxHandOverBackoff. A node's answer that arrives
	// during the backoff is lost. With a constant backoff, a node with a constant response time could lose every answer
	// that way.
	handOverBackoff    = 20 * time.Millisecond
	maxHandOverBackoff = 320 * time.Millisecond
)

// retryHandOver retries the function handOver with backoff, as long as it fails because no node is ready to lead or
// because the controller is busy. It begins no attempt after handOverWindow, or when hasSuccessor returns false.
// Without a hand-over, hosts would wait for an election.
func retryHandOver(ctx context.Context, hasSuccessor func() bool, handOver func() error) error {
	ctx, cancel := context.WithTimeout(ctx, handOverWindow)
	defer cancel()
	for pause := handOverBackoff; ; pause = min(2*pause, maxHandOverBackoff) {
		err := handOver()
		isEarly := errors.Is(err, controller.ErrNoTarget) || errors.Is(err, controller.ErrBusy)
		if !isEarly || !hasSuccessor() {
			return err
		}
		if !await.Sleep(ctx, pause) {
			return err
		}
	}
}
