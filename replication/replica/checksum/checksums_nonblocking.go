package checksum

import "github.com/pmsapp/pmsapp/replication/replica/vfs"

// Peek copies the checksums of consecutive blocks, beginning at block index first, to the slice out. It never blocks:
// if it would have to wait for the disk or for a lock, it returns an error. The leaf cache (the parameter recent) may
// be nil.
func (s *Table) Peek(first int64, out []uint32, recent *LeafCache) error {
	if s.disabled.Load() {
		return vfs.ErrNotCached
	}
	for len(out) > 0 {
		n, err := s.peekLeaf(first, out, recent)
		if err != nil {
			return err
		}
		first, out = first+int64(n), out[n:]
	}
	if s.accepting.Load() > 0 { // One of these checksums may not be durable yet.
		return vfs.ErrNotCached
	}
	return nil
}

// peekLeaf copies checksums to the slice out without blocking, from block index first up to the end of that block's
// leaf. It returns how many it has copied.
func (s *Table) peekLeaf(first int64, out []uint32, recent *LeafCache) (int, error) {
	i := first / leafSums
	m := s.LeafLock(i)
	if !m.TryLock() {
		return 0, vfs.ErrNotCached
	}
	defer m.Unlock()
	if n := recent.Get(s, first, out); n > 0 {
		return n, nil
	}

	var l leaf
	if _, err := s.loadCached(i, &l); err != nil {
		return 0, err
	}
	l.setUnknown(s.stateOf(i).untrusted())
	recent.put(s, i, &l)

	return copy(out, l.sums[first%leafSums:]), nil
}

// loadCached is load for a leaf in the page cache. It refuses one with corruption marks, because a write to that may
// have to flush the file.
func (s *Table) loadCached(i int64, l *leaf) (blank bool, err error) {
	b := sectors.Get().(*[leafSize]byte)
	defer sectors.Put(b)

	if err := vfs.ReadCached(s.File, b[:], leafAt(i)); err != nil {
		return false, err
	}

	blank, _ = decodeLeaf(b[:], s.volume, i, l) // the checksums of a corrupt leaf are unknown
	if !l.corrupt.isEmpty() {
		return false, vfs.ErrNotCached
	}

	return blank, nil
}

// tryChangeLeaf is changeLeaf for blocks that were written, unless that would have to wait.
func (s *Table) tryChangeLeaf(part leafPart, next *leaf) (needsRecord bool, err error) {
	m := s.LeafLock(part.leaf)
	if s.disabled.Load() || !m.TryLock() {
		return false, vfs.ErrNotCached
	}
	defer m.Unlock()

	var l loadedLeaf
	if l.isBlank, err = s.loadCached(part.leaf, &l.leaf); err != nil {
		return false, err
	}
	l.state = s.applyState(part.leaf, &l.leaf)

	needsRecord, _ = s.changeLoadedLeaf(part, &l, next, written) // Only a corruption mark needs a flush.

	return needsRecord, nil
}

// Matches reports whether each whole block in data has the checksum in want, which Peek has filled. An unknown checksum
// counts as a mismatch.
func (s *Table) Matches(data []byte, want []uint32) bool {
	isHash := s.MayHash()

	for i := range len(data) / BlockSize {
		b := data[i*BlockSize:][:BlockSize]
		if want[i] == Unknown || want[i] != sumOf(b, isHash) && want[i] != sumOf(b, !isHash) {
			return false
		}
	}

	return true
}
