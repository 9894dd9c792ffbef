package appliance

import (
	"context"
	"errors"
	"time"

	"github.com/pmsapp/pmsapp/appliance/monitor/metrics"
	"github.com/pmsapp/pmsapp/appliance/nodes/timeouts"
	"github.com/pmsapp/pmsapp/cluster"
	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/block/blockwriter"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/nfs/share"
	"github.com/pmsapp/pmsapp/replication/controller"
	"github.com/pmsapp/pmsapp/replication/delegation"
	"github.com/pmsapp/pmsapp/replication/mirror"
	"github.com/pmsapp/pmsapp/replication/throttle"
)

// This file has the three ways in which a node opens the mirror of a volume: locally as the leader, locally for a
// volume that the leader has delegated to it, and, as the leader, on another node.

// openAsLeader opens a mirror on this node, which leads.
func (n *node) openAsLeader(ctx context.Context, c mirror.Config) (controller.Mirror, error) {
	id := c.Params.Volume.ID
	n.io.Of(id).Opened()
	if n.lead.wasDelegated(id) {
		go n.broadcastCommit() // ends after broadcastTimeout at the latest
	}
	return n.openMirror(ctx, c)
}

// errNodeStopping is returned to a leader that wants to delegate a volume to a node that is stopping.
var errNodeStopping = errors.New("this node is about to end, so it begins to serve no volume")

// errSteppedDown is returned to a leader that wants to delegate a volume to a node that has stepped down because of a
// network fault.
var errSteppedDown = errors.New("this node's network has a fault, so it begins to serve no volume")

// openAsServer opens the mirror of a volume that the leader delegates to this node. The mirror gets this node's
// timeouts, and not those of the leader.
func (n *node) openAsServer(ctx context.Context, c mirror.Config) (*mirror.Mirror, error) {
	if n.isLeaving() {
		return nil, errNodeStopping
	}
	if n.links.StepsDown() {
		return nil, errSteppedDown
	}
	if err := n.reservations.AwaitService(ctx, c.Params.Volume); err != nil {
		return nil, err
	}
	c.Params.Tunables = timeouts.ForMirror(n.cfg.Timeouts)
	n.io.Of(c.Params.Volume.ID).Closed() // the former server stopped serving it a moment ago
	return n.openMirror(ctx, c)
}

// openMirror opens a mirror on this node, and counts the volume's I/O for metrics.
func (n *node) openMirror(ctx context.Context, c mirror.Config) (*mirror.Mirror, error) {
	id, st := c.Params.Volume.ID, n.cluster.State()
	_, isLUN := st.Exports[id]
	_, isShare := st.Shares[id]
	if !isLUN && !isShare && len(st.Maps[id]) == 0 { // It is new, for example, or comes from the trash.
		n.io.Of(id).ResetPause()
	}

	c.Budget = countingBudget{n.throttle, n.io.Of(id)}
	return mirror.Open(ctx, c)
}

// countingBudget reports the I/O of hosts to the throttle of resyncs and scrubs, and also counts it for metrics.
type countingBudget struct {
	*throttle.Throttle
	volume *metrics.Volume
}

// ObserveGuestIO implements mirror.Budget. It reports a completed request and its latency to the metrics and to the
// throttle, unless the cluster itself issued the request.
func (c countingBudget) ObserveGuestIO(r *block.Request, took time.Duration) {
	if isInternalRequest(r) {
		return
	}
	c.volume.Done(r, took)
	c.Throttle.ObserveGuestIO(r, took)
}

// isInternalRequest tells whether a request comes from the cluster itself, and not from a host.
func isInternalRequest(r *block.Request) bool {
	switch r.Owner.(type) {
	case blockwriter.Filling, share.SnapshotIO:
		return true
	}
	isPutOff := r.Discard.IsDeferrable() && (r.Err != nil || len(r.Extents) > 0) // A share will try it again.
	return isPutOff || delegation.IsProbe(r)
}

// openRemoteMirror opens a mirror on another node, which serves the volume to hosts from then on.
func (n *node) openRemoteMirror(ctx context.Context, c mirror.Config) (controller.Mirror, error) {
	go n.broadcastCommit() // ends after broadcastTimeout at the latest
	m, err := n.opener.Open(ctx, c)
	if err != nil {
		return nil, err
	}
	return &remoteMirror{m, n.cluster.VerifyLeader}, nil
}

// broadcastTimeout is how long broadcastCommit waits.
const broadcastTimeout = time.Second

// broadcastCommit makes the other nodes learn at once what is committed in the catalog. Raft sends followers the commit
// index only with the next log entry, or after 0.1 to 0.2 s. Until then a volume's new serving node would not offer it
// to hosts, and its former serving node would hold their I/O. So the leader proposes a no-op command. If that fails,
// the nodes learn of the commit a moment later.
func (n *node) broadcastCommit() {
	ctx, cancel := context.WithTimeout(context.Background(), broadcastTimeout)
	defer cancel()
	if _, err := n.cluster.Propose(ctx, catalog.Command{Body: catalog.AddEvents{}}); err != nil {
		n.log.Debug("other nodes learn a little later who serves a volume", "err", err)
	}
}

// remoteMirror is the leader's proxy for a mirror that runs on another node. Hosts send the volume's I/O to that node,
// but read the volume's snapshots through the leader.
type remoteMirror struct {
	*delegation.Mirror
	verifyLeader func(context.Context) bool // asks a quorum whether this node still leads
}

// verifyLeaderTimeout is how long a read of a snapshot waits until a quorum has confirmed that this node leads.
const verifyLeaderTimeout = 5 * time.Second

// Submit implements block.Device. It treats a Read of 0 bytes specially: the reader of a snapshot sends such a request
// first, to check that this node may still answer for the volume (invariant 11). This proxy has no sessions with the
// in-sync replicas and cannot ask them, so it asks a Raft quorum instead. If the quorum confirms that this node leads,
// there was no newer leader when the read arrived.
func (m *remoteMirror) Submit(r *block.Request) {
	if r.Op != block.Read || r.Len != 0 {
		m.Mirror.Submit(r)
		return
	}
	go func() { // ends after verifyLeaderTimeout at the latest
		ctx, cancel := context.WithTimeout(context.Background(), verifyLeaderTimeout)
		defer cancel()
		if !m.verifyLeader(ctx) {
			r.Err = block.ErrHeld
		}
		r.Done(r)
	}()
}

// callServer sends a batch of tasks to a node to which this leader has delegated volumes.
func (n *node) callServer(ctx context.Context, to ids.Node, o delegation.TaskBatch, out *delegation.TaskAck) error {
	ack, err := cluster.Call(ctx, n.forwarder, to, serveMethod, o)
	*out = ack

	return err
}

// handleServe receives a batch of the leader's tasks for delegated volumes, and passes it to this node's
// delegation.Server.
func (n *node) handleServe(ctx context.Context, from ids.Node, o delegation.TaskBatch) (delegation.TaskAck, error) {
	return n.server.Handle(ctx, from, o)
}

// callOpener sends reports about delegated volumes to the leader that has delegated them to this node.
func (n *node) callOpener(ctx context.Context, leader ids.Node, x delegation.ReportBatch,
	out *delegation.ReportAck) error {
	ack, err := cluster.Call(ctx, n.forwarder, leader, servedMethod, x)
	*out = ack

	return err
}

// handleServed receives the reports of a node to which this leader has delegated volumes.
func (n *node) handleServed(ctx context.Context, from ids.Node, x delegation.ReportBatch) (delegation.ReportAck,
	error) {
	return n.opener.Handle(ctx, from, x)
}
