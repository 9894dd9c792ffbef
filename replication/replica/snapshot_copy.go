package replica

import (
	"fmt"
	"syscall"

	"github.com/pmsapp/pmsapp/internal/poolspace"
	"github.com/pmsapp/pmsapp/replication/peer"
	"github.com/pmsapp/pmsapp/replication/undo"
)

// receiveSnapshotCopy executes the commands with which a replica receives a copy of a snapshot point that it lacks. If
// the pool is almost full, it refuses all of them except EndSnapshotCopy. The caller holds the use lock in shared mode.
func (r *replica) receiveSnapshotCopy(l *undo.Logs, c *peer.Call) error {
	if c.Kind != peer.EndSnapshotCopy && r.almostFull() {
		return fmt.Errorf("a snapshot is brought: the pool's last %d %% are left to hosts: %w",
			poolspace.HostReservePercent,
			syscall.ENOSPC)
	}
	switch c.Kind {
	case peer.BeginSnapshotCopy:
		if c.Off != 0 {
			return undo.ErrRange
		}
		next, err := l.BeginCopy(c.Point.ID, c.BasePoint, c.Len)
		if err == nil && next < c.Len {
			c.Extents = append(c.Extents, peer.Extent{Off: next, Len: c.Len - next})
		}
		return err
	case peer.PoisonSnapshotCopy:
		return l.PoisonCopy(c.Point.ID, c.Off, c.Len)
	case peer.PatchSnapshotCopy, peer.ContinueSnapshotCopy:
		return r.patchSnapshotCopy(l, c)
	case peer.FillSnapshotCopy:
		if int64(len(c.Data)) != c.Len {
			return undo.ErrRange
		}
		return l.FillCopy(c.Point.ID, c.Data, c.Off)
	}
	return l.EndCopy(c.Point.ID)
}
