package poolfs

import (
	"time"

	"github.com/pmsapp/pmsapp/internal/poolspace"
)

// This file keeps the files within the space that a thin device really has (DESIGN.md, "Thin devices").

// nearLimit is the number of units before the limit from which on none are zeroed in advance.
const nearLimit = 256

// SetLimit makes allocations beyond a limit fail with ENOSPC. Units that are mapped can still be overwritten.
func (fs *FS) SetLimit(limit poolspace.Limit) {
	fs.mu.Lock()
	defer fs.mu.Unlock()

	fs.limit = limit
}

// SetMaxUsed is like SetLimit, for a number of bytes that does not expire. 0 limits nothing.
func (fs *FS) SetMaxUsed(bytes int64) {
	fs.mu.Lock()
	defer fs.mu.Unlock()

	fs.maxUsed = bytes
}

// LimitedUsage is like Usage, but leaves out the space beyond the limit.
func (fs *FS) LimitedUsage() (size, free int64) {
	fs.mu.Lock()
	defer fs.mu.Unlock()

	return fs.limitedUsage()
}

// limitedUsage is LimitedUsage for a caller that holds mu.
func (fs *FS) limitedUsage() (size, free int64) {
	size, free = int64(fs.st.l.Units)*fs.l.Unit, fs.availableUnits()*fs.l.Unit
	used := size - free
	size, free = fs.limit.Apply(size, free, time.Now())

	return poolspace.Within(fs.maxUsed, used, size, free)
}

// isLimitWithin reports whether the limit, and not the device's size, leaves at most so many units. The caller holds
// mu.
func (fs *FS) isLimitWithin(units int64) bool {
	_, free := fs.limitedUsage()
	left := free / fs.l.Unit

	return left < fs.availableUnits() && left-fs.space.newUnits <= units
}

// isFull reports whether ordinary writes get no further unit. The caller holds mu.
func (fs *FS) isFull() bool { return fs.hasOnlySlop() || fs.isLimitWithin(0) }

// zeroingBatches returns how many units are zeroed at a time. Zeros take space in a thin pool like data. The caller
// holds mu.
func (fs *FS) zeroingBatches() (inBackground, forWriter int) {
	if fs.isLimitWithin(nearLimit) {
		return 0, 1
	}

	return refill, urgent
}
