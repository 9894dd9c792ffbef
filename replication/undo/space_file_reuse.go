package undo

import (
	"context"
	"errors"
	"time"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// This file reuses the file of a removed log for the next log, which saves preallocating space by writing zeros
// (DESIGN.md, "Reusing files").

const (
	// reuseWithin is how soon after a snapshot point a log must be removed for its file to be reused. Schedules delete
	// their oldest snapshot right after they make a new one. An admin who deletes a snapshot, by contrast, wants its
	// space back.
	reuseWithin = 10 * time.Minute
	// maxReused is how many bytes of a file are reused. Open scans the sectors of entries, 3 % of these bytes, while
	// hosts wait.
	maxReused = 512 << 20
	// maxReusedFile is the size of the largest file that is reused, in bytes. The size matters because Open scans the
	// whole length of the file for entries, including holes.
	maxReusedFile = 2 << 30
)

// errNeedsKey keeps the former bytes in a scrambled file out of a log that would show them.
var errNeedsKey = errors.New("undo: only a scrambled log can reuse the file of a scrambled one")

// Reuser may be implemented by a Disk whose files can be reused.
type Reuser interface {
	// Rename gives a closed file a new name. After a crash the file has one of the two names.
	Rename(from, to string) error
	// Written returns the parts of a file that are no holes, in ascending order.
	Written(name string) ([]Range, error)
}

// recycle removes a log to which no other log leads. If the file has enough allocated space (reusableSteps), or its
// first unit is of use (reusableUnit), it is kept as the spare file for the next log instead of being deleted.
func (l *Logs) recycle(ctx context.Context, x *log) error {
	var capacity uint32
	if l.isReusable(x) {
		if capacity = l.reusableSteps(x) * l.opt.geo.chunks(); capacity == 0 {
			capacity = l.reusableUnit(x)
		}
	}
	return l.removeOr(x, func() bool { return capacity > 0 && l.reuse(ctx, x, capacity) == nil })
}

// isReusable reports whether a log is the replica's own, is complete, and has a file of which no fault is known.
func (l *Logs) isReusable(x *log) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	_, canRename := l.disk.(Reuser)
	_, hasFailed := l.failures[x.number]
	return canRename && x.number&copiedBit == 0 && x.header.hasTable && x.retention < ended && !x.isCorrupt() &&
		!x.oneHeader && !hasFailed && !l.isUnwritable(x)
}

// reusableSteps returns how many steps of a log's file are worth reusing: those before the first hole in its old bytes.
func (l *Logs) reusableSteps(x *log) (steps uint32) {
	if !l.mayReserve(reuseWithin) || l.sizeOf(x) > maxReusedFile {
		return 0
	}
	written, _ := l.disk.(Reuser).Written(nameOf(x.number)) // After an error the file is removed.
	g := l.opt.geo
	for _, r := range written {
		for r.Off <= g.stepOffset(steps)+int64(g.entries)*Chunk && g.stepOffset(steps+1) <= min(r.Off+r.Len, Chunk+
			maxReused) {
			steps++
		}
	}
	l.preallocMu.Lock()
	defer l.preallocMu.Unlock()
	if steps < 2 || l.spare != nil && l.spare.steps() >= steps {
		return 0
	}
	return steps
}

// reuse turns the file of an obsolete log into the spare file for the next log, with the given capacity. After an error
// the caller removes the log's file. The caller holds l.maintenanceMu.
func (l *Logs) reuse(ctx context.Context, x *log, capacity uint32) error {
	l.mu.Lock()
	x.retention = max(x.retention, ended)
	l.mu.Unlock()
	f, err := l.disk.Open(nameOf(x.number))
	if err != nil {
		return err
	}

	var key ids.ID
	if l.wantsScrambling(f) {
		key = l.opt.NewID()
	} else if !x.header.key.IsZero() {
		return errors.Join(errNeedsKey, f.Close())
	}

	h, err := l.erase(ctx, f, x.header, capacity)
	if err != nil {
		return errors.Join(err, f.Close())
	}
	l.preallocMu.Lock() // No log may begin between the choice of the number and setSpare.
	defer l.preallocMu.Unlock()
	t, err := l.renumber(f, h, key)
	if err != nil {
		return err
	}
	t.capacity.Store(capacity)
	t.isReused = t.steps() > 1
	l.discardSpare()
	l.setSpare(t)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.hasReserve = l.hasReserve || t.isReused
	l.reviewLater()
	return nil
}

// erase makes the file of a log look like a new one with the given capacity. It returns the new header. That keeps
// the key, which tells even after a crash that the file may have former bytes.
func (l *Logs) erase(ctx context.Context, f File, h header, capacity uint32) (header, error) {
	g := l.opt.geo
	// While its entries are erased, the log is empty, is no snapshot point, and leads nowhere.
	h = header{count: h.count, file: h.file, geo: g, key: h.key, hasTable: true, to: l.opt.NewID(),
		point: startPoint{from: l.opt.NewID(), continuation: true, size: h.point.size}, table: table{at: Chunk,
			end: Chunk}}
	if err := writeBothHeaders(f, &h); err != nil {
		return h, err
	}
	var err error
	if steps := capacity / g.chunks(); steps > 1 {
		err = l.eraseSteps(ctx, f, steps)
	} else {
		err = eraseUnit(f, g)
	}
	if err == nil {
		err = f.Flush()
	}
	if err != nil {
		return h, err
	}
	h = header{count: h.count, file: h.file, geo: g, key: h.key}
	err = writeHeader(f, &h)
	return h, err
}

// eraseSteps zeroes the entries in the first steps of a file, and frees all later steps.
func (l *Logs) eraseSteps(ctx context.Context, f File, steps uint32) error {
	g := l.opt.geo
	for step := range steps {
		if ctx.Err() != nil || l.maintenanceMu.isPreempted() {
			return errPreempted
		}
		if err := writeZeros(f, g.stepOffset(step), g.stepOffset(step)+int64(g.entries)*Chunk); err != nil {
			return err
		}
	}
	return freeFrom(f, g.stepOffset(steps))
}

// renumber closes an erased file, and gives it the highest number and a key, which may be zero.
// The caller holds l.preallocMu.
func (l *Logs) renumber(f File, h header, key ids.ID) (*tail, error) {
	from, t := nameOf(h.file), l.newTail(h.geo)
	to := nameOf(t.number)
	// A header is valid only for one file name. So during the rename one header block is valid for the old name, and
	// the other for the new name.
	t.header.count, t.header.key = h.count, key
	if err := errors.Join(writeHeader(f, &t.header), f.Close()); err != nil {
		return nil, err
	}
	err := l.disk.(Reuser).Rename(from, to)
	if err == nil {
		err = l.disk.Sync()
	}
	if err == nil {
		t.f, err = l.disk.Open(to)
	}
	if err != nil {
		return nil, l.removeIncomplete(to, err)
	}
	t.f = withKey(t.f, key)
	if err := writeHeader(t.f, &t.header); err != nil {
		return nil, l.removeIncomplete(to, errors.Join(err, t.f.Close()))
	}
	return t, nil
}
