package filerestore

import (
	"context"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/nfs/restore"
	"github.com/pmsapp/pmsapp/replication/controller"
)

// hasReplaced tells whether a restore of files may have changed anything that was in the share.
func hasReplaced(report restore.Report) bool {
	return report.Files-report.Added+report.Set+report.Deleted > 0
}

// dropSafetySnapshot deletes the snapshot that was made before a restore, because the restore has replaced nothing. It
// returns whether the snapshot is gone. If the deletion fails, the snapshot stays until somebody deletes it, or a full
// pool needs its space.
func (b *Backend) dropSafetySnapshot(ctx context.Context, v catalog.Volume, name string) bool {
	x, err := b.Cluster.State().SnapshotOf(v.ID, name)
	if err != nil {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, commitTimeout)
	defer cancel()
	if err = b.Controller.DropSnapshot(ctx, controller.DropSnapshot{Volume: v.ID, Snapshot: x.ID}); err != nil {
		b.Log.Debug("a snapshot that was made before a restore stays", "share", v.Name, "err", err)
	}
	return err == nil
}
