package mirror

import "github.com/pmsapp/pmsapp/replication/peer"

// This file decides which suspect blocks are replaced, and from where (DESIGN.md, "Suspect blocks").

// hasSuspects tells whether some replica has named a suspect block.
func (k *chunkCopy) hasSuspects() bool {
	for _, checks := range k.checks {
		if checks != nil && hasSuspect(checks) {
			return true
		}
	}

	return false
}

// planCorrections returns the corrections of a chunk. Those of the members come first, because they may need the
// joiner's bytes.
func (c *Core) planCorrections(k *chunkCopy) (list []correction) {
	for _, replicas := range []slotMask{c.members, ^c.members} {
		for to, checks := range k.checks {
			if checks != nil && replicas.has(to) {
				list = c.appendCorrections(list, k, to)
			}
		}
	}

	return list
}

// appendCorrections plans the corrections of the replica in slot to, and changes its checks to what they will be
// afterwards. Consecutive blocks that are treated alike share a correction.
func (c *Core) appendCorrections(list []correction, k *chunkCopy, to int) []correction {
	for b, suspect := range k.checks[to].Blocks {
		if !suspect.IsSuspect() {
			continue
		}

		from, kind := c.betterVersion(k, to, b)
		if from < 0 {
			continue
		}

		better := k.checks[from].Blocks[b]
		k.checks[to].Blocks[b] = peer.BlockCheck{CRC: better.CRC, Hash: better.Hash, Stored: better.Hash}

		at := int64(b) * peer.CheckedBlock
		x := correction{from: from, to: to, at: at, len: min(peer.CheckedBlock, k.len-at), kind: kind}

		// A proof holds for one chunk of an undo log.
		needsOwnProof := kind == unproved && (k.off+at)%undoChunkSize == 0
		if last := len(list) - 1; last >= 0 && list[last].isContinuedBy(x) && !needsOwnProof {
			list[last].len += x.len
		} else {
			list = append(list, x)
		}
	}

	return list
}

func (x correction) isContinuedBy(next correction) bool {
	return x.from == next.from && x.to == next.to && x.kind == next.kind && x.at+x.len == next.at
}

// betterVersion returns the slot of the replica that corrects the suspect block b of the replica in slot i, or -1.
func (c *Core) betterVersion(k *chunkCopy, i, b int) (from int, kind correctionKind) {
	suspect := k.checks[i].Blocks[b]

	// The joiner's bytes may be old, so only a checksum that is as new as the last acknowledged write can vouch for
	// them.
	vouched := k.replicasWith(b, func(x peer.BlockCheck) bool {
		return k.checks[i].AreHintsDurable && x.State != peer.BlockCorrupt && x.Hash == suspect.Stored
	})
	if !c.members.isSingle() {
		vouched &= c.members
	}
	if vouched != 0 {
		return lowestSlot(preferSlots(vouched, c.members)), repair
	}

	// Any member's version is valid. A resync overwrites the joiner's in any case, so that needs at most a repair.
	intact := c.members & k.replicasWith(b, func(x peer.BlockCheck) bool { return x.State == peer.BlockIntact })
	if intact == 0 {
		return -1, overwrite
	}

	from = lowestSlot(intact)
	if k.kind == reconciling {
		from = k.reg.preferredSource(intact)
	}

	switch better := k.checks[from].Blocks[b]; {
	case better.Matches(suspect.Stored):
		return from, unproved
	case better.Hash == suspect.Hash, i == c.joiner:
		return -1, overwrite
	}

	return from, overwrite
}

// replicasWith returns the replicas whose block b has a property.
func (k *chunkCopy) replicasWith(b int, has func(peer.BlockCheck) bool) (m slotMask) {
	for i, checks := range k.checks {
		if checks != nil && has(checks.Blocks[b]) {
			m |= bit(i)
		}
	}

	return m
}
