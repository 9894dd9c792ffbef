package undo

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"syscall"
)

// commit removes the entries that compare has found, and frees their space. It goes from the newest log to the oldest,
// so that no entry ever disappears before those that it hides. If the parameter isWhole is true, it also frees the
// space that an interrupted pruning has left. The caller holds l.maintenanceMu.
func (p *Pruning) commit(ctx context.Context, isWhole bool) error {
	if err := p.checkGraph(); err != nil {
		return err
	}

	for i := len(p.graph) - 1; i >= 0; i-- {
		x, pruned := &p.graph[i], p.pruned[i]
		if pruned.count == 0 && !isWhole {
			continue
		}

		err := p.l.withFileToRead(x.log, "pruning a log", func(f *logFile) error {
			return p.l.pruneLog(ctx, x.log, f, pruned, isWhole)
		})
		if err != nil {
			return err
		}
	}

	for i := range p.graph {
		if x := &p.graph[i]; !x.isKept && x.log.header.table.entries == 0 {
			if err := p.l.unlinkEmpty(x.log); err != nil {
				return err
			}
		}
	}

	return nil
}

// slotUse says which slots of a log's file are in use, and which ones a pruning has just given up.
type slotUse struct{ used, released *chunkSet }

// addSlot adds the slot of an entry to a set, if it has one.
func addSlot(slots *chunkSet, e entry) {
	if e.slot != slotZeros {
		slots.add(e.slot)
	}
}

// addTable adds the slots of a table to a set.
func addTable(slots *chunkSet, t table) {
	for slot := t.at / Chunk; slot < chunksFor(t.at+int64(t.leaves)*blockSize); slot++ {
		slots.add(uint32(slot))
	}
}

// pruneLog gives a log a table without some entries, and then frees their slots. With freesAll it frees all slots to
// which no entry refers.
func (l *Logs) pruneLog(ctx context.Context, x *log, f *logFile, pruned prunedEntries, freesAll bool) error {
	if pruned.count == 0 {
		return sweepLog(ctx, x, f, pruned)
	}

	old := x.header.table
	smaller, slots, err := l.writeTableWithout(ctx, x, f, pruned, false)

	if isNoSpace(err) { // DESIGN.md, "Pruning without free space"
		if err = sweepLog(ctx, x, f, pruned); err == nil {
			smaller, slots, err = l.writeTableWithout(ctx, x, f, pruned, true)
		}
	}

	if err != nil {
		return err
	}

	if err := l.replaceHeader(x, f, func(h *header) { h.table, h.checkpoint = smaller, checkpoint{} }); err != nil {
		return err
	}

	l.mu.Lock()
	l.forgetNewSums(x.number)
	l.mu.Unlock()
	l.awaitReaders(nil) // they may still use the old table, and the bytes of its entries

	addTable(slots.used, smaller)
	addTable(slots.released, old)

	if freesAll {
		slots.released = nil
	}

	return freeUnusedSlots(f, smaller.end, slots)
}

func isNoSpace(err error) bool {
	return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT)
}

// writeTableWithout appends a table without the pruned entries to a log's file, durably.
func (l *Logs) writeTableWithout(ctx context.Context, x *log, f *logFile, pruned prunedEntries,
	mayUseSlop bool) (table, slotUse, error) {
	old := x.header.table
	end := old.end + roundUp(leavesOf(int64(old.entries-pruned.count))*blockSize, Chunk)
	if err := l.disk.Extend(nameOf(x.number), end); err != nil {
		return table{}, slotUse{}, err
	}

	if mayUseSlop && end > old.end {
		if err := takeSlop(f.File, old.end, end-old.end); err != nil {
			return table{}, slotUse{}, errors.Join(err, freeFrom(f, old.end))
		}
	}

	slots := slotUse{used: newChunkSet(end), released: newChunkSet(end)}
	w := tableWriter{f: f, from: x.point.from, t: table{at: old.end, end: end}}
	err := scanTable(ctx, x, f, func(e entry) error {
		if pruned.has(e.chunk) {
			addSlot(slots.released, e)
			return nil
		}

		addSlot(slots.used, e)

		return w.add(l.withNewSums(x, e))
	})
	if err = cmp.Or(err, w.end(), f.Flush()); err != nil {
		return table{}, slotUse{}, errors.Join(err, freeFrom(f, old.end))
	}

	return w.t, slots, nil
}

// sweepLog frees all slots of a log to which no entry refers, or only a pruned one.
func sweepLog(ctx context.Context, x *log, f *logFile, pruned prunedEntries) error {
	t := x.header.table
	used := newChunkSet(t.end)
	addTable(used, t)

	err := scanTable(ctx, x, f, func(e entry) error {
		if !pruned.has(e.chunk) || hidesLossOfSlot(f, e) {
			addSlot(used, e)
		}

		return nil
	})
	if err != nil {
		return err
	}

	return freeUnusedSlots(f, t.end, slotUse{used: used})
}

// hidesLossOfSlot reports whether an entry may have a block of data with the checksum of zeros. If its slot was freed,
// readers would take the zeros for that block.
func hidesLossOfSlot(f *logFile, e entry) bool {
	if e.slot == slotZeros {
		return false
	}

	empty := zeros()[:blockSize]
	sumOfZeros := crcOf(empty)

	for i, sum := range e.sums {
		if sum != sumOfZeros {
			continue
		}

		stored := make([]byte, blockSize)
		err := f.File.ReadAt(stored, int64(e.slot)*Chunk+int64(i)*blockSize)
		if err != nil || !bytes.Equal(stored, empty) {
			return true
		}
	}

	return false
}

// scanTable calls fn for each entry in the table of a log. It fails unless it has seen all of them.
func scanTable(ctx context.Context, x *log, f *logFile, fn func(entry) error) error {
	c := tableCursor(f, x)
	for e, ok := c.peek(); ok && !c.corrupt; e, ok = c.peek() {
		if err := cmp.Or(context.Cause(ctx), fn(e)); err != nil {
			return err
		}

		c.skip()
	}

	if c.corrupt {
		return cmp.Or(f.unread, ErrCorrupt)
	}

	return nil
}

// freeUnusedSlots frees each run of unused slots below the offset end that has a released slot, or all runs if
// slots.released is nil. Whole runs are freed, because a unit of a block device may have become empty bit by bit.
func freeUnusedSlots(f *logFile, end int64, slots slotUse) error {
	count := end / Chunk

	for slot := int64(1); slot < count; slot++ {
		first, isDue := slot, false
		for ; slot < count && !slots.used.has(uint32(slot)); slot++ {
			isDue = isDue || slots.released == nil || slots.released.has(uint32(slot))
		}

		var err error
		switch {
		case isDue && slot == count:
			err = freeUnitsFrom(f, first*Chunk)
		case isDue:
			err = freeUnits(f, first*Chunk, slot*Chunk)
		}

		if err != nil {
			return err
		}
	}

	return f.Flush()
}

// unlinkEmpty removes a continuation without entries from all chains. Unlike a merge, that needs no space. The caller
// holds l.maintenanceMu.
func (l *Logs) unlinkEmpty(x *log) error {
	l.mu.Lock()
	before := l.predecessors(x.point.from)
	l.mu.Unlock()

	for _, p := range before {
		err := l.withFileToRead(p, "skipping an empty log", func(f *logFile) error {
			return l.replaceHeader(p, f, func(h *header) { h.to, h.checkpoint = x.to, checkpoint{} })
		})
		if err != nil {
			return err
		}
	}

	return l.remove(x)
}
