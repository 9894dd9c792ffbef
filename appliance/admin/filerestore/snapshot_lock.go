package filerestore

import (
	"context"
	"fmt"
	"time"

	"github.com/pmsapp/pmsapp/internal/await"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

// This file keeps a snapshot while its files are restored. Otherwise its schedule, its expiry or a full pool could
// delete it in the middle. The snapshot gets a short lock, which is prolonged until the restore ends. A later leader
// honours the lock, too, so the restore can be repeated there.

const (
	// lockDuration is how long a restore's lock on its snapshot lasts, and lockRenewal is the interval at which the
	// lock is renewed. The snapshot cannot be deleted for up to lockDuration after the restore, because no lock can be
	// shortened.
	lockDuration, lockRenewal = 15 * time.Minute, 5 * time.Minute
	// commitTimeout is how long a restore waits for one change of the catalog.
	commitTimeout = 10 * time.Second
)

// needsLock tells whether a snapshot must be locked now. It need not be if it is never deleted automatically, or is
// already locked for longer.
func needsLock(x catalog.Snapshot, now time.Time) bool {
	goesByItself := x.By == catalog.BySchedule || x.By == catalog.ByItself || x.Until != 0
	return goesByItself && now.Add(lockDuration).After(x.LockEnd())
}

// lockSnapshot protects a snapshot from deletion for lockDuration. It does nothing if the snapshot is never deleted
// automatically, or is already locked for longer.
func (b *Backend) lockSnapshot(ctx context.Context, x catalog.Snapshot) error {
	st := b.Cluster.State()
	x, err := st.SnapshotOf(x.Volume, x.ID.String())
	if err != nil {
		return err
	}
	if !needsLock(x, b.NFS.Now()) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, commitTimeout)
	defer cancel()
	lock := catalog.SetSnapshot{Epoch: st.Epoch, Volume: x.Volume, Snapshot: x.ID,
		LockSeconds: int64(lockDuration / time.Second)}
	if _, err := b.Cluster.Propose(ctx, catalog.Command{Body: lock, Time: b.NFS.Now()}); err != nil {
		return fmt.Errorf("locking snapshot %s while its files are restored: %w", x.Name, err)
	}
	return nil
}

// renewSnapshotLock prolongs the lock of a snapshot until ctx ends.
func (b *Backend) renewSnapshotLock(ctx context.Context, x catalog.Snapshot) {
	for await.Sleep(ctx, lockRenewal) {
		if err := b.lockSnapshot(ctx, x); err != nil && ctx.Err() == nil {
			b.Log.Warn("a snapshot may be deleted while its files are restored", "snapshot", x.Name, "err", err)
		}
	}
}
