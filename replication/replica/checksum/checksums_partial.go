package checksum

// IsWholeBlocks reports whether a range consists of whole blocks.
func (s *Table) IsWholeBlocks(off, n int64) bool {
	return off%BlockSize == 0 && ((off+n)%BlockSize == 0 || off+n == s.size)
}

// Edges returns the indexes of the blocks that a range covers only partly: lo at the beginning of the range, and hi at
// its end. A result is -1 if that end of the range is block-aligned, or is the end of the replica. If both ends lie in
// the same block and the beginning is unaligned, only lo is set.
func (s *Table) Edges(off, n int64) (lo, hi int64) {
	lo, hi = -1, -1
	end := off + n
	if off%BlockSize != 0 {
		lo = off / BlockSize
	}
	if end%BlockSize != 0 && end != s.size && end/BlockSize != lo {
		hi = end / BlockSize
	}
	return lo, hi
}

// BytesOf returns the length of a block. Only the last one may be short.
func (s *Table) BytesOf(index int64) int64 { return min(BlockSize, s.size-index*BlockSize) }

// LockEdges locks the blocks lo and hi, which a range covers only partly (see Edges). Callers may serialize their
// commands in units smaller than a block, but a checksum covers a whole block: a partial write has to read the rest of
// the block, and a partial read has to verify all of it. If the parameter alone is set, the locks are exclusive. They
// are taken in the order of their numbers, so two callers cannot deadlock.
func (s *Table) LockEdges(lo, hi int64, alone bool) (release func()) {
	at := make([]int64, 0, 2)
	for _, b := range [2]int64{lo, hi} {
		if k := b % int64(len(s.holds)); b >= 0 && (len(at) == 0 || at[0] != k) {
			at = append(at, k)
		}
	}
	if len(at) == 2 && at[0] > at[1] {
		at[0], at[1] = at[1], at[0]
	}
	for _, k := range at {
		if alone {
			s.holds[k].Lock()
		} else {
			s.holds[k].RLock()
		}
	}
	return func() {
		for _, k := range at {
			if alone {
				s.holds[k].Unlock()
			} else {
				s.holds[k].RUnlock()
			}
		}
	}
}

// Poison gives a block a checksum that its bytes, b, do not match.
func (s *Table) Poison(index int64, b []byte) {
	var l leaf
	k := index % leafSums
	l.sums[k] = sumOf(b, s.MayHash()) ^ poisonMask
	l.corrupt.add(int(k)) // It keeps a mark that it has.

	if part := (leafPart{index / leafSums, int(k), int(k) + 1}); s.updateLeaf(part, &l, written) {
		s.record(part, &l.sums)
	}
}
