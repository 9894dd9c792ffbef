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

// openOrMakeLog takes over a log that may exist, or makes one if that is due. The caller holds the lock writing.
func (s *Table) openOrMakeLog() error {
	switch state := s.log.state.Load(); {
	case state == logUnread:
		return s.takeOverLog()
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

// takeOverLog prepares the first write to a log whose records were not needed. The caller holds the lock writing.
func (s *Table) takeOverLog() error {
	if s.log.isDamaged || (s.hasHints() && !s.areHintsDurable) {
		return s.removeLog()
	}

	if s.log.host.MayGrow() {
		return s.beginGeneration()
	}

	if _, isIntact := s.readLog(); !isIntact {
		return s.removeLog()
	}

	if s.isInherited {
		_ = s.Sync() // A failure disables the file.
	} else {
		s.checkpointLog(s.beginCheckpoint()) // Without hints, the file durably has all former records.
	}

	return nil
}

// beginGeneration makes all records of a log obsolete without reading them. A log without a header gets one. The caller
// holds the lock writing.
func (s *Table) beginGeneration() error {
	h, isIntact := s.readLogHeader()
	if !isIntact || h.generation == maxGeneration {
		return s.removeLog()
	}

	// Any other file has all former records durably, because there are no hints.
	if s.isInherited && (!s.storeOutdatedLeaves() || s.Sync() != nil) {
		return s.removeLog()
	}

	h.generation++
	if s.writeLogHeader(h) != nil {
		return s.removeLog()
	}

	// If a record outlasted its header in a crash, a later process could use the same generation again.
	if err := s.log.host.Data.Flush(); err != nil {
		return fmt.Errorf("flushing the header of the checksum log: %w", err)
	}

	s.resumeLog(h, firstLogBlock, firstLogBlock, make([]uint64, h.slots))

	return nil
}

func (s *Table) writeLogHeader(h logHeader) error {
	b := block.Get(vfs.BlockSize)
	defer block.Put(b)

	logBlock{logHeader: h}.encode(b, s.volume)

	return s.log.host.Data.WriteAt(b, logStart(s.size))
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
	l := &s.log
	l.setHeader(s.headerForNewLog())

	// Recording begins before the flush, so each change is in the checksum file or gets a record.
	l.mu.Lock()
	l.state.Store(logUnread)
	l.next += uint64(len(l.pending)/blockRecords) + 1
	l.base, l.pending, l.written, l.full = l.next, nil, 0, nil
	l.needed, l.aheadFrom = 0, l.position(0)
	base := l.base

	l.free = l.free[:0]
	for slot := l.header.firstSlot(); slot < l.header.slots; slot++ {
		if !slices.Contains(l.superseded, slot) { // A flush that is under way will free these.
			l.free = append(l.free, slot)
		}
	}
	l.mu.Unlock()

	if s.mustRemoveLog() || !s.storeOutdatedLeaves() || s.Sync() != nil {
		return s.removeLog()
	}

	b := block.Get(int(l.header.size()))
	defer block.Put(b)

	encodeEmptySlots(b, s.volume, l.header.generation, base)
	if l.header.generation > 0 {
		logBlock{logHeader: l.header}.encode(b, s.volume)
	}

	start := logStart(s.size)
	if l.host.Extend(start+logSize(s.size)) != nil || l.host.Data.WriteAt(b, start) != nil {
		return s.removeLog()
	}
	l.state.Store(logKept)

	return nil
}

// headerForNewLog returns the header for makeLog. A table's logs all have the same slots, because a flush that is under
// way may free some of a former one. The caller holds the lock writing.
func (s *Table) headerForNewLog() logHeader {
	most := int(logSize(s.size) / vfs.BlockSize)

	switch {
	case s.log.header.slots > 0:
		return s.log.header
	case s.log.host.MayGrow():
		return logHeader{generation: 1, slots: min(most, firstLogSize/vfs.BlockSize)}
	}

	return logHeader{slots: most}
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
	l.isDamaged = false
	if !l.host.Forbids() {
		l.retryAt = time.Now().Add(logRetryDelay)
	}

	return nil
}
