package share

import (
	"time"

	"github.com/pmsapp/pmsapp/internal/filetree"
)

// This file decides which freed space may stay as it is, so that an absent replica remains eligible (DESIGN.md, "While
// a replica is eligible").

// snapshotReleaseTime is how long the replicas get to release what a deleted snapshot has held.
const snapshotReleaseTime = 2 * reviewEvery

// inheritedSpace is the freed space that a share has when it opens, in bytes.
type inheritedSpace struct {
	reserved   int64 // what the former leader had reserved; it takes next to nothing in the pools
	deferrable int64 // all of it, or 0 if it is so much that a deletion may have been interrupted
}

// inheritedFrom takes the tree as the former leader has left it.
func (s *Share) inheritedFrom(t *filetree.Tree) inheritedSpace {
	_, reserved, freed := t.Space()

	// The tree does not say why space was freed. A small amount may be the reservations of still earlier leaders.
	if freed > 2*s.zeroed.target {
		return inheritedSpace{reserved: reserved}
	}

	return inheritedSpace{reserved: reserved, deferrable: reserved + freed}
}

// watchSnapshots notices that a snapshot was deleted.
func (z *zeroer) watchSnapshots() {
	if z.s.cfg.SnapshotCount == nil {
		return
	}

	count := z.s.cfg.SnapshotCount()
	if count < z.snapshots {
		z.releasedAt = time.Now().Add(snapshotReleaseTime)
	}

	z.snapshots = count
}

// isDeferred tells whether the zeroer has to leave the volume alone.
func (z *zeroer) isDeferred(t *filetree.Tree) bool {
	return z.s.cfg.DefersZeroing != nil && z.s.cfg.DefersZeroing() && !z.isSweepAwaited(t)
}

// isSweepAwaited tells whether somebody may be waiting for the space that a sweep would return to the pools.
func (z *zeroer) isSweepAwaited(t *filetree.Tree) bool {
	_, _, freed := t.Space()
	if z.sweep.isActive || len(t.Orphans(1)) > 0 || freed > max(z.examined, z.inherited.deferrable) {
		return true
	}

	stored := freed - z.inherited.reserved
	isReleased := z.sweep.ended.Before(z.releasedAt)

	return stored > 0 && (isReleased || z.s.poolsTakeLessThan(stored))
}
