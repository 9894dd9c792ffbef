package sim

import (
	"bytes"
	"maps"
	"slices"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// This file checks that a snapshot's bytes never change (invariant 23). A member that serves alone after a crash may
// make a snapshot of a suspect block. Until somebody reads that block, a repair may replace it by the other version of
// an unfinished write, but not by one that lacks an acknowledged write.

const (
	statUnreadSuspects = "suspect blocks of snapshots that were left unread"
	statRepairsChecked = "repairs that have left the snapshots as they were"
)

// noteSuspectsOf finds the suspect blocks of a new snapshot. Half of the snapshots are read at once.
func (c *Cluster) noteSuspectsOf(x *catalog.Snapshot, m *snapshotContent) {
	if !c.plan.rot || m.data == nil {
		return
	}

	// The checks of rollbacks, clones and snapshot scrubs need the final bytes.
	isRead := c.snapshots.rand.Chance(0.5) ||
		!c.faultsEnded && (c.plan.rollbacks || c.plan.clones || c.snapshotScrubs.on)

	for _, p := range x.CompleteIn {
		r, point, err := c.snapshotIn(x, p)
		if err != nil {
			continue
		}

		for b := range r.hints.outdated {
			if r.sharesSuspect(point, b) {
				m.unread[b] = true
			}
		}

		if isRead {
			c.noteSnapshotRead(r, point, 0, point.Size)
		}
	}

	c.stats[statUnreadSuspects] += len(m.unread)
}

// sharesSuspect tells whether a snapshot point reads a block from the volume, where it is suspect. The model's
// copy-on-write saves sectors, whereas the product saves the whole block.
func (r *simReplica) sharesSuspect(x *simPoint, b int64) bool {
	for at := b * sumBlock; at < (b+1)*sumBlock; at += blockSize {
		if x.oldBlocks[at/blockSize] != nil {
			return false
		}
	}

	return b*sumBlock < x.Size && r.hasOutdatedSum(b*sumBlock, sumBlock)
}

// noteSnapshotRead is called before somebody gets the bytes of a snapshot point. They are final from then on. Only a
// replica without other members accepts suspect blocks for such a reader, since the mirror's locks do not hold it back.
func (c *Cluster) noteSnapshotRead(r *simReplica, x *simPoint, off, n int64) {
	isAlone := !slices.ContainsFunc(r.outOfSync.Others(), func(e peer.OtherReplica) bool { return !e.Absent })

	for b, end := blocksIn(off, n); b < end && len(r.hints.outdated) > 0; b++ {
		switch {
		case !r.sharesSuspect(x, b):
		case isAlone:
			c.noteRead(r, b*sumBlock, sumBlock)
		case r.hints.areHintsDurable:
			c.fail("invariant 16: a crash on healthy disks has made snapshot point %.4s unreadable at %d", x.ID,
				b*sumBlock)
		}
	}

	m := c.snapshots.made[x.ID]
	if m == nil || len(m.unread) == 0 {
		return
	}

	c.takeUnread(r, x, m)

	first, end := blocksIn(off, n)
	maps.DeleteFunc(m.unread, func(b int64, _ bool) bool { return first <= b && b < end })
}

// takeUnread notes the present bytes of a snapshot's unread blocks. They must still have every acknowledged write.
func (c *Cluster) takeUnread(r *simReplica, x *simPoint, m *snapshotContent) {
	content, hasChanged := r.contentAt(x), false

	for b := range m.unread {
		was := m.data[b*sumBlock : min((b+1)*sumBlock, int64(len(m.data)))]
		hasChanged = hasChanged || !bytes.HasPrefix(content[b*sumBlock:], was)
		copy(was, content[b*sumBlock:])
	}

	if hasChanged {
		c.checkInstant([]catalog.Snapshot{m.record})
	}
}

// checkRepair is called after a write without copy-on-write. The replica's snapshots must still have their bytes there.
func (c *Cluster) checkRepair(p ids.Pool, r *simReplica, cmd *peer.Command) {
	for _, x := range r.points {
		m := c.snapshots.made[x.ID]
		if m == nil || m.data == nil || x.dropped || c.isRevertedMember(p, m.vol) {
			continue
		}

		c.takeUnread(r, x, m)
		content := r.contentAt(x)

		for at := cmd.Off; at < min(cmd.Off+cmd.Len, x.Size, int64(len(m.data))); at += blockSize {
			if x.oldBlocks[at/blockSize] == nil && !c.sameSnapshot(m.data[at:][:blockSize], content[at:][:blockSize]) {
				c.fail("invariant 23: a repair has changed block %d of snapshot %s of volume %d in pool %.4s",
					at/blockSize, m.name, m.vol, p)

				return
			}
		}

		c.stats[statRepairsChecked]++
	}
}
