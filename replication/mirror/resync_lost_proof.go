package mirror

import (
	"slices"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// This file decides whether the joiner has the current version of a block that no member can read. That takes two
// independent facts: the bytes have a member's stored hash, and a member has not written the block since the joiner had
// it (DESIGN.md, "Lost blocks").

// note takes an answer without an error.
func (b *lostBlock) note(pc *call) {
	k := pc.copy

	switch pc.Kind {
	case peer.CheckBlocks:
		if pc.Repair {
			b.answers[pc.slot] = pc.Checks
		} else {
			b.isMismatch = !isIntact(pc.Checks)
		}
	case peer.ReadMissedBlocks:
		b.isUnwritten = b.isUnwritten || !block.Overlaps(pc.Extents, block.Extent{Off: k.off, Len: k.len})
	case peer.Read:
		b.joiners = pc.Data
	case peer.ListSnapshots:
		b.points[pc.slot] = pc.Points
	case peer.SnapshotDiff:
		b.isUnchanged = b.isUnchanged || len(pc.Extents) == 0
	case peer.ReadSnapshot:
		b.snapshot = pc.Data
	}
}

// continueProof is called when the replicas have answered a step of the proof.
func (c *Core) continueProof(k *chunkCopy) {
	b := k.lostBlock

	switch {
	case b.isUnwritten && c.hasHashOfMember(k, b.joiners), c.isSameInSource(k):
		c.repairFromJoiner(k, b.joiners)
	case b.isUnchanged && c.hasHashOfMember(k, b.snapshot):
		c.repairFromJoiner(k, b.snapshot)
	case b.step == askingRecords && !k.rs.empty:
		c.askPoints(k)
	case b.step == askingPoints:
		c.askUndoLogs(k)
	default:
		c.giveUpProof(k)
	}
}

// hasHashOfMember tells whether some member has stored the hashes of these bytes for the block. A CRC is not compared,
// because many versions of a block may have the same.
func (c *Core) hasHashOfMember(k *chunkCopy, data []byte) bool {
	var hashes []uint32
	for part := range slices.Chunk(data, peer.CheckedBlock) {
		hashes = append(hashes, peer.BlockHash(part))
	}

	isStored := func(x peer.BlockCheck, hash uint32) bool { return x.Stored == hash && !x.IsInSource }

	return data != nil && c.hasMemberWith(k, func(checks *peer.BlockChecks) bool {
		return slices.EqualFunc(checks.Blocks, hashes, isStored)
	})
}

// isSameInSource tells whether the joiner and a member of a clone have never written the block, and the joiner can read
// it from their source.
func (c *Core) isSameInSource(k *chunkCopy) bool {
	own := k.lostBlock.answers[k.rs.slot]

	return k.lostBlock.joiners != nil && own != nil && isInSource(own) && c.hasMemberWith(k, isInSource)
}

func (c *Core) hasMemberWith(k *chunkCopy, has func(*peer.BlockChecks) bool) bool {
	for i, checks := range k.lostBlock.answers {
		if c.members.has(i) && checks != nil && has(checks) {
			return true
		}
	}

	return false
}

// askPoints asks all replicas of a copy for their snapshot points.
func (c *Core) askPoints(k *chunkCopy) {
	k.lostBlock.step = askingPoints

	for i := range c.slots {
		if k.targets.has(i) {
			c.sendForLostBlock(k, i, peer.ListSnapshots).Len = 0
		}
	}
}

// askUndoLogs asks the members whether they have written the block since the newest snapshot that the joiner shares
// with one of them, and the joiner for the block in that snapshot.
func (c *Core) askUndoLogs(k *chunkCopy) {
	b := k.lostBlock
	b.step = askingUndoLogs

	var ofMembers []peer.SnapshotPoint
	for i, points := range b.points {
		if c.members.has(i) {
			ofMembers = append(ofMembers, points...)
		}
	}

	newest := newestSharedSnapshot(b.points[k.rs.slot], ofMembers)
	if newest.Index == 0 {
		c.giveUpProof(k)
		return
	}

	for i := range c.slots {
		if c.members.has(i) && hasCompletePoint(b.points[i], newest) {
			c.sendForLostBlock(k, i, peer.SnapshotDiff).Point.ID = newest.ID
		}
	}

	c.readJoinersSnapshot(k, newest.ID)
}
