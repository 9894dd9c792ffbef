package checksum

import "github.com/pmsapp/pmsapp/replication/peer"

// A hint is a stored checksum that may be older than its block, because the replica was not closed in order. A block
// that differs from its hint is suspect: it was written shortly before, or it is corrupt. DESIGN.md, "Hints", has the
// rules.

// loadWithState is load for a caller that needs the leaf's state, too. The checksums of an outdated leaf are unknown,
// and that of a block with a corruption mark is no hint.
func (s *Table) loadWithState(i int64, l *leaf) (state leafState, blank bool) {
	blank, _ = s.load(i, l)

	return s.applyState(i, l), blank
}

// applyState is the second half of loadWithState, for a leaf that was just read.
func (s *Table) applyState(i int64, l *leaf) leafState {
	state := s.stateOf(i)
	if state == (leafState{}) {
		return state
	}

	if state.isOutdated {
		l.setUnknown(state.untrusted())
	}
	state.hints = state.hints.without(l.corrupt)

	return state
}

// AddHints makes the checksums from off to end hints. It is called before the first read.
func (s *Table) AddHints(off, end int64) {
	for part := range leafParts(off, end) {
		m := s.LeafLock(part.leaf)
		m.Lock()

		state := s.stateOf(part.leaf)
		state.hints = state.hints.with(blocksOf(part.from, part.to))
		s.setState(part.leaf, state)

		m.Unlock()
	}
}

// HasHints reports whether some checksum from off to end is still a hint.
func (s *Table) HasHints(off, end int64) bool {
	if s.disabled.Load() {
		return false
	}

	for part := range leafParts(off, end) {
		m := s.LeafLock(part.leaf)
		m.Lock()
		hints := s.stateOf(part.leaf).hints
		m.Unlock()

		if hints.without(blocksOf(part.from, part.to)) != hints {
			return true
		}
	}

	return false
}

// AreAllCurrent reports whether no checksum is a hint, and all acceptances are durable. That stays so until the replica
// is opened again.
func (s *Table) AreAllCurrent() bool {
	return !s.disabled.Load() && !s.hasHints() && s.accepting.Load() == 0
}

// AreHintsDurable returns peer.BlockChecks.AreHintsDurable.
func (s *Table) AreHintsDurable() bool { return s.areHintsDurable }

// ForgetHints makes the hints from off to end unknown checksums, because their blocks cannot be read.
func (s *Table) ForgetHints(off, end int64) {
	for part := range leafParts(off, end) {
		m := s.LeafLock(part.leaf)
		m.Lock()

		var l leaf
		state, blank := s.loadWithState(part.leaf, &l)

		kept := state.hints.without(blocksOf(part.from, part.to))
		l.setUnknown(state.hints.without(kept))
		state.hints = kept

		s.storeChecked(part.leaf, &l, state, blank)
		s.recordRead(part, &l.sums)
		m.Unlock()
	}

	_ = s.commit() // A failed flush breaks the replica.
}

// Describe compares the blocks in data, which begin at block index first, with their stored checksums, and says of
// each how it relates to them. It changes nothing.
func (s *Table) Describe(first int64, data []byte) (out []peer.BlockCheck) {
	var stored leaf

	for part := range leafParts(first*BlockSize, first*BlockSize+int64(len(data))) {
		m := s.LeafLock(part.leaf)
		m.Lock()
		state, _ := s.loadWithState(part.leaf, &stored)
		m.Unlock()

		for k := part.from; k < part.to; k++ {
			n := min(BlockSize, len(data))
			check := peer.CheckOf(data[:n])
			data = data[n:]

			if stored.sums[k] != Unknown {
				check.Stored = stored.sums[k]
			}

			switch {
			case check.Matches(check.Stored):
			case state.hints.has(k):
				check.State = peer.BlockSuspect
			default:
				check.State = peer.BlockCorrupt
			}

			out = append(out, check)
		}
	}

	return out
}

// Inherit is called after this process has reopened a replica, or has opened its exact copy. Opening has made hints of
// checksums that this process has kept up to date. So Inherit takes the states from the former table, which nobody
// changes meanwhile. It returns false if one of the two files is not in use. It precedes OpenLog.
func (s *Table) Inherit(old *Table) bool {
	if s.disabled.Load() || old.disabled.Load() {
		return false
	}

	for k := range s.states {
		s.locks[k].Lock()
		s.states[k] = old.states[k].clone()
		s.locks[k].Unlock()
	}
	s.areHintsDurable, s.isInherited = old.areHintsDurable, true
	s.dirty.Store(true)

	return true
}
