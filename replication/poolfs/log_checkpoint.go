package poolfs

import (
	"bytes"
	"fmt"

	"github.com/pmsapp/pmsapp/internal/block"
)

// This file writes checkpoints, a part in each run. DESIGN.md, "Checkpoints", says why a crash does no harm.

const (
	// checkpointPart is how many sectors of a checkpoint a run usually writes: 1 MiB.
	checkpointPart = 2048
	// checkpointLead says when a checkpoint begins: when it is this many times as long as the rest of the current area.
	checkpointLead = 16
)

// checkpoint is a checkpoint that is being written. Its area is not valid until the last run writes its first block.
type checkpoint struct {
	request *checkpointRequest // nil if the log itself needs the checkpoint
	ops     *snapshot
	sectors int    // how many sectors it has
	written int    // how many of them are written, or are in first
	first   []byte // its first block
	end     logEnd // takes the batches of the changes since the snapshot
}

// checkpointRequest asks the runs for a checkpoint. FS.mu guards its fields.
type checkpointRequest struct {
	move  *logMove // nil: the checkpoint goes to the other area
	ended bool
	err   error
}

// Checkpoint writes the whole log again from memory, in case another program has overwritten it.
func (fs *FS) Checkpoint() error {
	fs.growing.Lock()
	defer fs.growing.Unlock()
	return fs.awaitCheckpoint(nil)
}

// awaitCheckpoint asks for a checkpoint, and causes runs until it is written. The caller holds the mutex fs.growing.
func (fs *FS) awaitCheckpoint(m *logMove) error {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	request := &checkpointRequest{move: m}
	fs.log.request = request
	for !request.ended {
		_ = fs.syncLocked(true) // a run that fails ends the request with its error
	}
	return request.err
}

// planCheckpoint decides how much of a checkpoint a run writes, and begins a checkpoint if one is due. The caller holds
// mu, and has just taken the run's ops, so a snapshot has exactly the changes of this run and the earlier ones.
func (fs *FS) planCheckpoint(r *run) {
	g, a := &fs.log, fs.areas
	canAppend, batch := !g.needsCheckpoint && a.current.fits(r.ops), 0
	if len(r.ops) > 0 {
		batch = sectorsFor(len(r.ops))
	}
	if a.next != nil && (g.needsCheckpoint || !a.next.end.fits(r.ops)) {
		a.next = nil
	}
	isDue := !canAppend || batch > 0 && a.current.free()-batch < sectorsFor(fs.st.checkpointSize())/checkpointLead
	switch {
	case a.next != nil:
	case g.request != nil && !g.needsCheckpoint:
		fs.beginCheckpoint(r, g.request)
	case isDue:
		fs.beginCheckpoint(r, nil)
	default:
		return
	}
	r.checkpoint = a.next
	left := a.next.sectors - a.next.written
	if r.sectors = left; canAppend {
		// If the batch takes a share of the free sectors, the run writes at least that share of what is left. So the
		// checkpoint is complete when the area is full.
		share := roundUp(int64(left)*int64(batch)/int64(max(a.current.free(), 1)), perBlock)
		r.sectors = min(left, max(a.part, int(share)))
	}
	r.isLast = r.sectors == left
}

// beginCheckpoint takes the snapshot for a checkpoint. The caller holds mu.
func (fs *FS) beginCheckpoint(r *run, request *checkpointRequest) {
	a := fs.areas
	l, area := a.l, 1-a.area
	if request != nil && request.move != nil {
		l, area = request.move.to, 0
	}
	a.number++
	sectors := sectorsFor(fs.st.checkpointSize())
	a.next = &checkpoint{request: request, ops: fs.st.snapshot(), sectors: sectors,
		end: logEnd{attempt{a.number, fs.opt.nonce()}, l.area(area), l.safeSectors(area), 1, sectors}}
	r.isFirst = true
}

// continueCheckpoint writes a run's part of the checkpoint, and the run's batch after the checkpoint's end. It does not
// flush.
func (fs *FS) continueCheckpoint(r *run) error {
	if fs.areas.isOtherSuspect {
		if err := fs.retireOther(r); err != nil {
			return err
		}
	}
	c := r.checkpoint
	for end := c.written + r.sectors; c.written < end; {
		if err := c.writePart(fs.dev, min(end-c.written, checkpointPart)); err != nil {
			return fmt.Errorf("writing a checkpoint: %w", err)
		}
		fs.opt.noteProgress()
	}
	if r.isFirst { // the snapshot has this run's changes
		return nil
	}
	return c.end.append(fs.dev, r.ops)
}

// writePart writes the next n sectors, but keeps back the first block of the checkpoint.
func (c *checkpoint) writePart(dev Device, n int) error {
	b := block.Get(n * sectorSize)
	defer block.Put(b)
	encodeSectors(b, sector{c.end.attempt, 0, uint32(c.sectors - c.written - 1), c.ops.read(n * payloadSize)})
	part, off := b, c.end.offset+int64(c.written)*sectorSize
	if c.written == 0 {
		c.first, part, off = bytes.Clone(b[:blockSize]), b[blockSize:], off+blockSize
	}
	if c.written += n; len(part) == 0 {
		return nil
	}
	return dev.WriteAt(part, off, false)
}

// finishCheckpoint makes the checkpoint's area valid, and goes on there. The former area is retired before another
// batch is appended. Otherwise, if the new area were corrupted later, the old one could pass for the newest.
func (fs *FS) finishCheckpoint(r *run) error {
	a, c := fs.areas, r.checkpoint
	isMove := c.request != nil && c.request.move != nil
	a.next, a.isOtherSuspect = nil, !isMove
	if err := write(fs.dev, c.first, c.end.offset); err != nil {
		return fmt.Errorf("writing a checkpoint: %w", err)
	}
	if err := fs.flushBarrier(r); err != nil {
		return err
	}
	if isMove {
		return fs.moveLog(c.request.move, c.end)
	}
	// From here on the new area is the valid one, even if retiring the old area fails. After such a failure the next
	// run writes a checkpoint to the old area.
	a.area, a.current = 1-a.area, c.end
	return fs.retireOther(r)
}
