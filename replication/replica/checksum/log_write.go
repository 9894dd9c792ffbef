package checksum

import (
	"math"
	"slices"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/replication/replica/vfs"
)

// This file writes the records of the checksum log to its slots.

// LogEnd returns how far the log has to be written for the changes that are complete.
func (s *Table) LogEnd() LogPosition {
	s.log.mu.Lock()
	defer s.log.mu.Unlock()

	if s.log.state.Load() != logKept { // Reading the log changes all positions.
		return math.MaxUint64
	}

	return s.log.needed
}

// IsLogWritten reports whether a flush needs no call of WriteLog for the changes before a position.
func (s *Table) IsLogWritten(end LogPosition) bool {
	if !s.HasLog() {
		return !s.isLogDue()
	}
	if s.mustRemoveLog() || s.log.isGrowthDue.Load() {
		return false
	}

	s.log.mu.Lock()
	defer s.log.mu.Unlock()

	return s.log.state.Load() == logKept && end <= s.log.position(s.log.written)
}

// WriteLog writes the records so far, so that the next flush of the data file makes them durable. If it cannot, it
// durably removes the log. An error means that this has failed, too.
func (s *Table) WriteLog() error {
	if s.IsLogWritten(s.LogEnd()) {
		return nil
	}

	s.log.writing.Lock()
	defer s.log.writing.Unlock()

	if err := s.openOrMakeLog(); err != nil || !s.HasLog() {
		return err
	}

	if s.mustRemoveLog() {
		return s.removeLog()
	}

	if s.log.isGrowthDue.Swap(false) {
		hasGrown, err := s.growLog()
		if err != nil || !s.HasLog() {
			return err
		}
		if !hasGrown {
			s.startCheckpoint()
		}
	}

	for !s.planLogWrite() { // The log is full.
		hasGrown, err := s.growLog()
		if err == nil && !hasGrown && s.HasLog() {
			err = s.makeLog()
		}
		if err != nil || !s.HasLog() {
			return err
		}
	}

	isWritten := true
	for _, io := range s.log.inFlight.ios {
		isWritten = isWritten && s.log.host.Data.WriteAt(io.Data, io.Off) == nil
	}

	s.finishLogWrite(isWritten)
	if !isWritten {
		return s.removeLog()
	}

	return nil
}

// BeginLogWrite is for a caller that must not wait for the log. It returns the writes that bring the log up to date, if
// they can begin now. If there are any, the caller carries them out on the data file, and then calls EndLogWrite.
func (s *Table) BeginLogWrite() []vfs.IO {
	if !s.log.writing.TryLock() {
		return nil
	}

	if s.log.state.Load() == logKept && s.planLogWrite() && len(s.log.inFlight.ios) > 0 {
		return s.log.inFlight.ios
	}

	s.EndLogWrite(false)

	return nil
}

// EndLogWrite ends the writes that BeginLogWrite has returned.
func (s *Table) EndLogWrite(isWritten bool) {
	s.finishLogWrite(isWritten)
	s.log.writing.Unlock()
}

// planLogWrite encodes the pending records for free slots, unless all are written. It returns false if there are too
// few free slots. The caller holds the lock writing.
func (s *Table) planLogWrite() bool {
	l := &s.log

	l.mu.Lock()
	defer l.mu.Unlock()

	if len(l.pending) == l.written {
		return true
	}

	blocks := (len(l.pending) + blockRecords - 1) / blockRecords
	if blocks > len(l.free) {
		return false
	}

	l.inFlight.records = len(l.pending)
	for i, slot := range l.free[:blocks] {
		b := block.Get(vfs.BlockSize)
		records := l.pending[i*blockRecords : min((i+1)*blockRecords, len(l.pending))]
		logBlock{logHeader{generation: l.header.generation}, l.next + uint64(i), l.base, records}.encode(b, s.volume)

		l.inFlight.ios = append(l.inFlight.ios, vfs.IO{Off: logStart(s.size) + int64(slot)*vfs.BlockSize, Data: b})
	}

	return true
}

// finishLogWrite ends the planned writes. If they have not succeeded, their slots stay free.
func (s *Table) finishLogWrite(isWritten bool) {
	l, batch := &s.log, s.log.inFlight

	for _, io := range batch.ios {
		block.Put(io.Data)
	}
	l.inFlight = logBatch{ios: batch.ios[:0]}

	if !isWritten || len(batch.ios) == 0 {
		return
	}

	l.mu.Lock()
	defer l.mu.Unlock()

	if l.written > 0 {
		l.superseded = append(l.superseded, l.tail)
	}

	fullBlocks := batch.records / blockRecords
	for _, slot := range l.free[:fullBlocks] {
		l.full = append(l.full, fullSlot{slot, l.next})
		l.next++
	}

	l.tail = l.free[len(batch.ios)-1]
	l.free = slices.Delete(l.free, 0, len(batch.ios))
	l.pending = slices.Delete(l.pending, 0, fullBlocks*blockRecords)
	l.written = batch.records % blockRecords

	switch {
	case len(l.free) >= len(l.full) || l.isCheckpointing.Load():
	case s.canLogGrow():
		l.isGrowthDue.Store(true) // The caller may be one that must not block.
	default:
		s.startCheckpoint()
	}
}

// startCheckpoint has the checksum file flushed in the background, unless that is under way.
func (s *Table) startCheckpoint() {
	l := &s.log
	if l.isCheckpointing.Swap(true) {
		return
	}

	l.checkpoints.Go(func() {
		defer l.isCheckpointing.Store(false)

		if s.storeOutdatedLeaves() {
			_ = s.Sync() // A failure disables the file.
		}
	})
}

// LogMark says which writes of the log have completed when a flush of the data file begins.
type LogMark struct{ superseded int }

// MarkLog is called before a flush of the data file, of which there is one at a time.
func (s *Table) MarkLog() LogMark {
	s.log.mu.Lock()
	defer s.log.mu.Unlock()

	return LogMark{len(s.log.superseded)}
}

// LogFlushed is called when that flush has succeeded. It frees the slots whose blocks have a newer, durable version.
func (s *Table) LogFlushed(mark LogMark) {
	l := &s.log

	l.mu.Lock()
	defer l.mu.Unlock()

	l.free = append(l.free, l.superseded[:mark.superseded]...)
	l.superseded = slices.Delete(l.superseded, 0, mark.superseded)
}
