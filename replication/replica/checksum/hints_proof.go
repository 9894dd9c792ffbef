package checksum

import "github.com/pmsapp/pmsapp/replication/peer"

// A block that differs from a durable hint was being written at a crash, or is corrupt. This file rules out the first,
// where the replica can prove it. DESIGN.md, "Proving corruption", has the argument.

// markUnwrittenSuspects gives a corruption mark to each suspect block that was not being written. The caller has read
// the blocks before, and makes the marks durable.
func (s *Table) markUnwrittenSuspects(has *summedBlocks) (hasMarked bool) {
	if !s.areHintsDurable {
		return false
	}

	return s.markUnwritten(has.leaf, s.suspectsAmong(has))
}

// MarkIfUnwritten durably gives a corruption mark to a block with a hint that cannot be read, if it was not being
// written. Its checksum is current then, and lets another replica repair it.
func (s *Table) MarkIfUnwritten(index int64) {
	unreadable := []peer.Extent{{Off: index * BlockSize, Len: s.BytesOf(index)}}

	if s.areHintsDurable && s.markUnwritten(index/leafSums, unreadable) {
		_ = s.Sync() // A failure disables the file.
	}
}

// markUnwritten marks those of some bad blocks of leaf number i that were not being written.
func (s *Table) markUnwritten(i int64, bad []peer.Extent) (hasMarked bool) {
	if len(bad) == 0 {
		return false
	}

	unwritten := s.Unwritten(bad)

	m := s.LeafLock(i)
	m.Lock()
	defer m.Unlock()

	var l leaf
	state, blank := s.loadWithState(i, &l)

	for _, x := range unwritten {
		k := int(x.Off / BlockSize % leafSums)
		if state.hints.has(k) && l.sums[k] != Unknown { // It may have been repaired or marked meanwhile.
			state.dropHints(k, k+1)
			l.corrupt.add(k)
			hasMarked = true
		}
	}

	if hasMarked {
		s.storeChecked(i, &l, state, blank)
	}

	return hasMarked
}

// suspectsAmong returns the blocks that differ from their hints, each as an extent of its own.
func (s *Table) suspectsAmong(has *summedBlocks) (suspects []peer.Extent) {
	m := s.LeafLock(has.leaf)
	m.Lock()
	defer m.Unlock()

	if hints := s.stateOf(has.leaf).hints; hints.isEmpty() {
		return nil
	}

	var l leaf
	state, _ := s.loadWithState(has.leaf, &l)

	for k := has.from; k < has.to; k++ {
		if state.hints.has(k) && l.sums[k] != Unknown && !has.matches(k, l.sums[k]) {
			index := has.leaf*leafSums + int64(k)
			suspects = append(suspects, peer.Extent{Off: index * BlockSize, Len: s.BytesOf(index)})
		}
	}

	return suspects
}
