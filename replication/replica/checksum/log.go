package checksum

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/replication/replica/vfs"
)

// This file appends to the checksum log, which makes the checksum of a write durable by the flush of its data.
// DESIGN.md, "The log", has the argument.

// logState says what the data file has behind the replica's bytes.
type logState = int32

const (
	logAbsent logState = iota // There is durably no valid log, and nothing is recorded.
	logUnread                 // There may be a log, so changes are recorded. It is read before it is written.
	logKept                   // There is a log, or it is being made.
)

// LogHost is what a log needs of its replica.
type LogHost struct {
	Data vfs.File
	// Extend makes the data file at least size bytes long.
	Extend func(size int64) error
	// Wants reports whether a log is to be made if there is none.
	Wants func() bool
	// Forbids reports whether some write may be acknowledged without a flush, so that there must be no log.
	Forbids func() bool
}

// checksumLog has the changes of checksums that the checksum file may not have durably. Its records form numbered
// blocks. The last block is written again whenever it has grown, each time to another slot, so no write endangers an
// acknowledged record.
type checksumLog struct {
	host  LogHost
	state atomic.Int32 // a logState; it changes only under writing

	writing  sync.Mutex // held during I/O on the log; it guards the next two fields
	retryAt  time.Time  // no log is made before this time
	inFlight logBatch   // the blocks that are being written

	isCheckpointing atomic.Bool
	checkpoints     sync.WaitGroup // waits for the checkpoint in the background

	mu         sync.Mutex  // guards the fields below; never held during I/O
	next       uint64      // the number of the block that is not full yet
	base       uint64      // the checksum file durably has the records of all blocks below this number
	pending    []logRecord // the records from block next on
	written    int         // how many of them are in the slot tail
	tail       int         // the slot with the newest version of block next, if written is not 0
	free       []int       // the slots that may be overwritten, in the order of their use
	full       []fullSlot  // the slots that are free when base has passed them, in ascending order of their blocks
	superseded []int       // the slots that are free after the next flush
}

// fullSlot is a slot whose block gets no more records.
type fullSlot struct {
	slot  int
	block uint64
}

// logBatch has the writes that bring the log up to date.
type logBatch struct {
	ios     []vfs.IO
	records int // how many of the pending records they have
}

// HasLog reports whether the disk has a checksum log, or may have one.
func (s *Table) HasLog() bool { return s.log.state.Load() != logAbsent }

// LogBytes returns how much space the log takes.
func (s *Table) LogBytes() int64 {
	if !s.HasLog() {
		return 0
	}

	if f := vfs.UnitsOf(s.log.host.Data); f != nil {
		return max(logSize(s.size), f.Unit())
	}

	return logSize(s.size)
}

// record notes that the blocks of a part have got the checksums in l. The caller holds the leaf's lock, and has stored
// the leaf, so records are in the order of the changes, and no checkpoint passes one that the file lacks.
func (s *Table) record(part leafPart, l *leaf) {
	if !s.HasLog() {
		return
	}

	s.log.mu.Lock()
	defer s.log.mu.Unlock()

	for from := part.from; from < part.to; {
		to := from + 1
		for to < part.to && l.sums[to] == l.sums[from] {
			to++
		}

		s.log.pending = append(s.log.pending, logRecord{uint32(part.leaf), uint8(from), uint8(to), l.sums[from]})
		from = to
	}
}

// WriteLog writes the records so far, so that the next flush of the data file makes them durable. If it cannot, it
// durably removes the log. An error means that this has failed, too.
func (s *Table) WriteLog() error {
	s.log.writing.Lock()
	defer s.log.writing.Unlock()

	if err := s.openOrMakeLog(); err != nil || !s.HasLog() {
		return err
	}

	if s.mustRemoveLog() {
		return s.removeLog()
	}

	for !s.planLogWrite() { // The checkpoint has not kept up.
		if err := s.makeLog(); err != nil || !s.HasLog() {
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

// BeginLogWrite is WriteLog for a caller that must not block. It returns false if WriteLog has to be called instead.
// Otherwise, if the result has data, the caller writes that to the data file, and then calls EndLogWrite.
func (s *Table) BeginLogWrite() (io vfs.IO, ok bool) {
	if !s.log.writing.TryLock() {
		return io, false
	}

	switch state := s.log.state.Load(); {
	case state == logAbsent:
		ok = !s.isLogDue()
	case state == logKept && !s.mustRemoveLog() && s.planLogWrite():
		ios := s.log.inFlight.ios
		if len(ios) == 1 {
			return ios[0], true
		}

		ok = len(ios) == 0
		s.finishLogWrite(false)
	}

	s.log.writing.Unlock()

	return io, ok
}

// EndLogWrite ends the write that BeginLogWrite has returned. After a failure WriteLog has to be called.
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
		encodeLogBlock(b, s.volume, l.next+uint64(i), l.base, records)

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

	if len(l.free) < len(l.full) && !l.isCheckpointing.Swap(true) {
		l.checkpoints.Go(func() {
			defer l.isCheckpointing.Store(false)

			if s.storeOutdatedLeaves() {
				_ = s.Sync() // A failure disables the file.
			}
		})
	}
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

// nextLogBlock returns the number of the first block that may get more records.
func (s *Table) nextLogBlock() uint64 {
	s.log.mu.Lock()
	defer s.log.mu.Unlock()

	return s.log.next
}

// checkpointLog frees the blocks below a number, whose records the checksum file has durably.
func (s *Table) checkpointLog(base uint64) {
	l := &s.log

	l.mu.Lock()
	defer l.mu.Unlock()

	l.base = max(l.base, base)

	n := 0
	for ; n < len(l.full) && l.full[n].block < l.base; n++ {
		l.free = append(l.free, l.full[n].slot)
	}
	l.full = slices.Delete(l.full, 0, n)
}

// commit makes the changes of checksums so far durable, with or without a log.
func (s *Table) commit() error {
	if s.HasLog() {
		if err := s.FlushData(); err != nil || s.HasLog() {
			return err
		}
	}

	_ = s.Sync() // A failure disables the file.

	return nil
}
