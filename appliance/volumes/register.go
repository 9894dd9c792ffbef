package volumes

import (
	"context"

	"github.com/pmsapp/pmsapp/appliance/base/calls"
	"github.com/pmsapp/pmsapp/appliance/base/subject"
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
	b.registerVolumeList(r)
	b.registerVolumeRename(r)
	b.registerVolumeReplicas(r)
	b.registerVolumeResync(r)
	b.registerVolumeScratch(r)
	b.registerRPC(r)
}

func (b *Backend) registerRPC(r *subject.Registry) {
	r.AddRPC(
		calls.Bind(extentsMethod, b.handleExtents),
		calls.Bind(snapshotSpaceMethod, func(_ context.Context, of snapshotSpaceRequest) (int64, error) {
			return b.Replicas.FreedBy(of.Volume, of.Snapshot)
		}),
	)
}
