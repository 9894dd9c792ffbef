package checksum

import "github.com/pmsapp/pmsapp/replication/replica/vfs"

// Peek copies the checksums of consecutive blocks, beginning at block index first, to the slice out. It never blocks:
// if it would have to wait for the disk or for a lock, it returns an error. If the leaf cache (the parameter recent) is
// nil, all checksums come from the page cache, so success also shows that their pages are in memory.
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
	b := sectors.Get().(*[leafSize]byte)
	defer sectors.Put(b)
	if err := vfs.ReadCached(s.File, b[:], leafAt(i)); err != nil {
		return 0, err
	}
	var l leaf
	decodeLeaf(b[:], s.volume, i, &l) // the checksums of a corrupt leaf are unknown
	if !l.corrupt.isEmpty() {         // A write may have to flush the file.
		return 0, vfs.ErrNotCached
	}
	l.setUnknown(s.stateOf(i).untrusted())
	recent.put(s, i, &l)
	return copy(out, l.sums[first%leafSums:]), nil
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
