package undo

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// ErrMismatch is an ErrMedium that no retry can cure: the bytes that another replica supplies for a repair do not match
// the checksums in this replica's log.
var ErrMismatch = fmt.Errorf("%w: another replica's are not what was kept", ErrMedium)

// After one of these errors, a later attempt may succeed.
var (
	errInMaintenance = fmt.Errorf("%w: its log is being tidied", ErrMedium)
	errManySums      = fmt.Errorf("%w: %d others that were repaired wait for their sums", ErrMedium, maxNewSums)
	errIncomplete    = fmt.Errorf("%w: their log is not complete", ErrMedium)
)

const (
	// repairWait is how long a repair waits for a merge of logs to stop. The session with the leader waits meanwhile,
	// too.
	repairWait = 200 * time.Millisecond
	// maxNewSums bounds the number of entries whose new checksums are not in their tables yet. Each takes about 100
	// bytes of memory.
	maxNewSums = 1 << 16
)

// RepairSnapshot repairs old bytes with the bytes that another replica reads at the same snapshot point. b has whole
// blocks of 4096 bytes, the first of which is at off; only at the end of the point may a block be shorter. Blocks that
// can be read here are not changed. The error is ErrMedium if some blocks cannot be repaired now, because logs are
// being merged or their log is not complete. It is ErrMismatch if some can never be repaired.
func (l *Logs) RepairSnapshot(id ids.ID, b []byte, off int64) error {
	if off%blockSize != 0 {
		return fmt.Errorf("a repair at %d: %w", off, ErrRange)
	}
	l.mu.Lock()
	full := len(l.newSums) >= maxNewSums
	l.mu.Unlock()
	if full { // do not preempt Maintain, which has to write the pending checksums first
		return errManySums
	}
	defer l.opt.Wake() // a merge of logs has stopped, and has to begin again
	ctx, cancel := context.WithTimeout(context.Background(), repairWait)
	defer cancel()
	calm := l.maintenanceMu.preempt()
	err := l.maintenanceMu.lockWithin(ctx)
	calm()
	if err != nil {
		return errInMaintenance
	}
	defer l.maintenanceMu.Unlock()
	chain, err := l.chainOrError(id)
	if err = cmp.Or(l.Err(), err); err != nil {
		return err
	}
	n, size := int64(len(b)), chain[0].point.size
	if off < 0 || off > size-n || n%blockSize != 0 && off+n != size {
		return fmt.Errorf("a repair of %d bytes at %d of %d: %w", n, off, size, ErrRange)
	}
	m := snapshotRepair{l: l, s: l.reader(id), chain: chain, sums: map[chunkInLog]entry{}}
	defer m.s.closeFiles()
	for len(b) > 0 {
		n := min(int64(len(b)), Chunk-off%Chunk)
		if err := m.repairChunk(uint32(off/Chunk), b[:n], int(off%Chunk/blockSize)); err != nil {
			return err
		}
		b, off = b[n:], off+n
	}
	return m.finish()
}

// chunkInLog identifies the entry of a chunk in a log.
type chunkInLog struct {
	file  uint64 // the number of the log's file
	chunk uint32
}

// snapshotRepair is the state of a RepairSnapshot.
type snapshotRepair struct {
	l     *Logs
	s     *Snapshot
	chain []log
	sums  map[chunkInLog]entry // the entries whose checksums the repair has changed
	why   error                // why some blocks could not be repaired
}

// unreadableSum returns the checksum that a block gets if copy-on-write could not read it: see sumChunks.
var unreadableSum = sync.OnceValue(func() uint32 { return crcOf(make([]byte, blockSize)) ^ poisonMask })

// repairChunk repairs the old bytes of chunk p with b, which begins at the chunk's block number `first`. It does
// nothing if no log has the chunk: the snapshot then reads the live bytes, which are repaired separately.
func (m *snapshotRepair) repairChunk(p uint32, b []byte, first int) error {
	m.l.reads.Lock() // nobody must read bytes that are only partly repaired
	defer m.l.reads.Unlock()
	on, e, ok, err := m.s.firstEntry(m.chain, p)
	switch {
	case err != nil:
		return fmt.Errorf("%w: %w", ErrMedium, err)
	case !ok || e.slot == slotZeros:
		return nil
	}
	return m.repairEntry(&m.chain[on], e, b, first)
}

// repairEntry overwrites the corrupt blocks among an entry's old bytes with those in b. b begins at the chunk's block
// number `first`.
func (m *snapshotRepair) repairEntry(x *log, e entry, b []byte, first int) error {
	own, right := block.Get(Chunk), block.Get(blockSize)
	defer block.Put(own)
	defer block.Put(right)
	o, err := m.s.open(x)
	if err != nil {
		return err
	}
	readAll(o.f, own, int64(e.slot)*Chunk)
	sums := e.sums
	for i := first; len(b) > 0; i++ {
		n := copy(right, b)
		clear(right[n:])
		b = b[n:]
		switch {
		case matchesSum(e.sums[i], own[i*blockSize:][:blockSize]):
			continue
		case matchesSum(e.sums[i], right):
		case e.sums[i] == unreadableSum() && x.header.hasTable:
			sums[i] = x.header.sumOf(right)
		case e.sums[i] == unreadableSum():
			m.why = errIncomplete
			continue
		default:
			m.why = cmp.Or(m.why, ErrMismatch)
			continue
		}
		if err := o.f.WriteAt(right, int64(e.slot)*Chunk+int64(i)*blockSize); err != nil {
			return fmt.Errorf("%w: repairing old bytes: %w", ErrMedium, err)
		}
	}
	if sums != e.sums {
		e.sums = sums
		m.sums[chunkInLog{x.number, e.chunk}] = e
	}
	return nil
}

// finish makes the repaired bytes durable. Checksums that have changed are used from now on. Maintain writes them into
// the tables of the logs later, since that may take minutes. If the process dies before that, the same blocks are
// repaired again.
func (m *snapshotRepair) finish() error {
	for _, o := range m.s.files {
		if err := o.f.Flush(); err != nil {
			return fmt.Errorf("%w: repairing old bytes: %w", ErrMedium, err)
		}
	}
	m.l.mu.Lock()
	defer m.l.mu.Unlock()
	if len(m.l.newSums)+len(m.sums) > maxNewSums {
		return errManySums
	}
	maps.Copy(m.l.newSums, m.sums)
	return m.why
}

// withNewSums returns an entry with its new checksums, if a repair has changed them.
func (l *Logs) withNewSums(x *log, e entry) entry {
	if !slices.Contains(e.sums[:], unreadableSum()) {
		return e
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if y, ok := l.newSums[chunkInLog{x.number, e.chunk}]; ok {
		return y
	}
	return e
}

// writeNewSums writes the new checksums of repaired chunks into the table of a complete log. It writes a new table at
// the end of the file, and then makes the header refer to it. It stops early if it is preempted. The caller holds
// l.maintenanceMu.
func (l *Logs) writeNewSums(x *log) error {
	old := x.header.table
	if err := l.withFileToRead(x, "repairing a log's table", func(f *logFile) error {
		w := tableWriter{f: f, from: x.point.from, t: table{at: old.end}}
		end := old.end + (int64(old.leaves)*blockSize+Chunk-1)/Chunk*Chunk
		if err := l.disk.Extend(nameOf(x.number), end); err != nil {
			return err
		}
		c := tableCursor(f, x)
		var err error
		for err == nil {
			e, ok := c.peek()
			if !ok {
				break
			}
			c.skip()
			err = w.add(l.withNewSums(x, e))
			if l.maintenanceMu.isPreempted() {
				err = errPreempted
			}
		}
		if err = cmp.Or(f.unread, err); err == nil && c.corrupt && !x.entriesLost {
			err = l.setCorrupt(x)
		}
		if err == nil {
			err = w.end()
		}
		if err == nil {
			err = f.Flush()
		}
		if err != nil {
			return errors.Join(err, freeFrom(f, old.end))
		}
		w.t.end = end
		if err := l.replaceHeader(x, f, func(h *header) {
			h.table, h.tableCorrupt = w.t, false
		}); err != nil {
			return err
		}
		l.awaitReaders(nil) // a reader may still be using the old table
		return f.Zero(old.at, int64(old.leaves)*blockSize)
	}); errors.Is(err, errCorruptSkipped) {
		return nil
	} else if err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.forgetNewSums(x.number)
	return nil
}

// forgetNewSums forgets the new checksums for a log. The caller holds l.mu.
func (l *Logs) forgetNewSums(file uint64) {
	maps.DeleteFunc(l.newSums, func(at chunkInLog, _ entry) bool { return at.file == file })
}
