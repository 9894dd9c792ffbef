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
		if x.provesUnwritten() && (newest == nil || x.isBetterProofThan(newest)) {
			newest = x
		}
	}

	if newest == nil || l.err != nil {
		return nil
	}

	// Any other copied log tells what differs on another replica, and not what was written here.
	chain := l.chain(newest.point.from)
	if chain == nil || slices.ContainsFunc(chain[1:], func(x log) bool { return x.isCopied() }) {
		return nil
	}

	return chain
}

// provesUnwritten reports whether the log's chain has each chunk that was written since a point of BeginVerified. That
// is its own point, or that of a log which was merged into it. The caller holds Logs.mu.
func (x *log) provesUnwritten() bool {
	hasEnded := x.point.continuation || x.retention >= ended

	return (x.point.isVerified || x.header.point.isVerified) && !hasEnded
}

// isBetterProofThan reports whether a log is newer than another one. A copied log leads to the replica's own ones.
func (x *log) isBetterProofThan(other *log) bool {
	if x.isCopied() != other.isCopied() {
		return other.isCopied()
	}

	return byNumber(x, other) > 0
}

// isCopied reports whether the log was copied from another replica.
func (x *log) isCopied() bool { return x.number&copiedBit != 0 }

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
