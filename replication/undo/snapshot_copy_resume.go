package undo

import (
	"errors"
	"fmt"

	"github.com/pmsapp/pmsapp/internal/block"
)

// This file lets the copy of a snapshot point resume in a later process, and with another base (DESIGN.md, "Resuming a
// copy").

const (
	// copyStride is how many bytes a copy receives between two checkpoints.
	copyStride = 64 << 20
	// maxGapFill limits how many bytes fillGap reads, because the leader takes a slow answer for a disk that hangs.
	maxGapFill = 4 << 20
)

// errBasesDiffer ends a copy that was resumed with another base. The next attempt begins from the start.
var errBasesDiffer = fmt.Errorf("%w: the base of a copy differs too much from its former one", ErrBusy)

// isUnfinishedCopy reports whether a file that was found is a copy that a former process has not completed.
func (x *log) isUnfinishedCopy() bool { return x.number&copiedBit != 0 && !x.header.hasTable }

// isCheckpointDue reports whether a copy is to record how far it has come. It never records blocks that no replica
// could read, nor a state in which required chunks were skipped. The caller holds a.writing.
func (l *Logs) isCheckpointDue(a *incomingCopy) bool {
	l.mu.Lock()
	hasPoison := a.hasPoison
	l.mu.Unlock()
	return a.received >= l.opt.copyStride && !hasPoison && a.missing == a.requiredAhead() &&
		a.tableFitsAfter(a.entries.t.leaves+1) && l.opt.MayCheckpoint()
}

// tableFitsAfter reports whether entries for all chunks from a.next on fit into the table after so many blocks.
func (a *incomingCopy) tableFitsAfter(leaves uint32) bool {
	ahead := leavesOf(chunksFor(a.point.size) - chunksFor(a.next))
	return Chunk+(int64(leaves)+ahead)*blockSize <= a.dataOffset()
}

// checkpointCopy makes all that a copy has received durable, and then records that in its header. It ends the present
// block of the table, so that nothing of the checkpoint is ever written again. The caller holds a.writing.
func (l *Logs) checkpointCopy(a *incomingCopy) error {
	if err := a.entries.end(); err != nil {
		return err
	}
	if err := a.f.Flush(); err != nil {
		return err
	}
	// The label is left out: leaders drop a point without one, but keep a point of another catalog.
	l.mu.Lock()
	h := header{count: a.header.count, file: a.header.file, geo: a.header.geo, point: a.point, to: a.to,
		table: a.entries.t, checkpoint: checkpoint{next: a.next}, hasHashes: a.header.hasHashes}
	l.mu.Unlock()
	h.table.end = a.end
	if err := writeBothHeaders(a.f, &h); err != nil {
		return err
	}
	a.received = 0
	l.mu.Lock()
	defer l.mu.Unlock()
	a.header.count, a.header.checkpoint = h.count, h.checkpoint
	return nil
}

// adoptCopy is called by Open with the header of an unfinished copy, and reports whether the copy is kept. That needs a
// checkpoint, a complete base, and no other file of the same snapshot point.
func (l *Logs) adoptCopy(h header) bool {
	id, size, next := h.point.from, h.point.size, h.checkpoint.next
	if !h.describesTable() || next <= 0 || next > size || next%Chunk != 0 && next != size ||
		l.logs[id] != nil || l.incoming[id] != nil || l.checkComplete(h.to) != nil {
		return false
	}
	a := l.newCopy(startPoint{from: id, size: size}, l.logs[h.to], header{count: h.count, file: h.file, geo: h.geo,
		checkpoint: h.checkpoint, hasHashes: h.hasHashes})
	a.state, a.next, a.end, a.entries = copyPaused, next, h.table.end, tableWriter{from: id, t: h.table}
	a.missing = a.requiredAhead()
	if h.table.at != Chunk || a.end < a.dataOffset() || !a.tableFitsAfter(h.table.leaves) {
		return false
	}
	l.incoming[id] = a
	return true
}

// reopenCopyFile opens the file of a paused copy. It writes the checkpoint again, because a header block that could not
// be used may have a later one, whose bytes are about to be overwritten. The caller holds a.writing.
func (l *Logs) reopenCopyFile(a *incomingCopy) error {
	f, err := l.disk.Open(nameOf(a.header.file))
	if err != nil {
		return err
	}
	a.f, a.entries.f = f, f
	if a.fileSize, err = f.Size(); err != nil {
		return err
	}
	if a.fileSize < a.end {
		return fmt.Errorf("%w: a copy has only %d bytes", ErrCorrupt, a.fileSize)
	}
	a.base, a.state = l.openSnapshot(a.to, a.baseSize), copyFilling
	return l.checkpointCopy(a)
}

// canResume reports whether a copy can go on when it is begun again with this base and size. Another base is accepted
// only after a checkpoint, since a short copy is better repeated than led to a point that may be dropped. Nor is it
// accepted for the replacement of a corrupt log, which the former base may lead to. The caller holds l.mu.
func (l *Logs) canResume(a *incomingCopy, base *log, size int64) bool {
	switch {
	case a.hasPoison || a.point.size != size:
		return false
	case a.to == base.point.from:
		return true
	}
	return a.header.checkpoint.next > 0 && a.baseSize == base.point.size && l.logs[a.point.from] == nil &&
		l.chain(a.to) != nil && !l.readsCorruptLog(l.logs[a.to])
}

// fillGap completes a copy from a.next up to end, a range that the sender has skipped because it is equal to the
// sender's base. If the log leads to another point, it gets the chunks in which the two differ. The caller holds
// a.writing.
func (l *Logs) fillGap(a *incomingCopy, end int64) (err error) {
	l.mu.Lock()
	id := a.senderBase
	l.mu.Unlock()
	if end = min(end, a.beyond*Chunk); id == a.to || a.next >= end {
		return nil
	}
	s := l.openSnapshot(id, a.baseSize)
	defer func() { err = errors.Join(err, s.Close()) }()
	list, err := s.Diff(a.to, a.next, end, maxGapFill/Chunk+1)
	if err != nil || len(list) == 0 {
		return err
	}
	var total int64
	for _, r := range list {
		total += r.Len
	}
	if total > maxGapFill {
		return errBasesDiffer
	}
	b := block.Get(maxGapFill)
	defer block.Put(b)
	for _, r := range list {
		if err := s.ReadAt(b[:r.Len], r.Off); err != nil {
			return err
		}
		if err := l.appendChunks(a, Piece{Off: r.Off, Data: b[:r.Len]}); err != nil {
			return err
		}
	}
	return nil
}
