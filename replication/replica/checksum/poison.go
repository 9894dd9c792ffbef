package checksum

import "errors"

var errNotPoisoned = errors.New("the checksum file cannot be written")

// PoisonDurably gives a block a checksum that its bytes b do not match, and a corruption mark. So it stays unreadable
// until it is rewritten, also after a crash. The caller makes sure that the block is not being written.
func (s *Table) PoisonDurably(index int64, b []byte) error {
	s.Poison(index, b)
	s.UpdateMarks(index, b)

	if err := s.Sync(); err != nil {
		return err
	}

	// These steps do not report that they have failed to store the leaf.
	if sum, isMarked := s.stored(index); !isMarked || sum != sumOf(b, s.MayHash())^poisonMask {
		return errNotPoisoned
	}

	return nil
}

// StoredSum returns the stored checksum of a block, or Unknown.
func (s *Table) StoredSum(index int64) uint32 {
	sum, _ := s.stored(index)

	return sum
}

func (s *Table) stored(index int64) (sum uint32, isMarked bool) {
	m := s.LeafLock(index / leafSums)
	m.Lock()
	defer m.Unlock()

	var l leaf
	s.loadWithState(index/leafSums, &l)

	return l.sums[index%leafSums], l.corrupt.has(int(index % leafSums))
}
