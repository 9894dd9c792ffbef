package undo

import "time"

// This file lets the next log of a quiet replica have the first unit of a removed log. A pool that allocates in units
// would zero a whole new one for each snapshot (DESIGN.md, "Reusing a unit").

// reusableUnit returns the capacity that a log's file has as the spare file if it keeps only its first unit. That is
// the capacity of a new file. It returns 0 if the file is not fit for that, or if there is a spare file already.
func (l *Logs) reusableUnit(x *log) (capacity uint32) {
	g := l.opt.geo
	capacity = min(g.chunks(), powerOfTwo(l.opt.firstCapacity))
	f, err := l.disk.Open(nameOf(x.number))
	if err != nil {
		return 0
	}
	defer f.Close()
	size, err := f.Size()
	if err != nil || size != g.stepOffset(1) || unitOf(f) < g.stepOffset(0)+int64(g.entries+capacity)*Chunk {
		return 0
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.unitTimeLeft() <= 0 {
		return 0
	}
	if l.expectsUnit = true; l.spareNumber != 0 {
		return 0
	}
	return capacity
}

// eraseUnit zeroes the entries of a file that has one step, and frees all its units but the first. That one stays
// allocated, because it also has the headers.
func eraseUnit(f File, g geometry) error {
	if err := f.Zero(g.stepOffset(0), int64(g.entries)*Chunk); err != nil {
		return err
	}
	return freeFrom(f, unitOf(f))
}

// unitTimeLeft returns for how much longer the unit of a removed log is reused. That is only done soon after a snapshot
// point, and while the newest log has not outgrown a new file. The caller holds l.mu.
func (l *Logs) unitTimeLeft() time.Duration {
	if l.newest == nil || l.capacityWanted > 0 {
		return 0
	}
	return reuseWithin - time.Since(l.begun)
}

// awaitsUnit reports whether Maintain makes no spare file for now, because a removed log is likely to provide one. If
// so, Maintain is woken when that time is over.
func (l *Logs) awaitsUnit() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	left := l.unitTimeLeft()
	if !l.expectsUnit || l.spareNumber != 0 || left <= 0 || l.err != nil {
		return false
	}
	if l.unitTimer != nil {
		l.unitTimer.Stop()
	}
	l.unitTimer = time.AfterFunc(left, l.opt.Wake)
	return true
}
