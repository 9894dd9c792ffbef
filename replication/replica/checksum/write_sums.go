package checksum

// WriteSums has the checksums of a write of whole blocks. They are computed once, before the write begins, and serve
// both its records in the log and its leaves.
type WriteSums struct {
	first    int64 // the block index at which the write begins
	sums     []uint32
	recorded logRange
}

// Sum computes the checksums of a write that begins at block index first. It stores them in space, which has an element
// for each block.
func (s *Table) Sum(first int64, data []byte, space []uint32) WriteSums {
	sums, isHash := space[:len(data)/BlockSize], s.MayHash()
	for i := range sums {
		sums[i] = sumOf(data[i*BlockSize:][:BlockSize], isHash)
	}

	return WriteSums{first: first, sums: sums}
}

// extent returns where the write begins and ends, in bytes.
func (w *WriteSums) extent() (off, end int64) {
	return w.first * BlockSize, (w.first + int64(len(w.sums))) * BlockSize
}

// copyTo copies the checksums of one part of the write to their places in a leaf.
func (w *WriteSums) copyTo(l *leaf, part leafPart) {
	copy(l.sums[part.from:part.to], w.sums[part.leaf*leafSums+int64(part.from)-w.first:])
}

// RecordAhead records the checksums of a write that is about to begin, so that the log can be written beside the data.
// It returns false if there is no log for them. PutSums, a successful TryPutSums or Forget has to follow.
func (s *Table) RecordAhead(w *WriteSums) bool {
	s.log.mu.Lock()
	defer s.log.mu.Unlock()

	if s.log.state.Load() != logKept {
		return false
	}

	var next leaf
	w.recorded.from = s.log.position(len(s.log.pending))
	for part := range leafParts(w.extent()) {
		w.copyTo(&next, part)
		w.recorded.end = s.log.append(part, &next.sums)
	}

	return true
}

// PutSums stores the checksums of a write that has succeeded.
func (s *Table) PutSums(w *WriteSums) {
	var next leaf
	for part := range leafParts(w.extent()) {
		w.copyTo(&next, part)

		if s.updateLeaf(part, &next, written) && !s.log.confirm(w.recorded) {
			s.record(part, &next.sums)
		}
	}
}

// TryPutSums is PutSums for a caller that must not wait for the disk or for a lock. After an error, which is as that of
// Peek, only some checksums may be stored, and PutSums has to follow.
func (s *Table) TryPutSums(w *WriteSums) error {
	var next leaf
	for part := range leafParts(w.extent()) {
		w.copyTo(&next, part)

		needsRecord, err := s.tryChangeLeaf(part, &next)
		if err != nil {
			return err
		}
		if needsRecord && !s.log.confirm(w.recorded) {
			s.record(part, &next.sums)
		}
	}

	return nil
}
