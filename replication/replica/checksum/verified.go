package checksum

// IsVerified reports whether the stored checksums from off to end are up to date, so that a block which differs from
// its checksum is known to be corrupt. That is false for hints, and while the file or one of its leaves is unusable.
func (s *Table) IsVerified(off, end int64) bool {
	if s.disabled.Load() {
		return false
	}

	for part := range leafParts(off, end) {
		m := s.LeafLock(part.leaf)
		m.Lock()
		untrusted := s.stateOf(part.leaf).untrusted()
		m.Unlock()

		if untrusted.without(blocksOf(part.from, part.to)) != untrusted {
			return false
		}
	}

	return true
}
