package checksum

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pmsapp/pmsapp/replication/replica/vfs"
)

// This file appends to the checksum log, which makes the checksum of a write durable by the flush of its data.
// DESIGN.md, "The log", has the argument.

// logState says what the data file has behind the replica's bytes.
type logState = int32

const (
	logAbsent logState = iota // There is durably no valid log, and nothing is recorded.
	logUnread                 // There may be a log, so changes are recorded. It has yet to be read, or is being made.
	logKept                   // There is a log.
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
	// MayGrow reports whether a log may have a header, which lets it start small.
	MayGrow func() bool
}

// checksumLog has the changes of checksums that the checksum file may not have durably. Its records form numbered
// blocks. The last block is written again whenever it has grown, each time to another slot, so no write endangers an
// acknowledged record.
type checksumLog struct {
	host  LogHost
	state atomic.Int32 // a logState; it changes only under writing

	writing   ioMutex   // held during I/O on the log; it guards the next three fields
	inFlight  logBatch  // the blocks that are being written
	header    logHeader // zero until the log is read or made; it stays when the log is removed
	isDamaged bool      // a replay has found the log invalid, and it is not removed yet

	bytes       atomic.Int64 // how much space it takes
	isGrowthDue atomic.Bool  // the next WriteLog has to grow it, or else to begin a checkpoint

	isCheckpointing atomic.Bool
	checkpoints     sync.WaitGroup // waits for the checkpoint in the background

	mu         sync.Mutex  // guards the fields below; never held during I/O
	retryAt    time.Time   // no log is made before this time
	next       uint64      // the number of the block that is not full yet
	base       uint64      // the checksum file durably has the records of all blocks below this number
	pending    []logRecord // the records from block next on
	needed     LogPosition // the end of the records whose changes are complete
	aheadFrom  LogPosition // records that were made ahead of their writes count only from here on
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
		return max(s.log.bytes.Load(), f.Unit())
	}

	return s.log.bytes.Load()
}

// setHeader records what the disk has. The caller holds the lock writing.
func (l *checksumLog) setHeader(h logHeader) {
	l.header = h
	l.bytes.Store(h.size())
}

// LogPosition counts the records of the log.
type LogPosition uint64

// logRange says where the records of a write are. The zero value says that there are none.
type logRange struct{ from, end LogPosition }

// position returns the place of a pending record. The caller holds mu.
func (l *checksumLog) position(i int) LogPosition {
	return LogPosition(l.next*blockRecords) + LogPosition(i)
}

// append adds the records for the blocks of a part, and returns the position behind them. The caller holds mu.
func (l *checksumLog) append(part leafPart, sums *[leafSums]uint32) LogPosition {
	for from := part.from; from < part.to; {
		to := from + 1
		for to < part.to && sums[to] == sums[from] {
			to++
		}

		l.pending = append(l.pending, logRecord{uint32(part.leaf), uint8(from), uint8(to), sums[from]})
		from = to
	}

	return l.position(len(l.pending))
}

// record notes that the blocks of a part have got new checksums. It is called after their leaf was stored, so that no
// checkpoint passes a record which the file lacks.
func (s *Table) record(part leafPart, sums *[leafSums]uint32) {
	if !s.HasLog() {
		return
	}

	s.log.mu.Lock()
	defer s.log.mu.Unlock()

	s.log.needed = s.log.append(part, sums)
}

// recordRead is record for a reader, which may have raced with a write. That write's record has to be the last one.
func (s *Table) recordRead(part leafPart, sums *[leafSums]uint32) {
	s.record(part, sums)

	s.log.mu.Lock()
	defer s.log.mu.Unlock()

	s.log.aheadFrom = s.log.position(len(s.log.pending))
}

// confirm is called when the leaves of a write were stored. It has the next flush wait for the write's records. It
// returns false if there are none, or a checkpoint or another record may have passed them.
func (l *checksumLog) confirm(at logRange) bool {
	l.mu.Lock()
	defer l.mu.Unlock()

	if at.end == 0 || at.from < l.aheadFrom {
		return false
	}
	l.needed = max(l.needed, at.end)

	return true
}

// beginCheckpoint returns the number of the first block that may get more records.
func (s *Table) beginCheckpoint() uint64 {
	s.log.mu.Lock()
	defer s.log.mu.Unlock()

	s.log.aheadFrom = max(s.log.aheadFrom, s.log.position(0))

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
