package appliance

import (
	"context"

	"github.com/pmsapp/pmsapp/appliance/base"
	"github.com/pmsapp/pmsapp/appliance/storage/offline/poolmeta"
	"github.com/pmsapp/pmsapp/cluster"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// readIndexMethod is the call by which a node learns how far the catalog is, as with Raft's ReadIndex.
const readIndexMethod cluster.Method[struct{}, uint64] = "read-index"

func (n *node) poolMetadataLoop() base.Loop {
	return poolmeta.Loop(poolmeta.Config{Node: n.cfg.Name, Dirs: n.replicas.MetadataDirs, State: n.cluster.State,
		CatchUp: n.catchUpWithLeader, Stopping: n.shutdown.begun, Flusher: &n.poolCopies, Log: n.log})
}

// FlushPoolCopies implements admin.NodeControl.
func (n *node) FlushPoolCopies(ctx context.Context) { n.poolCopies.Flush(ctx) }

// closeSharesInOrder closes the shares of a leader without a successor, and saves their last trees in its pools. So
// volume force can prove even the files that were being written until now.
func (n *node) closeSharesInOrder() {
	if n.shares.CloseInOrder() {
		n.poolCopies.Flush(context.Background())
	}
}

// catchUpWithLeader waits until this node's catalog has all that the leader had applied before the call.
func (n *node) catchUpWithLeader(ctx context.Context) error {
	if n.cluster.VerifyLeader(ctx) {
		return nil
	}

	index, err := cluster.CallLeader(ctx, n.cluster, readIndexMethod, struct{}{})
	if err != nil {
		return err
	}

	return n.cluster.AwaitObserved(ctx, index)
}

func (n *node) handleReadIndex(ctx context.Context, _ ids.Node, _ struct{}) (uint64, error) {
	if !n.cluster.VerifyLeader(ctx) {
		return 0, cluster.ErrNotLeader
	}

	return n.cluster.State().Index, nil
}
