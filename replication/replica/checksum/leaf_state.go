package checksum

import (
	"maps"
	"slices"
)

// leafState is what only this process knows about a leaf. The zero value says that the file can be trusted.
type leafState struct {
	hints blockSet // the blocks whose checksums are hints; none of them was written since the replica was opened
	// isOutdated says that the last write of the leaf has failed, so all its checksums are unknown.
	isOutdated bool
}

// untrusted returns the blocks whose stored checksums may be out of date.
func (s leafState) untrusted() blockSet {
	if s.isOutdated {
		return allBlocks
	}

	return s.hints
}

// dropHints ends the hints of the blocks [from, to), and reports whether there were any.
func (s *leafState) dropHints(from, to int) bool {
	return s.hints.removeAllBut(blockSet{}, from, to)
}

// ofBlankLeaf returns the state of a leaf that stays unwritten. It has only unknown checksums, which cannot be
// outdated.
func (s leafState) ofBlankLeaf() leafState {
	s.isOutdated = false

	return s
}

// allBlocks has every block of a leaf.
var allBlocks = blocksOf(0, leafSums)

// leafStates has the states of the leaves that share a lock. After a crash, terabytes may have nothing but hints, so
// such a leaf takes only a bit.
type leafStates struct {
	onlyHints map[int64]uint8     // by the number of a page, a bit for each of its leaves
	others    map[int64]leafState // by the number of a leaf
}

// bitOf returns the entry of onlyHints and the bit in it that stand for leaf number i.
func bitOf(i int64) (page int64, bit uint8) { return i / pageLeaves, 1 << (i % pageLeaves) }

func (s leafStates) clone() leafStates {
	return leafStates{maps.Clone(s.onlyHints), maps.Clone(s.others)}
}

// stateOf returns the state of leaf number i. The caller holds the leaf's lock.
func (s *Table) stateOf(i int64) leafState {
	states := &s.states[lockOf(i)]

	if page, bit := bitOf(i); states.onlyHints[page]&bit != 0 {
		return leafState{hints: allBlocks}
	}

	return states.others[i]
}

// setState replaces the state of leaf number i. The caller holds the leaf's lock.
func (s *Table) setState(i int64, state leafState) {
	states := &s.states[lockOf(i)]

	page, bit := bitOf(i)
	bits := states.onlyHints[page] &^ bit
	if state == (leafState{hints: allBlocks}) {
		bits, state = bits|bit, leafState{}
	}

	setSparse(&states.onlyHints, page, bits)
	setSparse(&states.others, i, state)
}

// setSparse sets an entry of a map that has no entries for the zero value, and is nil while it is empty.
func setSparse[V comparable](m *map[int64]V, key int64, value V) {
	var zero V
	if value != zero {
		if *m == nil {
			*m = map[int64]V{}
		}
		(*m)[key] = value

		return
	}

	delete(*m, key)
	if len(*m) == 0 {
		*m = nil // An empty map keeps the memory of its largest size.
	}
}

// hasHints reports whether any checksum is still a hint.
func (s *Table) hasHints() (has bool) {
	for k := 0; k < len(s.states) && !has; k++ {
		s.locks[k].Lock()

		has = len(s.states[k].onlyHints) > 0
		for _, state := range s.states[k].others {
			has = has || !state.hints.isEmpty()
		}

		s.locks[k].Unlock()
	}

	return has
}

// storeOutdatedLeaves repeats all writes of leaves that have failed. It reports whether the file is up to date.
func (s *Table) storeOutdatedLeaves() bool {
	var outdated []int64
	for k := range s.states {
		s.locks[k].Lock()

		for i, state := range s.states[k].others {
			if state.isOutdated {
				outdated = append(outdated, i)
			}
		}

		s.locks[k].Unlock()
	}

	return !slices.ContainsFunc(outdated, func(i int64) bool { return !s.storeIfOutdated(i) })
}
