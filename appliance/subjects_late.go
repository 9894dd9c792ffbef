package appliance

import (
	"context"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/hosts/singlepath"
	"github.com/pmsapp/pmsapp/appliance/hosts/targets"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/controller"
)

// Some parts are made before a subject that they need, above all those that serve hosts. So they are given these
// methods, which look for the subject at each call. None is called before the node has started.

func (n *node) reclaimTrash(ctx context.Context, p catalog.Place) bool {
	return n.storage.ReclaimTrash(ctx, p)
}

// measureSnapshots precedes each deletion of a snapshot for space. It holds the snapshots that the watch for unusual
// rewrites would hold, because an attack may fill a pool faster than the watch sees it.
func (n *node) measureSnapshots(ctx context.Context, p catalog.Place, volumes []ids.Volume) controller.SnapshotUsage {
	usage, space := n.storage.MeasureSnapshots(ctx, p, volumes)
	if err := n.schedules.HoldBeforeRewrites(ctx, space); err != nil {
		n.log.Warn("the snapshots from before an unusual rewrite could not be held", "err", err)
	}

	return usage
}

func (n *node) copySizes(ctx context.Context, volumes []ids.Volume) controller.CopySizes {
	return n.storage.CopySizes(ctx, volumes)
}

func (n *node) writableBytes(v ids.Volume) int64 { return n.storage.WritableBytes(v) }

// spaceForResyncs returns the free space in which the controller may place replicas.
func (n *node) spaceForResyncs(ctx context.Context) []controller.Space {
	pools := n.storage.Space(ctx)
	claims := n.ledger.RollbackClaims(ctx)

	for i, p := range pools {
		if p.Free > 0 {
			pools[i].Free = max(claims.Unclaimed(p.Pool, p.Free), 0)
		}
	}

	return pools
}

func (n *node) hostsWithoutSession(ctx context.Context, v ids.Volume, to ids.Node) []string {
	return n.volumes.HostsWithoutSession(ctx, v, to)
}

func (n *node) surveyPaths(ctx context.Context) singlepath.Paths { return n.luns.Survey(ctx) }

func (n *node) recordOpener(v ids.Volume, fence uint64, o targets.Opener, done func(error)) {
	n.luns.RecordOpener(v, fence, o, done)
}

// removeNode is the last step of a replacement, which was judged as a whole.
func (n *node) removeNode(ctx context.Context, request, name string) error {
	return n.nodes.RemoveNode(api.AcceptingHarms(ctx), request, name, api.RemoveNodeQuery{KeepAdminToken: true})
}
