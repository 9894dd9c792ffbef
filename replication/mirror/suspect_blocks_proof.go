package mirror

import (
	"slices"

	"github.com/pmsapp/pmsapp/replication/peer"
)

// Without a durable checksum, a suspect block may be an acknowledged write that a snapshot holds. This file looks for
// the proof that it is corrupt instead: a snapshot that reads this block on its replica, and has the better version on
// another one (DESIGN.md, "Suspect blocks").

// corruptionProof has the answers so far for an unproved correction.
type corruptionProof struct {
	points      [maxSlots][]peer.SnapshotPoint
	isUnchanged bool // the snapshot reads the suspect bytes
	isRead      bool // the buffer of the source has the source's bytes of that snapshot
}

// note takes an answer without an error.
func (p *corruptionProof) note(pc *call) {
	switch pc.Kind {
	case peer.ListSnapshots:
		p.points[pc.slot] = pc.Points
	case peer.SnapshotDiff:
		p.isUnchanged = len(pc.Extents) == 0
	case peer.ReadSnapshot:
		p.isRead = true
	}
}

// beginProof asks both replicas of the next correction for their snapshot points.
func (c *Core) beginProof(k *chunkCopy) {
	x := k.corrections[0]
	k.proof = corruptionProof{}

	c.sendForCorrection(k, x.to, peer.ListSnapshots, x.at, 0)
	c.sendForCorrection(k, x.from, peer.ListSnapshots, x.at, 0)
}

// compareInSnapshot asks both replicas about the newest snapshot that they share.
func (c *Core) compareInSnapshot(k *chunkCopy) {
	x := k.corrections[0]

	newest := newestSharedSnapshot(k.proof.points[x.to], k.proof.points[x.from])
	if newest.Index == 0 {
		c.concludeProof(k)
		return
	}

	c.sendForCorrection(k, x.to, peer.SnapshotDiff, x.at, x.len).Point.ID = newest.ID

	read := c.sendForCorrection(k, x.from, peer.ReadSnapshot, x.at, x.len)
	read.Point.ID, read.Data = newest.ID, k.bufferOf(x.from)[x.at:][:x.len]
}

// newestSharedSnapshot returns the newest of the points that is complete in both lists. Its Index is 0 if there is
// none. Only a point with a commit record counts, because only that is known to have the same content on all replicas.
func newestSharedSnapshot(points, others []peer.SnapshotPoint) (newest peer.SnapshotPoint) {
	for _, p := range points {
		if p.Complete && p.Index > newest.Index && hasCompletePoint(others, p) {
			newest = p
		}
	}

	return newest
}

func hasCompletePoint(points []peer.SnapshotPoint, p peer.SnapshotPoint) bool {
	return slices.ContainsFunc(points, func(q peer.SnapshotPoint) bool { return q.ID == p.ID && q.Complete })
}

// concludeProof makes the next correction a repair or an ordinary write, and begins it.
func (c *Core) concludeProof(k *chunkCopy) {
	x := &k.corrections[0]

	x.kind = overwrite
	if k.proof.isUnchanged && k.proof.isRead && k.isAsChecked(*x, k.bufs[x.from][x.at:][:x.len]) {
		x.kind = repair
	}

	c.nextCorrection(k)
}
