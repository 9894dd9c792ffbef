package checksum

import (
	"fmt"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/replication/replica/vfs"
)

// This file makes and removes the checksum log. A valid log promises that it has the checksum of each acknowledged
// write, unless the checksum file has it. Whatever would break that promise removes the log first.

// logRetryDelay is how long a replica waits before it tries again to make a log.
const logRetryDelay = 10 * time.Second

// openOrMakeLog reads a log that may exist, or makes one if that is due. The caller holds the lock writing.
func (s *Table) openOrMakeLog() error {
	switch state := s.log.state.Load(); {
	case state == logUnread:
		isUsable := s.areHintsDurable || !s.hasHints() // Otherwise its replay has failed.
		if _, isIntact := s.readLog(); !isIntact || !isUsable {
			return s.removeLog()
		}

		if s.isInherited {
			_ = s.Sync() // A failure disables the file.
		} else {
			s.checkpointLog(s.beginCheckpoint()) // Without hints, the file durably has all former records.
		}

		return nil
	case state != logAbsent || !s.isLogDue():
		return nil
	case s.hasHints() && !s.areHintsDurable: // The next process would take them for durable ones.
		s.log.mu.Lock()
		s.log.retryAt = time.Now().Add(logRetryDelay)
		s.log.mu.Unlock()

		return nil
	}

	return s.makeLog()
}

func (s *Table) isLogDue() bool {
	if s.log.host.Wants == nil || !s.log.host.Wants() {
		return false
	}

	s.log.mu.Lock()
	defer s.log.mu.Unlock()

	return time.Now().After(s.log.retryAt)
}

func (s *Table) mustRemoveLog() bool { return s.disabled.Load() || s.log.host.Forbids() }

// makeLog writes an empty log, also over a full one. The caller holds the lock writing.
func (s *Table) makeLog() error {
	l, size := &s.log, logSize(s.size)

	// Recording begins before the flush, so each change is in the checksum file or gets a record.
	l.mu.Lock()
	l.state.Store(logUnread)
	l.next += uint64(len(l.pending)/blockRecords) + 1
	l.base, l.pending, l.written, l.full = l.next, nil, 0, nil
	l.needed, l.aheadFrom = 0, l.position(0)
	base := l.base

	l.free = l.free[:0]
	for slot := range int(size / vfs.BlockSize) {
		if !slices.Contains(l.superseded, slot) { // A flush that is under way will free these.
			l.free = append(l.free, slot)
		}
	}
	l.mu.Unlock()

	if s.mustRemoveLog() || !s.storeOutdatedLeaves() || s.Sync() != nil {
		return s.removeLog()
	}

	b := block.Get(int(size))
	defer block.Put(b)

	encodeLogBlock(b, s.volume, base, base, nil)
	for at := vfs.BlockSize; at < len(b); at += vfs.BlockSize {
		copy(b[at:], b[:vfs.BlockSize])
	}

	start := logStart(s.size)
	if l.host.Extend(start+size) != nil || l.host.Data.WriteAt(b, start) != nil {
		return s.removeLog()
	}
	l.state.Store(logKept)

	return nil
}

// RemoveLog durably turns the log into zeros. A later write makes a new one.
func (s *Table) RemoveLog() error {
	s.log.writing.Lock()
	defer s.log.writing.Unlock()

	if !s.HasLog() {
		return nil
	}

	return s.removeLog()
}

// removeLog needs no space, because it punches a hole. The caller holds the lock writing.
func (s *Table) removeLog() error {
	l, start := &s.log, logStart(s.size)

	fileSize, err := l.host.Data.Size()
	if err == nil && fileSize > start {
		err = l.host.Data.Zero(start, min(fileSize-start, logSize(s.size)))
	}
	if err == nil {
		err = l.host.Data.Flush()
	}
	if err != nil {
		return fmt.Errorf("removing the checksum log: %w", err)
	}

	l.mu.Lock()
	defer l.mu.Unlock()

	l.state.Store(logAbsent)
	if !l.host.Forbids() {
		l.retryAt = time.Now().Add(logRetryDelay)
	}

	return nil
}
