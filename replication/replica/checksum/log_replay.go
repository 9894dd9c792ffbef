package checksum

import (
	"cmp"
	"maps"
	"slices"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/replication/replica/vfs"
)

// This file reads the checksum log that a former process has left.

// firstLogBlock is the lowest number of a block with records.
const firstLogBlock uint64 = 1

// leafRecords has records by the number of their leaf, in the order of the log.
type leafRecords map[int64][]logRecord

// OpenLog is called after AddHints. If there are hints, it replays the log, which makes them durable ones. Otherwise
// nothing depends on the log before the first write, which takes it over.
func (s *Table) OpenLog(host LogHost) error {
	s.log.writing.Lock()
	defer s.log.writing.Unlock()

	s.log.host = host

	start := logStart(s.size)
	fileSize, err := host.Data.Size()
	if err != nil || fileSize <= start {
		return err
	}

	// A process may have died before its removal of the log was durable.
	has, err := host.Data.Extents(start, fileSize)
	if err == nil && len(has) == 0 {
		return host.Data.Flush()
	}
	s.log.bytes.Store(block.TotalLen(has))

	if s.isRecreated {
		return s.removeLog()
	}

	s.log.state.Store(logUnread)
	if s.isInherited || !s.hasHints() {
		return nil
	}

	// A dead process may have left the checksum of an unfinished write in the page cache. Readers will rely on it.
	s.dirty.Store(s.File != nil)
	_ = s.Sync() // A failure disables the file.

	// What is left of a damaged log makes better hints, but nobody may take them for durable ones. If the log cannot be
	// removed now, the first flush tries again.
	records, isIntact := s.readLog()
	s.log.isDamaged = !isIntact
	if isIntact || s.removeLog() == nil {
		s.replay(records)
	}
	s.areHintsDurable = isIntact

	return nil
}

// ReadLogOffline is OpenLog for a reader that changes nothing.
func (s *Table) ReadLogOffline(data vfs.File) {
	s.log.host.Data = data
	s.offlineRecords, _ = s.readLog()
	s.log.state.Store(logAbsent)
}

func (s *Table) readLogHeader() (h logHeader, isIntact bool) {
	b := block.Get(vfs.BlockSize)
	defer block.Put(b)

	if s.log.host.Data.ReadAt(b, logStart(s.size)) != nil {
		clear(b)
	}

	return decodeLogHeader(b, s.volume, s.size)
}

// readLog returns the records that are not obsolete. If all sectors are valid, the log is kept, and new records follow
// these.
func (s *Table) readLog() (records leafRecords, isIntact bool) {
	h, isIntact := s.readLogHeader()

	b := block.Get(int(h.size()))
	defer block.Put(b)

	if s.log.host.Data.ReadAt(b, logStart(s.size)) != nil {
		return nil, false
	}

	base, next := firstLogBlock, firstLogBlock
	newest := map[uint64]logSector{}
	slotOf := map[uint64]int{}

	for at := 0; at < len(b); at += logSectorSize {
		sector, err := decodeLogSector(b[at:][:logSectorSize], s.volume)
		isIntact = isIntact && err == nil && sector.generation <= h.generation
		if sector.generation != h.generation {
			continue
		}

		base, next = max(base, sector.base), max(next, sector.block()+1)

		if len(sector.records) > len(newest[sector.number].records) {
			newest[sector.number], slotOf[sector.number] = sector, at/vfs.BlockSize
		}
	}

	records = leafRecords{}
	lastBlocks := make([]uint64, h.slots) // for each slot, the last block for which it is needed

	for _, number := range slices.Sorted(maps.Keys(newest)) {
		sector := newest[number]
		lastBlocks[slotOf[number]] = sector.block()

		for _, r := range sector.records {
			if sector.block() >= base && int64(r.leaf) < leavesOf(s.size) {
				records[int64(r.leaf)] = append(records[int64(r.leaf)], r)
			}
		}
	}

	if isIntact {
		s.resumeLog(h, base, next, lastBlocks)
	}

	return records, isIntact
}

// resumeLog prepares the next write to an intact log. The former records stay until a checkpoint has passed them.
func (s *Table) resumeLog(h logHeader, base, next uint64, lastBlocks []uint64) {
	l := &s.log
	l.setHeader(h)

	l.mu.Lock()
	defer l.mu.Unlock()

	l.state.Store(logKept)
	l.base, l.next = base, next
	l.needed = l.position(len(l.pending))

	for slot := h.firstSlot(); slot < h.slots; slot++ {
		if last := lastBlocks[slot]; last < base {
			l.free = append(l.free, slot)
		} else {
			l.full = append(l.full, fullSlot{slot, last})
		}
	}
	slices.SortFunc(l.full, func(a, b fullSlot) int { return cmp.Compare(a.block, b.block) })
}

// replay brings the hints up to date. All other checksums were flushed when their regions became clean.
func (s *Table) replay(records leafRecords) {
	leaves := slices.DeleteFunc(slices.Sorted(maps.Keys(records)), func(i int64) bool {
		return !s.HasHints(i*LeafSpan, (i+1)*LeafSpan)
	})

	for _, i := range leaves {
		s.Prefetch(i*LeafSpan, LeafSpan)
	}

	for _, i := range leaves {
		m := s.LeafLock(i)
		m.Lock()

		var l leaf
		state, _ := s.loadWithState(i, &l)

		// An unchanged leaf is written, too: after a failed flush it may be only in the page cache.
		l.apply(records[i], state.hints)
		l.mayHaveHashes = true
		s.store(i, &l, state)

		m.Unlock()
	}
}

// apply gives those blocks of a leaf that are among the hints the checksums of some records.
func (l *leaf) apply(records []logRecord, hints blockSet) {
	for _, r := range records {
		for k := int(r.from); k < int(r.to); k++ {
			if hints.has(k) {
				l.sums[k] = r.sum
			}
		}
	}
}
