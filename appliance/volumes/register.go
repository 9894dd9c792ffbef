package volumes

import (
	"context"

	"github.com/pmsapp/pmsapp/appliance/base/calls"
	"github.com/pmsapp/pmsapp/appliance/base/subject"
	"github.com/pmsapp/pmsapp/cluster"
)

// Register implements subject.Subject.
func (b *Backend) Register(r *subject.Registry) {
	b.registerClone(r)
	b.registerCloneFlatten(r)
	b.registerSnapshot(r)
	b.registerSnapshotRead(r)
	b.registerSnapshotRollback(r)
	b.registerTrash(r)
	b.registerTrashChecks(r)
	b.registerVolumeCreate(r)
	b.registerVolumeImport(r)
	b.registerVolumeList(r)
	b.registerVolumeRename(r)
	b.registerVolumeReplicas(r)
	b.registerVolumeResync(r)
	b.registerVolumeScratch(r)
}

// RPCHandlers returns the handlers for the calls of other nodes. The function ready waits until the node has started.
func RPCHandlers(ready func(context.Context) (*Backend, error)) map[string]cluster.Handler {
	return cluster.HandlersOf(
		calls.Bind(extentsMethod, ready, (*Backend).handleExtents),
		calls.Bind(snapshotSpaceMethod, ready,
			func(b *Backend, _ context.Context, of snapshotSpaceRequest) (int64, error) {
				return b.Replicas.FreedBy(of.Volume, of.Snapshot)
			}),
	)
}
