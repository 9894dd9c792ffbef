package checksum

// A corruption mark says that a block was found corrupt, and has not been written since. So its checksum is current
// also in an active region, and a crash does not turn the corrupt bytes into valid data. DESIGN.md has the argument.

// UpdateMarks durably gives each block in data a corruption mark if it differs from a current checksum, and removes
// the marks of the others. The parameter first is the index of the first block. The caller makes sure that these blocks
// are not being written.
func (s *Table) UpdateMarks(first int64, data []byte) {
	var has summedBlocks
	hasChanged := false

	for len(data) > 0 {
		first, data = s.sumNextLeaf(&has, first, data)
		hasChanged = s.updateMarksOfLeaf(&has) || hasChanged
	}

	if hasChanged {
		_ = s.Sync() // A failure disables the file.
	}
}

func (s *Table) updateMarksOfLeaf(has *summedBlocks) (hasChanged bool) {
	i, from, to := has.leaf, has.from, has.to

	m := s.LeafLock(i)
	m.Lock()
	defer m.Unlock()

	var l leaf
	state, _ := s.loadWithState(i, &l) // After an error all its checksums are unknown, so nothing changes.
	current := l
	current.setUnknown(state.hints)

	var corrupt blockSet
	for k := from; k < to; k++ {
		if current.sums[k] != Unknown && !has.matches(k, current.sums[k]) {
			corrupt.add(k)
			l.corrupt.add(k)
		}
	}

	hasUnmarked := l.corrupt.removeAllBut(corrupt, from, to)
	if l.corrupt == current.corrupt {
		return false
	}

	s.recent.Load().drop(s, i)
	if hasUnmarked {
		s.storeWithoutMarks(i, &l, state)
	} else {
		s.store(i, &l, state)
	}

	return true
}

// storeWithoutMarks is store for a leaf that has lost marks. If they stay in the file, they would refuse good blocks,
// so the file is not used any more.
func (s *Table) storeWithoutMarks(i int64, l *leaf, state leafState) {
	if !s.store(i, l, state) {
		s.disabled.Store(true)
	}
}
