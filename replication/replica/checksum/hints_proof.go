package checksum

import "github.com/pmsapp/pmsapp/replication/peer"

// A block that differs from a durable hint was being written at a crash, or is corrupt. This file rules out the first,
// where the replica can prove it. DESIGN.md, "Proving corruption", has the argument.

// markUnwrittenSuspects gives a corruption mark to each suspect block that was not being written. The caller has read
// the blocks before. The marks are not durable yet.
func (s *Table) markUnwrittenSuspects(has *summedBlocks) {
	if !s.areHintsDurable {
		return
	}

	suspects := s.suspectsAmong(has)
	if len(suspects) == 0 {
		return
	}

	unwritten := s.Unwritten(suspects)
	if len(unwritten) == 0 {
		return
	}

	m := s.LeafLock(has.leaf)
	m.Lock()
	defer m.Unlock()

	var l leaf
	state, blank := s.loadWithState(has.leaf, &l)

	for _, x := range unwritten {
		k := int(x.Off / BlockSize % leafSums)
		if has.isSuspect(k, &l, state) { // Otherwise it was repaired or marked meanwhile.
			state.dropHints(k, k+1)
			l.corrupt.add(k)
		}
	}

	s.storeChecked(has.leaf, &l, state, blank)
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
		if has.isSuspect(k, &l, state) {
			index := has.leaf*leafSums + int64(k)
			suspects = append(suspects, peer.Extent{Off: index * BlockSize, Len: s.BytesOf(index)})
		}
	}

	return suspects
}

// isSuspect reports whether the block at place k of a leaf differs from a hint.
func (b *summedBlocks) isSuspect(k int, l *leaf, state leafState) bool {
	return state.hints.has(k) && l.sums[k] != Unknown && !b.matches(k, l.sums[k])
}
