package undo

import (
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// header describes a log, and is stored at the beginning of its file. There are two blocks for it, which are written
// alternately. If both are valid, the one with the higher count is the header.
type header struct {
	count uint64   // the number of headers that were written to this file, from 1
	file  uint64   // the file's number
	geo   geometry // how the file is divided
	key   ids.ID   // scrambles the rest of the file; zero: it is not scrambled

	// hasHashes says that new checksums include a hash, and that any others may. Older programs cannot check these.
	hasHashes bool

	// hasTable says that the log is complete and has a table. Then point, to and table are set here. Before that, the
	// sectors of entries have this information. An unfinished copy sets them along with its checkpoint.
	hasTable    bool
	entriesLost bool // some entries were lost before the table was written: see log.entriesLost
	// tableCorrupt says that some of the table cannot be read. Older versions of the program ignore this, and notice
	// the corruption themselves.
	tableCorrupt bool
	point        startPoint // the snapshot point at which the log begins
	// to is the snapshot point at which the next log begins; if there is no next log, an id at which no log begins.
	to    ids.ID
	table table

	// lineage and index identify the catalog command that made the snapshot point a snapshot: the lineage of its
	// catalog, and its index in the Raft log. They are zero if there was none.
	lineage ids.ID
	index   uint64

	checkpoint checkpoint
}

// checkpoint says how far the long work on a log has come: its copy from another replica if it has no table, and
// otherwise the merge of the next log into it. Zero means that there is nothing to resume.
type checkpoint struct {
	next int64 // the offset in the replica below which the work is done
	// For a merge, these are the number and table.end of the next log, which identify the table that was merged.
	file uint64
	end  int64
}

// table says where the entries of a complete log are in its file.
type table struct {
	at      int64  // the offset of the table, in bytes
	leaves  uint32 // the number of blocks
	entries uint32 // the number of entries
	end     int64  // the end of the used part of the file, in bytes
}

func (h *header) encode() []byte {
	b := make([]byte, blockSize)
	binary.BigEndian.PutUint64(b[16:], h.count)
	binary.BigEndian.PutUint32(b[24:], h.geo.step)
	binary.BigEndian.PutUint32(b[28:], h.geo.entries)
	for i, set := range []bool{h.hasTable, h.entriesLost, h.point.continuation, h.tableCorrupt, h.point.isVerified} {
		if set {
			b[32+i] = 1
		}
	}
	copy(b[40:], h.point.from[:])
	copy(b[56:], h.point.before[:])
	copy(b[72:], h.to[:])
	binary.BigEndian.PutUint64(b[88:], uint64(h.point.size))
	binary.BigEndian.PutUint64(b[96:], uint64(h.table.at))
	binary.BigEndian.PutUint32(b[104:], h.table.leaves)
	binary.BigEndian.PutUint32(b[108:], h.table.entries)
	binary.BigEndian.PutUint64(b[112:], uint64(h.table.end))
	copy(b[120:], h.lineage[:])
	binary.BigEndian.PutUint64(b[136:], h.index)
	binary.BigEndian.PutUint64(b[144:], h.file)
	binary.BigEndian.PutUint64(b[152:], uint64(h.checkpoint.next))
	binary.BigEndian.PutUint64(b[160:], h.checkpoint.file)
	binary.BigEndian.PutUint64(b[168:], uint64(h.checkpoint.end))
	copy(b[176:], h.key[:])

	switch {
	case h.hasHashes:
		seal(b, magicHead, hashedVersion)
	case h.key.IsZero():
		seal(b, magicHead, plainVersion)
	default:
		seal(b, magicHead, scrambledVersion)
	}

	return b
}

func decodeHeader(b []byte) (h header, err error) {
	if err := check(b, magicHead, hashedVersion); err != nil {
		return h, err
	}
	h = header{count: binary.BigEndian.Uint64(b[16:]), hasTable: b[32] == 1, entriesLost: b[33] == 1,
		tableCorrupt: b[35] == 1,
		geo:          geometry{binary.BigEndian.Uint32(b[24:]), binary.BigEndian.Uint32(b[28:])},
		index:        binary.BigEndian.Uint64(b[136:]), file: binary.BigEndian.Uint64(b[144:])}
	h.point = startPoint{from: ids.ID(b[40:56]), before: ids.ID(b[56:72]), continuation: b[34] == 1,
		isVerified: b[36] == 1, size: int64(binary.BigEndian.Uint64(b[88:]))}
	copy(h.to[:], b[72:])
	copy(h.lineage[:], b[120:])
	if version := binary.BigEndian.Uint32(b[8:]); version >= scrambledVersion {
		h.key, h.hasHashes = ids.ID(b[176:192]), version == hashedVersion
	}
	h.table = table{at: int64(binary.BigEndian.Uint64(b[96:])), leaves: binary.BigEndian.Uint32(b[104:]),
		entries: binary.BigEndian.Uint32(b[108:]), end: int64(binary.BigEndian.Uint64(b[112:]))}
	h.checkpoint = checkpoint{next: int64(binary.BigEndian.Uint64(b[152:])), file: binary.BigEndian.Uint64(b[160:]),
		end: int64(binary.BigEndian.Uint64(b[168:]))}
	if h.count == 0 || !h.geo.valid() || h.hasTable && !h.describesTable() {
		return h, fmt.Errorf("%w: the numbers of a head cannot be right", ErrCorrupt)
	}
	return h, nil
}

// describesTable reports whether the fields point, to and table are set, and can be right.
func (h *header) describesTable() bool {
	t := h.table
	return !h.point.from.IsZero() && !h.to.IsZero() && h.point.size > 0 && h.point.size <= maxSize &&
		t.at >= Chunk && t.at%blockSize == 0 && t.at <= 1<<56 && t.end%Chunk == 0 &&
		t.end >= t.at+int64(t.leaves)*blockSize && int64(t.entries) <= int64(t.leaves)*perLeaf && t.entries >= t.leaves
}

// readHeader returns the header of a file, or an error if there is no valid one. A header that names another file is
// not valid. The boolean result is true if the two header blocks differ, so that only one block stores the current
// header.
func readHeader(f File, file uint64) (h header, one bool, err error) {
	b := make([]byte, 2*blockSize)
	readAll(f, b, 0)
	var heads [2]header
	var errs [2]error
	for i := range heads {
		heads[i], errs[i] = decodeHeader(b[i*blockSize:][:blockSize])
		if errs[i] == nil && heads[i].file != file {
			errs[i] = fmt.Errorf("%w: it has the head of another file", ErrCorrupt)
		}
		if errs[i] != nil {
			heads[i] = header{}
		}
	}
	h, other := heads[0], heads[1]
	if other.count > h.count {
		h, other = other, h
	}
	if h.count == 0 || errors.Is(errs[0], ErrVersion) || errors.Is(errs[1], ErrVersion) {
		return h, false, errors.Join(errs[0], errs[1])
	}
	other.count = h.count
	return h, other != h, nil
}

// writeBothHeaders writes a header to both blocks, durably. Nothing may depend on a new header before that. If only one
// block had it and was then corrupted, the old header in the other block would count again.
func writeBothHeaders(f File, h *header) error {
	if err := writeHeader(f, h); err != nil {
		return err
	}
	return writeHeader(f, h)
}

// writeHeader writes a header over the older one, durably. If that fails, the next attempt writes to the same block
// again, so that the other block stays intact.
func writeHeader(f File, h *header) error {
	next := *h
	next.count++
	if err := f.WriteAt(next.encode(), int64(next.count%2)*blockSize); err != nil {
		return err
	}
	if err := f.Flush(); err != nil {
		return err
	}
	*h = next
	return nil
}

// headerRetryAfter is the backoff after a failed write of a header. Each failed attempt may cause all replicas on the
// disk to be opened again (replica/vfs/DESIGN.md, "A flush that fails").
const headerRetryAfter = time.Hour

// isUnwritable reports whether a block of a log's header could not be written recently. The caller holds l.mu.
func (l *Logs) isUnwritable(x *log) bool {
	_, ok := l.unwritable[x.number]
	return ok
}

// headerOf returns the current header of a log.
func (l *Logs) headerOf(x *log) header {
	l.mu.Lock()
	defer l.mu.Unlock()
	return x.header
}

// replaceHeader changes the header of a log, writes it, and uses it from then on. If some of the file f cannot be read
// at present, nothing is changed. If the write fails, it is not known which header is on the disk, and the logs have to
// be opened again. The caller holds l.maintenanceMu.
func (l *Logs) replaceHeader(x *log, f *logFile, change func(*header)) error {
	if f.unread != nil {
		return f.unread
	}
	l.headerMu.Lock()
	defer l.headerMu.Unlock()
	h := l.headerOf(x)
	change(&h)
	err := writeBothHeaders(f, &h)
	l.mu.Lock()
	defer l.mu.Unlock()
	if err != nil {
		l.err = errors.Join(l.err, err)
		return err
	}
	x.oneHeader = false
	if x.header.table != h.table {
		x.indexed = nil
	}
	x.header = h
	if h.hasTable {
		x.to, x.entriesLost, x.index = h.to, h.entriesLost, nil
	}
	return nil
}

// rewriteHeader restores the redundancy of a log's header when only one of the two header blocks is current. If the
// write fails, the log stays in use with that one block, and the write is not retried before headerRetryAfter. The
// failure is returned only if the other block holds a valid but outdated header. The caller holds l.maintenanceMu.
func (l *Logs) rewriteHeader(x *log, f *logFile) error {
	l.headerMu.Lock()
	defer l.headerMu.Unlock()
	h := l.headerOf(x)
	b := make([]byte, blockSize)
	unread := f.File.ReadAt(b, int64((h.count+1)%2)*blockSize)
	other, bad := decodeHeader(b)
	other.count = h.count
	differs := unread == nil && bad == nil && other != h
	l.mu.Lock()
	unwritable := l.isUnwritable(x)
	l.mu.Unlock()
	var err error
	if differs || !unwritable {
		if err = writeBothHeaders(f, &h); err != nil && differs {
			return err
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if err != nil {
		l.unwritable[x.number] = time.Now()
	}
	x.oneHeader, x.header.count = false, h.count
	return nil
}
