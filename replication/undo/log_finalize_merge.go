package undo

import (
	"cmp"
	"context"
	"errors"

	"github.com/pmsapp/pmsapp/internal/block"
)

// finalize writes the table of a complete log: its entries, sorted by chunk. Then it frees the sectors that stored the
// entries until then, and the space that the log did not use. The caller holds l.maintenanceMu.
func (l *Logs) finalize(x *log) error {
	return l.withFileToRead(x, "writing a log's table", func(f *logFile) error {
		s, err := scanLog(f, l.headerOf(x), false)
		if err = cmp.Or(f.unread, err); err != nil && !errors.Is(err, ErrCorrupt) {
			// ErrCorrupt does not abort: it means that no entry can be read, so the log gets an empty table.
			return err
		}
		list := s.sorted()
		if err := l.trim(x, f, s); err != nil { // Trim first: after a crash, nobody trims a log with a table.
			return err
		}
		w := tableWriter{f: f, from: x.point.from}
		var end int64
		if w.t.at, end, err = l.placeTable(x, f, s.list, int64(len(list))); err != nil {
			return err
		}
		for _, e := range list {
			if err := w.add(e); err != nil {
				return err
			}
		}
		if err := w.end(); err != nil {
			return err
		}
		if err := f.Flush(); err != nil {
			return err
		}
		w.t.end = end
		if err := l.replaceHeader(x, f, func(h *header) {
			h.hasTable, h.entriesLost, h.point, h.to, h.table = true, s.entriesLost, x.point, x.to, w.t
			if x.to == nowhere { // on the disk, "nowhere" is an id at which no log begins
				h.to = l.opt.NewID()
			}
		}); err != nil {
			return err
		}
		l.awaitReaders(nil) // a reader may still be using the sectors
		for g, step := x.header.geo, uint32(0); g.stepOffset(step) < end; step++ {
			if err := freeUnits(f, g.stepOffset(step), g.stepOffset(step)+int64(g.entries)*Chunk); err != nil {
				return err
			}
		}
		if !l.headerOf(x).key.IsZero() && end > unitOf(f.File) { // The last unit has former bytes.
			return freeFrom(f, end)
		}
		return freeUnitsFrom(f, end)
	})
}

// placeTable finds space after the old bytes for a table with this number of entries, and returns where it begins and
// ends. The table must not overwrite the sectors of entries, because the log is recovered from these after a crash.
func (l *Logs) placeTable(x *log, f File, list []entry, entries int64) (at, end int64, err error) {
	at, end = tablePlace(x.header.geo, list, entries)
	if size, err := f.Size(); err != nil || size >= end {
		return at, end, err
	}
	return at, end, l.disk.Extend(nameOf(x.number), end)
}

// tablePlace computes the offsets at which a table with this number of entries begins and ends, after the old bytes
// that list refers to. Unlike placeTable, it does not extend the file.
func tablePlace(g geometry, list []entry, entries int64) (at, end int64) {
	need := leavesOf(entries) * blockSize
	last := int64(g.entries) // the last slot that is used
	for _, e := range list {
		if e.slot != slotZeros {
			last = max(last, int64(e.slot))
		}
	}
	at = (last + 1) * Chunk
	step := uint32((at - Chunk - 1) / (int64(g.step) * Chunk))
	if at+need > g.stepOffset(step+1) {
		at = g.stepOffset(step+1) + int64(g.entries)*Chunk
	}
	return at, (at + need + Chunk - 1) / Chunk * Chunk
}

// mergeLogs merges two consecutive logs into the first. Chunks that only the second log stores are appended to the
// first file. Then the first file gets a table of all entries, and a header that links it to the successor of the
// second log. Writing that header is the commit point. After that, no log leads to the second one, and it is removed.
// A long merge returns at each checkpoint, and the next call continues it. The caller holds l.maintenanceMu.
func (l *Logs) mergeLogs(ctx context.Context, first, second *log) error {
	if l.maintenanceMu.isPreempted() {
		return errPreempted
	}
	l.mu.Lock()
	into := l.predecessors(second.point.from)
	l.mu.Unlock()
	if len(into) != 1 || into[0] != first { // an earlier task has changed the logs and then failed
		return nil
	}
	old := first.header.table
	j := logMerge{ctx: ctx, l: l, first: first, second: second}
	giveBack, hasSpace := j.borrowSpace()
	defer giveBack()
	if !hasSpace {
		return nil
	}
	if err := l.withFileToRead(first, "joining logs", func(f *logFile) error {
		return l.withFileToRead(second, "joining logs", func(from *logFile) error {
			j.f, j.from = f, from
			return j.run()
		})
	}); errors.Is(err, errCorruptSkipped) {
		return nil
	} else if err != nil {
		return err
	}
	if !j.isPartial() {
		if err := l.recycle(ctx, second); err != nil {
			return err
		}
	}
	// By now no reader uses the old table of the first log, because run or recycle has waited for all readers.
	if n := int64(old.leaves) * blockSize; n > 0 {
		return l.withFileToChange(first, "freeing an old table", func(f *logFile) error {
			return freeUnits(f, old.at, old.at+n)
		})
	}
	return nil
}

// logMerge is the state of a merge.
type logMerge struct {
	ctx           context.Context
	l             *Logs
	first, second *log
	f, from       *logFile     // the files of the two logs
	appended      *mergeBuffer // takes the chunks for f
	buf           []byte       // a buffer for one chunk

	left  int64      // how many entries of the second log are still to come
	work  int64      // how many old bytes were read since a checkpoint was last due
	pause checkpoint // the checkpoint that this pass ends with; zero: none was reached
	// endSlot limits this pass to the chunks below that slot of the second log, because space is short; 0: no limit.
	endSlot uint32
}

func (j *logMerge) run() error {
	l, first, second, f := j.l, j.first, j.second, j.f
	a, b := first.header.table, second.header.table
	if j.endSlot != 0 { // Otherwise a crash could bring the dropped point back, with some of its bytes freed.
		if err := l.endPoint(second, j.from); err != nil {
			return err
		}
	}
	// The new table is appended to the first file, followed by the bytes copied from the second. The file is extended
	// for the worst case, in which the logs have no chunk in common.
	w := tableWriter{f: f, from: first.point.from, t: table{at: a.end}}
	tableBytes := mergedTableBytes(a, b)
	if err := l.disk.Extend(nameOf(first.number), a.end+tableBytes+int64(b.entries)*Chunk); err != nil {
		return err
	}
	j.appended = newMergeBuffer(f.File, a.end+tableBytes)
	defer j.appended.release()
	stride := l.opt.mergeStride(tableBytes)
	j.left, j.buf = int64(b.entries), block.Get(Chunk)
	defer block.Put(j.buf)
	one, other := tableCursor(f, first), tableCursor(j.from, second)
	err := merge(one, other, func(x, y *entry) error {
		if err := j.check(one, other); err != nil {
			return err
		}
		switch {
		case j.ctx.Err() != nil: // a merge may take minutes; the next Maintain resumes it
			return context.Cause(j.ctx)
		case l.maintenanceMu.isPreempted():
			return errPreempted
		}
		e, err := j.choose(x, j.admit(j.withinPass(x, y), stride))
		if e == nil || err != nil {
			return err
		}
		return w.add(*e)
	})
	if err == nil {
		err = j.check(one, other)
	}
	if err == nil {
		err = j.appended.writeAll()
	}
	if err == nil {
		err = w.end()
	}
	if err == nil {
		err = f.Flush()
	}
	if err != nil {
		return errors.Join(err, freeFrom(f, a.end))
	}
	w.t.end = j.appended.end()
	l.mu.Lock()
	index := first.indexed
	inheritsProof := second.provesUnwritten() && !second.entriesLost && first.point.size <= second.point.size
	l.mu.Unlock()
	if err := l.replaceHeader(first, f, func(h *header) {
		h.table, h.tableCorrupt, h.checkpoint = w.t, false, j.pause
		h.hasHashes = h.hasHashes || second.header.hasHashes
		if !j.isPartial() {
			h.to = second.to
			h.point.isVerified = h.point.isVerified || inheritsProof
		}
	}); err != nil {
		return err
	}
	l.mu.Lock()
	first.freedFor, second.freedFor = nowhere, nowhere // the first log has more entries now
	if index == second.indexed {
		first.indexed = index // all of them are in the index already
	}
	l.mu.Unlock()
	if j.isPartial() {
		l.awaitReaders(nil) // from now on the second log may lose what was copied
	}
	if err := freeUnitsFrom(f, w.t.end); err != nil || j.endSlot == 0 {
		return err
	}
	return j.freeCopiedSlots()
}

// check returns an error if the merge must stop, because a part of either table was unreadable or corrupt. If the first
// log has lost entries anyway, a corrupt table is no reason to stop.
func (j *logMerge) check(one, other *cursor) error {
	err := cmp.Or(j.f.unread, j.from.unread)
	switch {
	case err != nil || j.first.entriesLost:
		return err
	case one.corrupt:
		return j.l.setCorrupt(j.first)
	case other.corrupt:
		return j.l.setCorrupt(j.second)
	}
	return nil
}

// choose returns the entry that the merged log gets for a chunk, or nil if it gets none. x is the entry of the first
// log and y that of the second; either or both may be nil.
func (j *logMerge) choose(x, y *entry) (*entry, error) {
	if y != nil {
		*y = j.l.withNewSums(j.second, *y)
	}
	if x != nil {
		*x = j.l.withNewSums(j.first, *x)
		var err error
		if y != nil && mayHaveSameBytes(x, y) && int64(x.chunk)*Chunk >= mergedBelow(j.first, j.second) {
			j.work += Chunk
			_, err = repairFromDuplicate(j.f, j.from, x, y, j.buf)
		}
		return x, err
	}
	if y == nil || j.first.entriesLost { // the first log may have had an entry for the chunk, which takes precedence
		return nil, nil
	}
	return y, j.copy(y)
}

// copy copies the old bytes of an entry to the end of the first file. If a block is corrupt, its checksum does not
// match there either, so it remains unreadable.
func (j *logMerge) copy(e *entry) error {
	if e.slot == slotZeros {
		return nil
	}
	readAll(j.from, j.buf, int64(e.slot)*Chunk)
	if j.from.unread != nil {
		return j.from.unread
	}
	slot, err := slotAt(j.appended.end())
	if err != nil {
		return err
	}
	e.slot = slot
	j.work += Chunk
	return j.appended.add(j.buf)
}

// repairFromDuplicate repairs the old bytes of a chunk in the file f of the first of two logs. That is possible if both
// logs have saved the same bytes, and the second log's copy is intact. Such a pair exists if a process died before its
// last run was durable. x is the entry of the first log, y that of the second, and buf has space for one chunk.
//
// It goes block by block, because a block that was unreadable when it was saved matches in neither log.
func repairFromDuplicate(f, from *logFile, x, y *entry, buf []byte) (written bool, err error) {
	if !mayHaveSameBytes(x, y) || x.slot == slotZeros || y.slot == slotZeros {
		return false, nil
	}

	var torn []int

	isRead := readAll(f, buf, int64(x.slot)*Chunk)
	for i, sum := range x.sums {
		if sum != unreadableSum() && (!isRead || !matchesSum(sum, buf[i*blockSize:][:blockSize])) {
			torn = append(torn, i)
		}
	}

	if len(torn) == 0 {
		return false, nil
	}

	readAll(from, buf, int64(y.slot)*Chunk)

	for _, i := range torn {
		b := buf[i*blockSize:][:blockSize]
		if !matchesSum(x.sums[i], b) || !matchesSum(y.sums[i], b) {
			err = cmp.Or(err, from.unread) // nil: neither log has the bytes
			continue
		}

		written = true
		err = cmp.Or(err, f.WriteAt(b, int64(x.slot)*Chunk+int64(i)*blockSize))
	}

	return written, err
}

// tableCursor returns a cursor that goes through the table of a log.
func tableCursor(f *logFile, x *log) *cursor {
	return &cursor{r: newTableReader(f, x.point.from, x.header.table), file: f}
}
