package poolfs

import "fmt"

// logAreas is the state of the two areas of the log. Only the goroutine that carries out a run uses it.
type logAreas struct {
	l       Layout      // where the areas are
	area    int         // the area that is in use
	current logEnd      // the end of that area
	number  uint64      // the highest attempt number used so far
	next    *checkpoint // the checkpoint that is being written; nil: there is none
	// isOtherSuspect says that the area that is not in use may have a valid checkpoint that is newer than the current
	// one. It has to be retired before anything else in it is overwritten (DESIGN.md, "Checkpoints").
	isOtherSuspect bool
	part           int // how many sectors of a checkpoint a run writes, unless the area fills too fast for that
}

// logEnd is the place in an area where the next batch goes.
type logEnd struct {
	attempt attempt // the attempt that every sector of the area carries
	offset  int64   // where the area begins on the device
	limit   int     // how many sectors of the area may be used
	batch   uint32  // the number of the next batch
	at      int     // the sector where it begins
}

// free returns how many sectors are left for batches.
func (e *logEnd) free() int { return e.limit - e.at }

// fits reports whether the area has space for another batch with ops.
func (e *logEnd) fits(ops []byte) bool {
	n := sectorsFor(len(ops))
	return len(ops) == 0 || n <= maxBatch && n <= e.free() && e.batch < retiredBatch-1
}

// append writes a batch after the earlier ones, unless there are no ops. It does not flush.
func (e *logEnd) append(dev Device, ops []byte) error {
	if len(ops) == 0 {
		return nil
	}
	b := putSectors(e.attempt, e.batch, ops)
	if err := write(dev, b, e.offset+int64(e.at)*sectorSize); err != nil {
		return fmt.Errorf("writing the log: %w", err)
	}
	e.batch++
	e.at += len(b) / sectorSize
	return nil
}

// retireOther durably marks the area that is not in use as retired.
func (fs *FS) retireOther(r *run) error {
	a := fs.areas
	if err := write(fs.dev, putSectors(a.current.attempt, retiredBatch, nil), a.l.area(1-a.area)); err != nil {
		return fmt.Errorf("giving up an area of the log: %w", err)
	}
	if err := fs.flushBarrier(r); err != nil {
		return err
	}
	a.isOtherSuspect = false
	return nil
}

// flushBarrier flushes between two steps of a run. It also fails if another flush of the disk has failed since the run
// began, because that may have lost the first step.
func (fs *FS) flushBarrier(r *run) error {
	if err := fs.dev.Flush(true); err != nil {
		return err
	}
	if fs.opt.diskFlushFailures() != r.diskFailures {
		return pathError("flush", ErrLost)
	}
	return nil
}
