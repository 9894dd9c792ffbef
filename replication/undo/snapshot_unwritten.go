package undo

import "slices"

// Unwritten returns those of some ranges in which certainly no write has begun since a point of BeginVerified, not even
// one that a crash has interrupted. A repair does not count as a write. It may read logs, and may be called from
// Live.ReadAt. DESIGN.md, "What was not written", has the argument.
func (l *Logs) Unwritten(list []Range) []Range {
	// Callers of Live.ReadAt may not wait for l.reads. This lock keeps the tables and files in place as well, because
	// awaitReaders takes it.
	l.headerMu.Lock()
	defer l.headerMu.Unlock()

	chain := l.verifiedChain()
	if chain == nil {
		return nil
	}

	s := l.reader(nowhere)
	defer s.closeFiles()

	var unwritten []Range
	for _, r := range list {
		isSaved, err := s.hasEntryIn(chain, r)
		if err != nil { // A failing disk may take seconds for each further attempt.
			break
		}

		// No old bytes are saved for what a growth has added.
		if !isSaved && r.End() <= chain[0].point.size {
			unwritten = append(unwritten, r)
		}
	}

	return unwritten
}

// verifiedChain returns the chain of the newest point of BeginVerified. It returns nil if there is none, or if its logs
// may lack a write.
func (l *Logs) verifiedChain() []log {
	l.mu.Lock()
	defer l.mu.Unlock()

	var newest *log
	for _, x := range l.logs {
		hasEnded := x.point.continuation || x.retention >= ended
		if x.point.isVerified && !hasEnded && (newest == nil || byNumber(x, newest) > 0) {
			newest = x
		}
	}

	if newest == nil || l.err != nil {
		return nil
	}

	// A copied log tells what differs on another replica, and not what was written here.
	chain := l.chain(newest.point.from)
	if slices.ContainsFunc(chain, func(x log) bool { return x.number&copiedBit != 0 }) {
		return nil
	}

	return chain
}

// hasEntryIn reports whether some log of a chain has a chunk of a range.
func (s *Snapshot) hasEntryIn(chain []log, r Range) (bool, error) {
	for p := range chunksIn(r) {
		_, _, isFound, err := s.firstEntry(chain, p)
		if isFound || err != nil {
			return isFound, err
		}
	}

	return false, nil
}
