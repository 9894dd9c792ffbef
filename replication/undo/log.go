package undo

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// log is one undo log. Its file stores the old bytes of the chunks that changed between one snapshot point and the
// next. We say that the log "leads to" the next point: a reader of a point searches the log which begins there, then
// the log which begins at the next point, and so on. What is in none of these logs is read from the live bytes.
//
// Logs.mu guards the fields. Only Maintain changes header and point, so these may also be read while Logs.maintenanceMu
// is held.
type log struct {
	// number is the number of the file, higher for newer logs. It is 0 while there is no file, because nothing has
	// changed yet.
	number uint64
	point  startPoint // the snapshot point at which the log begins
	to     ids.ID     // the snapshot point at which the next log begins; nowhere: there is none, or it is not known
	header header     // what the header of the file says

	retention    retention    // whether the snapshot point is still needed
	tableProblem tableProblem // problems that readers have had with the table since Maintain last read all of it

	// blocksCopy says that the dropped snapshot point is to be copied from another replica again, so the merge that
	// removes this log must not wait (mergeWaits).
	blocksCopy bool

	// freedSlots is the slot below which passes of a merge have moved all chunks to the preceding log. spaceRetryAt is
	// until when that merge waits for space; it is zero if it never had to (log_merge_space.go).
	freedSlots   uint32
	spaceRetryAt time.Time

	// unflushed says that a former process has written the log, and may have died before it flushed the last run.
	unflushed bool
	// oneHeader says that only one of the two blocks for headers has the current header. Maintain rewrites the other
	// block.
	oneHeader bool
	// entriesLost says that some entries cannot be read. So if the log has no entry for a chunk, the chunk may have
	// changed all the same.
	entriesLost bool

	// index maps each chunk to the position of its first entry, as long as the log has no table. It is nil if the
	// entries were not read yet. Only the index of the newest log grows.
	index map[uint32]entryPosition
	// freedFor is set when Maintain has freed this log's duplicates of chunks that the preceding log also stores
	// (freeDuplicates). It is the snapshot point of the preceding log. It is zero if nothing was freed.
	freedFor  ids.ID
	checkedAt time.Time // when this process last read the whole table to see whether it is corrupt
	// indexed is the in-memory index for reads of clones (clone_index.go), if it includes all chunks of the log's
	// current table. Otherwise it is nil.
	indexed *chunkSet
}

// nowhere is the value of log.to if the log leads to no other one, or if that is not known.
var nowhere ids.ID

// retention says whether the snapshot point at which a log begins is still needed.
type retention uint8

const (
	wanted retention = iota // the snapshot point is listed by Points, and can be read
	hidden                  // the snapshot point was dropped, but clones read it: it is not listed, and can be read
	// If the snapshot point was dropped, Maintain merges the log into the one before it, or removes it.
	dropped
	ended      // the header says, or may say, that the log leads nowhere: Maintain removes it
	unopenable // the file could not be opened, and was given up: Maintain removes the log
)

// drop records that the snapshot point is not needed any more.
func (x *log) drop() { x.retention = max(x.retention, dropped) }

// isWanted reports whether the log begins at a snapshot point that is still needed. It returns false for a continuation
// log, which only extends its predecessor in another file.
func (x *log) isWanted() bool { return x.retention <= hidden && !x.point.continuation }

// tableProblem records which problems readers have had with the table of a log.
type tableProblem uint8

const (
	tableFine       tableProblem = iota
	tableUnreadable              // some of it could not be read; Maintain finds out whether it is corrupt
	tableCorrupt                 // some of it was read and is corrupt
)

// isCorrupt reports whether some entries of the log are lost. The caller holds l.mu.
func (x *log) isCorrupt() bool {
	return x.entriesLost || x.header.tableCorrupt || x.tableProblem == tableCorrupt
}

// needsCheck reports whether Maintain has to read the table to find out whether it is corrupt. The caller holds l.mu.
func (x *log) needsCheck() bool {
	return x.header.hasTable && (x.tableProblem != tableFine || x.header.tableCorrupt &&
		time.Since(x.checkedAt) > recheckAfter)
}

// entryPosition says where an entry is in the file: sector number * perSector + index in the sector. The highest bit is
// set if the chunk was all zeros.
type entryPosition uint32

// positionOf returns the entryPosition for the entry e that is stored at position at. It sets the highest bit if the
// chunk was all zeros.
func positionOf(e *entry, at uint32) entryPosition {
	if e.slot == slotZeros {
		return entryPosition(at | 1<<31)
	}
	return entryPosition(at)
}

func (p entryPosition) sector() uint32 { return uint32(p) &^ (1 << 31) / perSector }
func (p entryPosition) number() int    { return int(uint32(p) &^ (1 << 31) % perSector) }

// zeros returns slotZeros if the chunk was all zeros, and 0 if the log has bytes for it.
func (p entryPosition) zeros() uint32 {
	if p>>31 != 0 {
		return slotZeros
	}
	return 0
}

// byNumber sorts logs by age, the oldest first. A log without a file (number 0) is the newest.
func byNumber(a, b *log) int { return cmp.Compare(a.number-1, b.number-1) }

// Prefix is the beginning of the names of all files of logs.
const Prefix = "undo."

// copiedBit is set in the numbers of logs that were copied from another replica. These are numbered separately. The
// newest of the replica's own logs leads to the live bytes, but a copied log never does, so it must not seem to be the
// newest.
const copiedBit = 1 << 63

// copiedInfix follows Prefix in the names of files that were copied from another replica.
const copiedInfix = "in."

// nameOf returns the name of a log's file.
func nameOf(number uint64) string {
	if number&copiedBit != 0 {
		return Prefix + copiedInfix + strconv.FormatUint(number&^copiedBit, 10)
	}
	return Prefix + strconv.FormatUint(number, 10)
}

// numberOf returns the number in the name of a file, and whether the file is a log.
func numberOf(name string) (uint64, bool) {
	rest, ok := strings.CutPrefix(name, Prefix)
	if !ok {
		return 0, false
	}
	rest, in := strings.CutPrefix(rest, copiedInfix)
	n, err := strconv.ParseUint(rest, 10, 63)
	if n == 0 || err != nil {
		return 0, false
	}
	if in {
		n |= copiedBit
	}
	return n, nameOf(n) == name
}

// scanResult is the result of reading the sectors of entries of a log.
type scanResult struct {
	point       startPoint // the snapshot point at which the log begins; zero: nothing was written to it
	list        []entry    // the entries in the order in which they were written
	at          []uint32   // the position of each entry, without the highest bit
	entriesLost bool       // entries are missing that a snapshot may need
}

// scanLog reads the entries of a log without a table. The log was written in runs, each of them after the one before
// was durable. So a crash can leave missing sectors only in the last run. That run was then not durable, so no write
// has overwritten its chunks. Anything else that is missing or cannot be read is corruption. With pointOnly, scanLog
// returns as soon as it knows at which snapshot point the log begins.
func scanLog(f File, h header, pointOnly bool) (s scanResult, err error) {
	g := h.geo
	size, err := f.Size()
	if err != nil {
		return s, err
	}
	b := block.Get(int(g.entries) * Chunk)
	defer block.Put(b)
	var run, gap uint32 // the last run that was read, and the run in which sectors are missing
	next := uint32(0)   // the number of entries so far, including those that are missing
	unread := false     // some sectors cannot be read
	for step := uint32(0); g.stepOffset(step+1) <= size; step++ {
		if !readAll(f, b, g.stepOffset(step)) {
			unread = true
		}
		for i := range g.sectors() {
			raw := b[i*sectorSize:][:sectorSize]
			if block.IsZero(raw) {
				continue
			}
			number := step*g.sectors() + i
			x, err := decodeSector(raw, h.file, number)
			if err == nil && slices.ContainsFunc(x.list, func(e entry) bool {
				return e.slot != slotZeros && int64(e.slot) >= size/Chunk
			}) {
				err = ErrCorrupt
			}
			switch {
			case err != nil:
				s.entriesLost = true
				continue
			case s.point.from.IsZero():
				s.point = x.point
				if pointOnly {
					return s, nil
				}
			case x.point != s.point || x.first < next || x.run < run:
				s.entriesLost = true
				continue
			}
			if x.first > next {
				if gap != 0 && gap != x.run || x.start > next {
					s.entriesLost = true // the gap is in an earlier run
				}
				gap = x.run
			}
			run, next = x.run, x.first+uint32(len(x.list))
			for k, e := range x.list {
				s.list, s.at = append(s.list, e), append(s.at, number*perSector+uint32(k))
			}
		}
	}
	if gap != 0 && gap != run {
		s.entriesLost = true
	}
	if pointOnly && unread && !s.entriesLost && f.ReadAt(b[:blockSize], g.stepOffset(0)) == nil &&
		block.IsZero(b[:sectorSize]) {
		return s, nil // the first run begins in the first sector, which is blank: the log is empty
	}
	s.entriesLost = s.entriesLost || unread
	if s.point.from.IsZero() && s.entriesLost {
		return s, fmt.Errorf("%w: no entry of it can be read", ErrCorrupt)
	}
	return s, nil
}

// readAll reads all blocks of b that can be read, and fills the others with zeros. It returns whether all could be
// read.
func readAll(f File, b []byte, off int64) (all bool) {
	all = true
	if f.ReadAt(b, off) == nil {
		return all
	}
	for at := 0; at < len(b); at += blockSize {
		if f.ReadAt(b[at:at+blockSize], off+int64(at)) != nil {
			clear(b[at : at+blockSize])
			all = false
		}
	}
	return all
}

// firstPositions returns the position of the first entry of each chunk. Later entries of the same chunk do not count.
func (s *scanResult) firstPositions() map[uint32]entryPosition {
	index := make(map[uint32]entryPosition, len(s.list))
	for i, e := range s.list {
		if _, ok := index[e.chunk]; !ok {
			index[e.chunk] = positionOf(&s.list[i], s.at[i])
		}
	}
	return index
}

// sorted returns the first entry of each chunk, in ascending order of the chunks.
func (s *scanResult) sorted() []entry {
	list := slices.Clone(s.list)
	slices.SortStableFunc(list, func(a, b entry) int { return cmp.Compare(a.chunk, b.chunk) })
	return slices.CompactFunc(list, func(a, b entry) bool { return a.chunk == b.chunk })
}
