package undo

import (
	"bytes"
	"errors"
	"fmt"
	"slices"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// incomingCopy is a snapshot point that is being copied from another replica, because this one has missed it. It
// becomes a log that leads to a point which both replicas have (DESIGN.md, "What a replica has missed"). No snapshot is
// read through it until its header says that it is complete.
type incomingCopy struct {
	point    startPoint
	to       ids.ID // the snapshot point that the new log leads to; it is not removed while this one is being copied
	baseSize int64  // the size of that point, in bytes

	// Logs.mu guards these fields.
	header    header
	hasPoison bool // it has blocks that no replica could read
	// senderBase is the base point of the last BeginCopy, which is not removed either. It differs from `to` if the copy
	// was resumed with another base.
	senderBase ids.ID

	writing  mutex // held, also during I/O, by whoever writes the file; guards the fields below
	state    copyState
	f        File // nil: the file is not open
	entries  tableWriter
	end      int64          // the offset in the file for the next old bytes
	fileSize int64          // the current length of the file
	next     int64          // the offset in the snapshot up to which FillCopy has brought the content
	received int64          // how many bytes FillCopy has brought since the last checkpoint
	poisoned map[int64]bool // the blocks of the next FillCopy that no replica could read
	// unwritten has the old bytes that belong right before end, and are not in the file yet. It is nil between calls.
	unwritten []byte
	unflushed int64 // how many old bytes were written since the last flush
	// If the copied point and its base point differ in size, FillCopy has to supply every chunk from the end of the
	// smaller point on. The field beyond is the number of the first such chunk, and the field missing counts those that
	// were not supplied yet.
	beyond, missing int64
	// base reads the snapshot point to which the new log leads: chunks that are equal there need no space. It is nil if
	// that point cannot be read.
	base *Snapshot
}

// copyState says how far the copy of a snapshot point has come.
type copyState uint8

const (
	copyAnnounced copyState = iota // the copy has no file yet
	copyPaused                     // a former process has left the file, which is not open
	copyFilling                    // FillCopy adds data to its file
	copyEnded                      // the copy is complete, or was given up
)

// growStep returns by how many bytes the file grows at a time.
func (a *incomingCopy) growStep() int64 { return int64(a.header.geo.step) * Chunk }

// BeginCopy begins to copy to the replica a snapshot point of size bytes that it lacks. The caller then sends, with
// FillCopy, everything in which the point differs from the base point `to`; EndCopy completes the copy. BeginCopy
// returns the offset from which FillCopy has to continue:
//   - 0 if the copy begins. It begins again if it has blocks that no replica could read, since one may be able to read
//     them now. It may also begin again if `to` differs from the last time (canResume).
//   - Less than size if an earlier attempt was interrupted, also in a former process.
//   - size if the replica has the complete point now.
//
// If the replica's own copy of the point is corrupt, it is copied again. Until EndCopy the corrupt one can be read as
// far as possible.
//
// The error is ErrNoPoint if the replica does not have the complete point `to`. It is ErrRange if the replica is
// smaller than the point, and ErrBusy if Maintain has to prepare something first. It is ErrUnreadable while the disk
// fails to read some logs, because one of them may be the point's log.
func (l *Logs) BeginCopy(id, to ids.ID, size int64) (next int64, err error) {
	a, err := l.registerCopy(id, to, size)
	if err != nil {
		return 0, err
	}
	if a == nil {
		return size, nil
	}
	a.writing.Lock()
	defer a.writing.Unlock()
	switch a.state {
	case copyAnnounced:
		err = l.createCopyFile(a)
	case copyPaused:
		err = l.reopenCopyFile(a)
	}
	if err != nil {
		l.failCopy(a)
		return 0, fmt.Errorf("undo: beginning a log for what was missed: %w", err)
	}
	clear(a.poisoned) // the caller reports unreadable blocks again when it resumes
	if a.next == size && a.state != copyEnded {
		return size, l.endCopy(a)
	}
	return a.next, nil
}

// registerCopy returns the incomingCopy of a snapshot point, and makes one if there is none. It returns nil if the
// replica has the complete point.
func (l *Logs) registerCopy(id, to ids.ID, size int64) (*incomingCopy, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.err != nil {
		return nil, l.err
	}
	switch has, err := l.checkCopyNeeded(id, to, size); {
	case err != nil:
		return nil, err
	case has: // its log may have been corrupt before, and EndCopy must not replace it by a part of a copy
		l.abandonCopy(id)
		l.opt.Wake()
		return nil, nil
	}
	t := l.logs[to]
	switch {
	case t == nil || !t.isWanted() || t.number == 0 || l.chain(to) == nil:
		return nil, fmt.Errorf("snapshot point %s: %w", to, ErrNoPoint)
	case id.IsZero() || size <= 0 || size > l.opt.Live.Size() || size%sectorSize != 0:
		return nil, fmt.Errorf("snapshot point %s of %d bytes: %w", id, size, ErrRange)
	}
	if a := l.incoming[id]; a != nil && l.canResume(a, t, size) {
		a.senderBase = to
		l.opt.Wake() // the former base may no longer be pinned
		return a, nil
	}
	l.abandonCopy(id)
	l.opt.Wake()
	l.lastCopied = max(l.lastCopied, copiedBit) + 1
	h := header{geo: l.opt.geo, file: l.lastCopied, hasHashes: l.opt.MayHash()}
	a := l.newCopy(startPoint{from: id, size: size}, t, h)
	l.incoming[id] = a
	return a, nil
}

// newCopy returns the copy of a snapshot point that is to lead to the log base, and has received nothing.
func (l *Logs) newCopy(point startPoint, base *log, h header) *incomingCopy {
	a := &incomingCopy{point: point, to: base.point.from, senderBase: base.point.from, baseSize: base.point.size,
		header: h, writing: mutex{level: levelCopy, watch: l.opt.watch}, beyond: chunksFor(point.size)}
	if point.size != a.baseSize {
		a.beyond = min(point.size, a.baseSize) / Chunk
	}
	a.missing = a.requiredAhead()
	return a
}

// requiredAhead returns how many chunks from a.next on FillCopy has to supply in any case.
func (a *incomingCopy) requiredAhead() int64 {
	return chunksFor(a.point.size) - max(a.beyond, chunksFor(a.next))
}

// checkCopyNeeded reports whether the replica has the complete snapshot point, so that it need not be copied. An error
// says that it cannot be copied now. The caller holds l.mu.
func (l *Logs) checkCopyNeeded(id, to ids.ID, size int64) (has bool, err error) {
	x := l.logs[id]
	if x != nil && x.retention == hidden { // the leader wants the snapshot point again
		x.retention = wanted
	}
	isThere := x != nil && x.isWanted()
	isWhole := isThere && l.chain(id) != nil
	switch {
	case isWhole && !l.readsCorruptLog(x):
		return true, nil
	case l.hasTemporarilyUnreadable(): // a file that cannot be read may have the snapshot point, or lead to it
		return false, fmt.Errorf("snapshot point %s: %w", id, ErrUnreadable)
	case isThere && slices.ContainsFunc(l.chain(to), func(o log) bool { return o.point.from == id }):
		return false, fmt.Errorf("snapshot point %s leads to %s itself: %w", to, id, ErrNoPoint)
	case isWhole && x.header.hasTable && x.point.size == size && !slices.ContainsFunc(l.predecessors(id), lacksTable):
		return false, nil // the snapshot point is corrupt, and stays until the copy is complete
	case isWhole: // Maintain gives the logs their tables first
	case x != nil: // the snapshot point cannot be read any more, and Maintain removes it first
		x.drop()
		x.blocksCopy = true
	default:
		return false, nil
	}
	l.opt.Wake()
	return false, fmt.Errorf("snapshot point %s: %w", id, ErrBusy)
}

// createCopyFile makes the file for a copy. The table comes first, with space for every chunk of the snapshot; the
// space that it does not need is freed in the end. The caller holds a.writing.
func (l *Logs) createCopyFile(a *incomingCopy) error {
	name := nameOf(a.header.file)
	err := l.disk.Create(name, Chunk)
	if err == nil {
		a.f, err = l.disk.Open(name)
	}
	if err != nil {
		return err
	}
	l.mu.Lock()
	h := a.header
	l.mu.Unlock()
	if err := writeBothHeaders(a.f, &h); err != nil {
		return err
	}
	l.mu.Lock()
	a.header.count = h.count
	l.mu.Unlock()
	a.entries = tableWriter{f: a.f, from: a.point.from, t: table{at: Chunk}}
	a.base, _ = l.Snapshot(a.to)
	a.end = a.dataOffset()
	a.fileSize = a.end + a.growStep()
	if err := l.disk.Extend(name, a.fileSize); err != nil {
		return err
	}
	a.state = copyFilling
	return l.disk.Sync()
}

// dataOffset returns the offset in the file at which the old bytes begin. A sixteenth more blocks than the table needs
// come before it, because each checkpoint ends a block early. A later process computes the offset again, so the formula
// is part of the format.
func (a *incomingCopy) dataOffset() int64 {
	leaves := leavesOf(chunksFor(a.point.size))
	return Chunk + chunksFor((leaves+leaves/16)*blockSize)*Chunk
}

// chunksFor returns how many chunks are needed for n bytes.
func chunksFor(n int64) int64 { return (n + Chunk - 1) / Chunk }

// maxPoisoned bounds how many bytes PoisonCopy may declare unreadable before the next FillCopy. The bound is larger
// than the data of a single FillCopy.
const maxPoisoned = 16 << 20

// PoisonCopy says that no replica can read some of the bytes that the next FillCopy supplies. Reading them here will be
// a medium error, too. The range consists of whole blocks of 4096 bytes, except at the end of the snapshot point.
func (l *Logs) PoisonCopy(id ids.ID, off, n int64) error {
	a, err := l.lockCopy(id)
	if err != nil {
		return err
	}
	defer a.writing.Unlock()
	end := off + n
	if n <= 0 || n > maxPoisoned || off < a.next || end > a.point.size || off%blockSize != 0 ||
		end%blockSize != 0 && end != a.point.size || len(a.poisoned) >= maxPoisoned/blockSize {
		return fmt.Errorf(
			"%d bytes at %d cannot be recorded as unreadable in a snapshot point that was copied up to %d: %w",
			n, off, a.next, ErrRange)
	}
	if a.poisoned == nil {
		a.poisoned = map[int64]bool{}
	}
	for ; off < end; off += blockSize {
		a.poisoned[off/blockSize] = true
	}
	return nil
}

// Piece is a range of a snapshot point that is being copied. Off is a multiple of Chunk, and so is the length, unless
// the piece ends with the point.
type Piece struct {
	Off  int64
	Data []byte
	// Known is nil, or the same range at this replica's point KnownAt. It saves a read if the copy leads to that point.
	Known   []byte
	KnownAt ids.ID
}

// FillCopy stores a Piece: b is the content at off. Each call must begin after the end of the one before. After an
// error of the disk the copy is given up.
func (l *Logs) FillCopy(id ids.ID, b []byte, off int64) error {
	a, err := l.lockCopy(id)
	if err != nil {
		return err
	}
	defer a.writing.Unlock()

	return l.fillCopy(a, []Piece{{Off: off, Data: b}})
}

// ContinueCopy is FillCopy for several pieces in ascending order. The error is ErrRange unless the copy has come
// exactly up to the offset from. It is given up then, so that a call which was lost or overtaken cannot pass for a
// range that was skipped.
func (l *Logs) ContinueCopy(id ids.ID, from int64, pieces []Piece) error {
	a, err := l.lockCopy(id)
	if err != nil {
		return err
	}
	defer a.writing.Unlock()

	if from != a.next {
		l.failCopy(a)
		return fmt.Errorf("a snapshot point was copied up to %d, and not up to %d: %w", a.next, from, ErrRange)
	}

	return l.fillCopy(a, pieces)
}

// fillCopy checks pieces, and stores them. The caller holds a.writing.
func (l *Logs) fillCopy(a *incomingCopy, pieces []Piece) error {
	next := a.next
	for _, p := range pieces {
		n := int64(len(p.Data))
		isAligned := p.Off%Chunk == 0 && (n%Chunk == 0 || p.Off+n == a.point.size)
		if n == 0 || p.Off < next || p.Off > a.point.size-n || !isAligned {
			return fmt.Errorf("%d bytes at %d cannot continue a snapshot point that was copied up to %d: %w", n, p.Off,
				next, ErrRange)
		}
		next = p.Off + n
	}

	if err := l.storePieces(a, pieces); err != nil {
		l.failCopy(a)
		return fmt.Errorf("undo: writing what was missed: %w", err)
	}
	clear(a.poisoned)

	return nil
}

const (
	// maxUnwritten is how many bytes of a copy are written at once, at most.
	maxUnwritten = 1 << 20
	// maxUnflushed is after how many bytes a copy is flushed. A host's flush has to wait for these bytes, too.
	maxUnflushed = 4 << 20
)

// storePieces advances the copy to the end of the last piece. The caller holds a.writing.
func (l *Logs) storePieces(a *incomingCopy, pieces []Piece) error {
	for _, p := range pieces {
		if err := l.fillGap(a, p.Off); err != nil {
			return err
		}
		if err := l.appendChunks(a, p); err != nil {
			return err
		}
		a.next, a.received = p.Off+int64(len(p.Data)), a.received+int64(len(p.Data))
	}

	switch err := l.writeChunks(a); {
	case err != nil:
		return err
	case l.isCheckpointDue(a):
		a.unflushed = 0
		return l.checkpointCopy(a)
	case a.unflushed >= maxUnflushed || l.opt.HasActiveHosts != nil && l.opt.HasActiveHosts():
		a.unflushed = 0
		return a.f.Flush()
	}

	return nil
}

// appendChunks adds to the copy those chunks of a piece that differ from the point to which it leads. The caller holds
// a.writing, and calls writeChunks before it unlocks.
func (l *Logs) appendChunks(a *incomingCopy, p Piece) error {
	b, off, has := p.Data, p.Off, p.Known
	if has == nil || p.KnownAt != a.to {
		has = a.readBase(len(b), off)
	}

	for at := 0; at < len(b); at += Chunk {
		if len(a.unwritten) == maxUnwritten {
			if err := l.writeChunks(a); err != nil {
				return err
			}
		}
		if a.unwritten == nil {
			a.unwritten = block.Get(maxUnwritten)[:0]
		}

		n := len(a.unwritten)
		part := a.unwritten[n : n+Chunk]
		clear(part[copy(part, b[at:]):])
		e := entry{chunk: uint32((off + int64(at)) / Chunk), slot: slotZeros}
		bad := false
		for i := range e.sums {
			e.sums[i] = a.header.sumOf(part[i*blockSize:][:blockSize])
			if a.poisoned[int64(e.chunk)*blocksPerChunk+int64(i)] {
				e.sums[i], bad = unreadableSum(), true
			}
		}
		if bad {
			l.mu.Lock()
			a.hasPoison = true
			l.mu.Unlock()
		}
		isBeyond := int64(e.chunk) >= a.beyond
		if end := min(at+Chunk, len(b)); !bad && !isBeyond && has != nil && bytes.Equal(b[at:end], has[at:end]) {
			continue
		}
		if bad || !block.IsZero(part) {
			slot, err := slotAt(a.end)
			if err != nil {
				return err
			}
			e.slot = slot
			a.end += Chunk
			a.unwritten = a.unwritten[:n+Chunk]
		}
		if err := a.entries.add(e); err != nil {
			return err
		}
		if isBeyond {
			a.missing--
		}
	}

	return nil
}

// writeChunks writes what appendChunks has collected. The caller holds a.writing.
func (l *Logs) writeChunks(a *incomingCopy) error {
	b := a.unwritten
	a.unwritten = nil
	defer block.Put(b)

	if len(b) == 0 {
		return nil
	}

	if a.end > a.fileSize {
		a.fileSize = a.end + a.growStep()
		if err := l.disk.Extend(nameOf(a.header.file), a.fileSize); err != nil {
			return err
		}
	}
	a.unflushed += int64(len(b))

	return a.f.WriteAt(b, a.end-int64(len(b)))
}

// readBase reads n bytes of the snapshot point to which the new log leads. It returns nil if they cannot be read.
func (a *incomingCopy) readBase(n int, off int64) []byte {
	if a.base == nil || off+int64(n) > a.base.Size() {
		return nil
	}
	b := make([]byte, n)
	if a.base.ReadAt(b, off) != nil {
		return nil
	}
	return b
}

// EndCopy ends the copy of a snapshot point: all ranges that FillCopy has not supplied are equal to the base point.
// From then on the replica has the complete point durably. EndCopy is idempotent.
func (l *Logs) EndCopy(id ids.ID) error {
	l.mu.Lock()
	x := l.logs[id]
	isWhole := x != nil && x.isWanted() && l.chain(id) != nil && l.incoming[id] == nil
	l.mu.Unlock()
	if isWhole {
		return nil
	}
	a, err := l.lockCopy(id)
	if err != nil {
		return err
	}
	defer a.writing.Unlock()
	return l.endCopy(a)
}

// endCopy checks that all required chunks have arrived, and turns the copy into a normal log. The caller holds
// a.writing.
func (l *Logs) endCopy(a *incomingCopy) error {
	if a.missing > 0 {
		return fmt.Errorf("snapshot point %s: %d chunks beyond the end of the other were not sent: %w", a.point.from,
			a.missing,
			ErrRange)
	}
	if err := l.installCopy(a); err != nil {
		l.failCopy(a)
		return fmt.Errorf("undo: completing what was missed: %w", err)
	}
	l.opt.Wake()
	return nil
}

// installCopy turns a complete copy into a normal log. The caller holds a.writing.
func (l *Logs) installCopy(a *incomingCopy) error {
	if err := l.fillGap(a, a.point.size); err != nil {
		return err
	}
	if err := l.writeChunks(a); err != nil {
		return err
	}
	a.closeBase()
	if err := a.entries.end(); err != nil {
		return err
	}
	t := a.entries.t
	t.end = a.end
	if used := t.at + int64(t.leaves)*blockSize; used < a.dataOffset() {
		if err := a.f.Zero(used, a.dataOffset()-used); err != nil {
			return err
		}
	}
	if err := errors.Join(freeFrom(a.f, a.end), a.f.Flush()); err != nil {
		return err
	}
	l.headerMu.Lock()
	defer l.headerMu.Unlock()
	l.mu.Lock()
	h := a.header
	if x := l.logs[a.point.from]; x != nil { // a corrupt snapshot point was copied again: it stays the same snapshot
		h.lineage, h.index = x.header.lineage, x.header.index
	}
	l.mu.Unlock()
	h.hasTable, h.point, h.to, h.table, h.checkpoint = true, a.point, a.to, t, checkpoint{}
	if err := writeBothHeaders(a.f, &h); err != nil {
		return err
	}
	if err := l.disk.Sync(); err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.toClose = append(l.toClose, a.f)
	a.f, a.state = nil, copyEnded
	if l.incoming[a.point.from] != a { // the snapshot point was dropped meanwhile
		return nil
	}
	delete(l.incoming, a.point.from)
	l.register(&log{number: h.file, point: a.point, to: a.to, header: h})
	return nil
}

// lockCopy returns a snapshot point that is being copied. It takes the copy's writing lock, which the caller has to
// unlock.
func (l *Logs) lockCopy(id ids.ID) (*incomingCopy, error) {
	l.mu.Lock()
	a := l.incoming[id]
	l.mu.Unlock()
	if a != nil {
		a.writing.Lock()
		if a.state == copyFilling {
			return a, nil
		}
		a.writing.Unlock()
	}
	return nil, fmt.Errorf("snapshot point %s: %w", id, ErrNoPoint)
}

// failCopy gives up a copy after an error, because it is not known what is on the disk. The caller holds a.writing.
func (l *Logs) failCopy(a *incomingCopy) {
	a.state = copyEnded
	l.mu.Lock()
	if l.incoming[a.point.from] == a {
		l.abandonCopy(a.point.from)
	}
	l.mu.Unlock()
	l.opt.Wake()
}

// abandonCopy ends the copy of a snapshot point, if one is under way. Maintain removes the file later. The caller holds
// l.mu.
func (l *Logs) abandonCopy(id ids.ID) {
	if a := l.incoming[id]; a != nil {
		delete(l.incoming, id)
		l.abandonedCopies = append(l.abandonedCopies, a)
	}
}

// removeAbandoned removes the files of copies that were given up. The caller holds l.maintenanceMu.
func (l *Logs) removeAbandoned() error {
	l.mu.Lock()
	list := l.abandonedCopies
	l.abandonedCopies = nil
	l.mu.Unlock()
	var err error
	for _, a := range list {
		a.writing.Lock()
		err = errors.Join(err, a.close())
		l.freed += max(a.end-a.dataOffset(), 0)
		a.writing.Unlock()
		err = errors.Join(err, l.disk.Remove(nameOf(a.header.file)))
	}
	return err
}

// close ends a copy, and closes its files. The caller holds a.writing.
func (a *incomingCopy) close() (err error) {
	err = a.closeBase()
	if a.f != nil {
		err = errors.Join(err, a.f.Close())
	}
	a.state, a.f = copyEnded, nil
	return err
}

// closeBase closes the snapshot with which the copied data is compared. The caller holds a.writing.
func (a *incomingCopy) closeBase() (err error) {
	if a.base != nil {
		err = a.base.Close()
	}
	a.base = nil
	return err
}
