package cluster

import (
	"bytes"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"path/filepath"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/ownfile"
)

// The journal is a write-ahead log: new Raft log entries become durable in it before they are checkpointed into bbolt
// (docs/dev/FORMATS.md, DESIGN.md). The file has a fixed size and is preallocated with zeros. So writing a record
// changes only the record's own sectors, and no metadata of the file system.
const (
	journalSize      = 4 << 20   // bytes of the file; the two halves are used in turn, one between two checkpoints
	maxJournalRecord = 256 << 10 // largest record in bytes; for larger ones bbolt is just as fast
	journalMagic     = "PMSJRNL\n"
	journalHead      = 36
	sector           = 512
)

// journal is the journal's file, open for appending records. A run is a series of records in one half of the file,
// which ends when its entries are checkpointed into bbolt. The log in bbolt stores the id of the current run (keySeal).
type journal struct {
	f               journalFile
	grain           int // writes must have a multiple of this many bytes
	journalPosition     // where the next record goes
	// The field other is the next run, in the other half of the file; other.n is 0 if no next run is prepared. The
	// first record of that run is already written, so a bbolt transaction may make it the current run. After a failed
	// transaction bbolt may refer to either run, so neither is overwritten until a transaction succeeds.
	other journalPosition
	// The field unsure is true after the write of a record, or a bbolt transaction, has failed. Nothing is appended
	// until a later transaction has succeeded, so that it is certain to which run bbolt refers.
	unsure bool
}

// journalFile is the open file. A write is durable when it returns.
type journalFile interface {
	io.WriterAt
	io.Closer
	Fd() uintptr
}

// journalPosition says where the next record of a run goes. A run is the series of journal records between two
// checkpoints.
type journalPosition struct {
	run  uint64 // random name of the run; the lowest bit says which half of the file it uses
	next int64  // offset in the file
	n    uint32 // number of the next record in the run
}

// newRun returns the start of a new run of journal records, with a random id. The run lies in the half of the file that
// the run with the given id does not use.
func newRun(other uint64) journalPosition {
	var b [8]byte
	rand.Read(b[:])
	run := binary.BigEndian.Uint64(b[:])&^1 | ^other&1
	return journalPosition{run: run, next: runOffset(run)}
}

func runOffset(run uint64) int64 { return int64(run&1) * journalSize / 2 }

// journalRecord is the unit of the journal: one write makes it durable.
type journalRecord struct {
	run     uint64
	n       uint32
	written uint64 // the number of this write among all durable writes of the catalog
	entries []encodedEntry
}

// encodedEntry is an encoded entry of the log.
type encodedEntry struct {
	index uint64
	bytes []byte
}

// size returns the length of a record in bytes, without the zeros that fill its last sector.
func (r journalRecord) size() int {
	n := journalHead + 4
	for _, e := range r.entries {
		n += 12 + len(e.bytes)
	}
	return n
}

// encode writes a record to the beginning of b, which must be large enough. It pads the record with zeros to a multiple
// of the parameter grain, and returns the padded length. The format is in docs/dev/FORMATS.md.
func (r journalRecord) encode(b []byte, grain int) int {
	size := (r.size() + grain - 1) / grain * grain
	out := append(b[:0], journalMagic...)
	out = binary.BigEndian.AppendUint64(out, r.run)
	out = binary.BigEndian.AppendUint32(out, r.n)
	out = binary.BigEndian.AppendUint64(out, r.written)
	out = binary.BigEndian.AppendUint32(out, uint32(size))
	out = binary.BigEndian.AppendUint32(out, uint32(r.size()))
	for _, e := range r.entries {
		out = binary.BigEndian.AppendUint64(out, e.index)
		out = binary.BigEndian.AppendUint32(out, uint32(len(e.bytes)))
		out = append(out, e.bytes...)
	}
	out = binary.BigEndian.AppendUint32(out, crc32.Checksum(out, crc32.MakeTable(crc32.Castagnoli)))
	clear(b[len(out):size])
	return size
}

// readRecord reads the record at the beginning of b. size is the distance to the next record in bytes. ok is false if
// there is no complete record.
func readRecord(b []byte) (r journalRecord, size int, ok bool) {
	if len(b) < journalHead+4 || string(b[:8]) != journalMagic {
		return r, 0, false
	}
	r.run, r.n = binary.BigEndian.Uint64(b[8:]), binary.BigEndian.Uint32(b[16:])
	r.written = binary.BigEndian.Uint64(b[20:])
	size, used := int(binary.BigEndian.Uint32(b[28:])), int(binary.BigEndian.Uint32(b[32:]))
	if size > len(b) || size%sector != 0 || used > size || used < journalHead+4 {
		return r, 0, false
	}
	end := used - 4
	if crc32.Checksum(b[:end], crc32.MakeTable(crc32.Castagnoli)) != binary.BigEndian.Uint32(b[end:]) {
		return r, 0, false
	}
	for rest := b[journalHead:end]; len(rest) > 0; {
		if len(rest) < 12 || binary.BigEndian.Uint32(rest[8:]) > uint32(len(rest)-12) {
			return r, 0, false
		}
		n := 12 + int(binary.BigEndian.Uint32(rest[8:]))
		r.entries = append(r.entries, encodedEntry{binary.BigEndian.Uint64(rest), bytes.Clone(rest[12:n])})
		rest = rest[n:]
	}
	return r, size, true
}

// readRun reads the records of a run from its half of the file. A torn last record was never acknowledged, and is
// ignored. A missing record means corruption in two cases: if a later record of the run is complete, or if it is the
// first record, which is written before bbolt refers to the run.
func readRun(b []byte, run uint64) (all []journalRecord, end int, err error) {
	all, end = readConsecutive(b, run)
	for at := end; at < len(b); at += sector {
		if string(b[at:min(at+8, len(b))]) != journalMagic {
			continue
		}
		if r, _, ok := readRecord(b[at:]); ok && r.run == run && r.n > uint32(len(all)) {
			return nil, 0, fmt.Errorf("the journal: %w: record %d is missing, but record %d is there", ErrCorrupt,
				len(all), r.n)
		}
	}
	if len(all) == 0 {
		return nil, 0, fmt.Errorf("the journal: %w: the records that the catalog refers to are missing", ErrCorrupt)
	}
	return all, end, nil
}

// readConsecutive reads the records of a run that follow each other without a gap from the beginning of b.
func readConsecutive(b []byte, run uint64) (all []journalRecord, end int) {
	for end < len(b) {
		r, size, ok := readRecord(b[end:])
		if !ok || r.run != run || r.n != uint32(len(all)) {
			break
		}
		all = append(all, r)
		end += size
	}
	return all, end
}

// lastWrite returns the catalog's write count as of the last record in b, which is one half of the journal. It returns
// 0 if b does not begin with a record. It reads only consecutive records from the beginning, because the rest contains
// client-controlled data, which could be crafted to look like a record.
func lastWrite(b []byte) uint64 {
	first, _, ok := readRecord(b)
	if !ok {
		return 0
	}
	all, _ := readConsecutive(b, first.run)
	if len(all) == 0 {
		return 0
	}
	return all[len(all)-1].written
}

// makeJournal makes the file with zeros, which contain no record. It replaces the file of an earlier catalog.
func makeJournal(path string) error {
	f, err := ownfile.CreateEmpty(path + ".new")
	if err != nil {
		return fmt.Errorf("making the journal: %w", err)
	}
	_, err = f.Write(make([]byte, journalSize))
	if err = errors.Join(err, f.Sync(), f.Close()); err == nil {
		err = ownfile.Commit(path)
	}
	if err != nil {
		return fmt.Errorf("making the journal: %w", errors.Join(err, ownfile.Remove(path+".new")))
	}
	return ownfile.SyncDir(filepath.Dir(path))
}

// openJournal opens the file for reading, and also for appending if the parameter write is true. It returns the file's
// content, too. It returns ErrCorrupt if the file is missing or too short.
func openJournal(path string, write bool) (*journal, []byte, error) {
	mode := os.O_RDONLY
	if write {
		mode = os.O_RDWR | syscall.O_DSYNC
	}
	j := &journal{grain: sector}
	f, err := ownfile.OpenFile(path, mode|syscall.O_DIRECT, 0)
	if err == nil {
		if j.grain = directIOAlignment(f); j.grain == 0 {
			f.Close()
		}
	}
	if errors.Is(err, syscall.EINVAL) || err == nil && j.grain == 0 {
		// Direct I/O is not possible, so the page cache is used. The cache may hold data whose write-back has failed.
		// So the cache is dropped, and the file is read from the disk.
		j.grain = sector
		if f, err = ownfile.OpenFile(path, mode, 0); err == nil {
			err = errors.Join(f.Sync(), unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED))
		}
	}
	switch {
	case errors.Is(err, os.ErrNotExist):
		return nil, nil, fmt.Errorf("the journal: %w: %w", ErrCorrupt, err)
	case err != nil:
		return nil, nil, fmt.Errorf("opening the journal: %w", err)
	}
	j.f = f
	b := block.Get(journalSize)
	if n, err := f.ReadAt(b, 0); err != nil {
		f.Close()
		if errors.Is(err, io.EOF) {
			return nil, nil, fmt.Errorf("the journal: %w: it has only %d bytes of %d", ErrCorrupt, n, journalSize)
		}
		return nil, nil, fmt.Errorf("reading the journal: %w", err)
	}
	return j, b, nil
}

// directIOAlignment returns the multiple of bytes in which the file can be written with direct I/O. It returns 0 if
// that is not possible or the kernel does not say.
func directIOAlignment(f *os.File) int {
	var st unix.Statx_t
	err := unix.Statx(int(f.Fd()), "", unix.AT_EMPTY_PATH, unix.STATX_DIOALIGN, &st)
	if err != nil || st.Mask&unix.STATX_DIOALIGN == 0 || st.Dio_mem_align > block.Align ||
		st.Dio_offset_align > block.Align {
		return 0
	}
	return int(max(st.Dio_offset_align, sector))
}

// fits tells whether a record with these entries is within maxJournalRecord, and has room in the current half of the
// journal.
func (j *journal) fits(all []encodedEntry) bool {
	size := int64(journalRecord{entries: all}.size() + j.grain)
	return size <= maxJournalRecord && j.next+size <= runOffset(j.run)+journalSize/2
}

// append writes entries durably to the journal, as one record. The caller must have checked with j.fits that there is
// room. After an error the entries may be on disk all the same. The current run then accepts no more records, because
// writes to those sectors may keep failing.
func (j *journal) append(all []encodedEntry, written uint64) error {
	err := j.writeRecord(&j.journalPosition, all, written)
	j.unsure = err != nil
	return err
}

// prepareNextRun begins a new run of records in the other half of the file, by writing an empty first record there. It
// does nothing if a next run is already prepared. The next bbolt transaction can then make it the current run.
func (j *journal) prepareNextRun(written uint64) error {
	if j.other.n > 0 {
		return nil
	}
	next := newRun(j.run)
	if err := j.writeRecord(&next, nil, written); err != nil {
		return err
	}
	j.other = next
	return nil
}

// writeRecord writes a record at the place p and advances p past it.
func (j *journal) writeRecord(p *journalPosition, all []encodedEntry, written uint64) error {
	r := journalRecord{p.run, p.n, written, all}
	b := block.Get(r.size() + j.grain)
	defer block.Put(b)
	size := r.encode(b, j.grain)
	if _, err := j.f.WriteAt(b[:size], p.next); err != nil {
		return fmt.Errorf("writing the journal: %w", err)
	}
	p.next += int64(size)
	p.n++
	return nil
}
