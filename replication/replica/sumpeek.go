package replica

// peek fills out with the checksums of the blocks from first on. It waits neither for the disk nor for a lock, and
// returns an error instead.
func (s *sums) peek(first int64, out []uint32) error {
	if s.off.Load() {
		return errNotCached
	}
	b := sectors.Get().(*[leafSize]byte)
	defer sectors.Put(b)
	var l leaf
	for len(out) > 0 {
		i := first / leafSums
		m := s.lock(i)
		if !m.TryLock() {
			return errNotCached
		}
		void, err := s.void[i], readCached(s.f, b[:], leafAt(i))
		m.Unlock()
		if err != nil {
			return err
		}
		decodeLeaf(b[:], s.volume, i, &l) // the checksums of a damaged leaf are unknown
		if void != 0 {
			l.without(void)
		}
		n := copy(out, l[first%leafSums:])
		first, out = first+int64(n), out[n:]
	}
	return nil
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
