package replica

// peek fills out with the checksums of the blocks from first on. It waits neither for the disk nor for a lock, and
// returns an error instead. If recent is nil, success also shows that their pages are in the page cache.
func (s *sums) peek(first int64, out []uint32, recent *recentLeaves) error {
	if s.off.Load() {
		return errNotCached
	}
	for len(out) > 0 {
		n, err := s.peekLeaf(first, out, recent)
		if err != nil {
			return err
		}
		first, out = first+int64(n), out[n:]
	}
	return nil
}

// peekLeaf does that as far as the checksums are in one leaf, and returns their number.
func (s *sums) peekLeaf(first int64, out []uint32, recent *recentLeaves) (int, error) {
	i := first / leafSums
	m := s.lock(i)
	if !m.TryLock() {
		return 0, errNotCached
	}
	defer m.Unlock()
	if n := recent.get(s, first, out); n > 0 {
		return n, nil
	}
	b := sectors.Get().(*[leafSize]byte)
	defer sectors.Put(b)
	if err := readCached(s.f, b[:], leafAt(i)); err != nil {
		return 0, err
	}
	var l leaf
	decodeLeaf(b[:], s.volume, i, &l) // the checksums of a damaged leaf are unknown
	if s.void[i] != 0 {
		l.without(s.void[i])
	}
	recent.put(s, i, &l)
	return copy(out, l[first%leafSums:]), nil
}

// fit tells whether whole blocks, from first on, have the checksums that peek has returned, and all of these are known.
func (s *sums) fit(first int64, data []byte, want []uint32) bool {
	for i := range len(data) / sumBlock {
		if want[i] == unknownSum || want[i] != s.of(first+int64(i), data[i*sumBlock:][:sumBlock]) {
			return false
		}
	}
	return true
}
