package poolfs

import (
	"encoding/binary"
	"fmt"

	"github.com/pmsapp/pmsapp/replication/poolfs/gpt"
)

// This file makes the files use the space by which their device has grown. DESIGN.md, "Growing", says why a crash does
// no harm.

// grown returns the layout for the same device when it has size bytes. The units stay where they are, and more follow.
// The log needs larger areas for them, so it moves to the end of the device. ok is false if the device has grown too
// little for that: the new areas must not overlap anything that is in use.
func (l Layout) grown(size int64) (next Layout, ok bool) {
	if l.Super != 0 {
		size = gpt.End(size)
	}
	if _, waits := l.partitioned(); waits || size <= l.size() {
		return l, false
	}
	next = l
	most := min((size-l.Data)/l.Unit, maxUnits)
	base := l.Area - areaPerUnit*int64(l.Units)
	if size >= largeDevice {
		base = max(base, largeBase)
	}
	next.Area = roundUp(base+areaPerUnit*most, l.Unit)
	units := min((size-l.Data-2*next.Area)/l.Unit, maxUnits)
	if units <= int64(l.Units) {
		return l, false
	}
	next.Units, next.Log = uint32(units), l.Data+units*l.Unit
	return next, next.Log >= l.size() && next.check() == nil
}

// superblockReplacing returns the superblock of this layout, made so that it differs from an old one only in its first
// sector. So a crash cannot tear it. The last four bytes of that sector are chosen to give it the CRC of the old
// sector, and then the CRC of the whole block, which is in the last sector, is the same, too.
func (l Layout) superblockReplacing(old []byte) []byte {
	const at = sectorSize - 4
	b := l.encode()
	copy(b[sectorSize:], old[sectorSize:])
	le := binary.LittleEndian // the order in which a CRC-32 takes its bytes
	le.PutUint32(b[at:], le.Uint32(old[at:])^crc(old[:at])^crc(b[:at]))
	return b
}

// logMove is a pending move of the journal to the areas of a new layout. The runs perform it as a checkpoint.
type logMove struct {
	to       Layout
	super    []byte // the superblock of the new layout
	failures uint64 // what Failures returned before the new areas were zeroed
}

// CanGrow reports whether the device has grown enough for Grow to add units.
func (fs *FS) CanGrow() bool {
	_, ok := fs.layout().grown(fs.dev.Size())
	return ok
}

// End returns the least size in bytes that the device must have for the files and their log.
func (fs *FS) End() int64 { return fs.layout().size() }

func (fs *FS) layout() Layout {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	return fs.st.l
}

// Grow gives the files the space by which the device has grown, while they are in use. If there is none, it does
// nothing. Programs that know only version 1 of the superblock cannot open the device afterwards. After an error the
// files may or may not get the space later. On a disk with a partition, Repair has to enlarge the partition first.
func (fs *FS) Grow() error {
	return fs.relocate(func(l Layout) (Layout, bool) { return l.grown(fs.dev.Size()) })
}

// settledLayout finishes a move of the log that has failed half-way, and returns the layout. The caller holds the mutex
// fs.growing.
func (fs *FS) settledLayout() (_ Layout, err error) {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	switch {
	case fs.closed:
		err = ErrClosed
	case fs.abandoned != nil:
		err = fs.abandoned
	case fs.log.super != nil:
		err = fs.syncLocked(true)
	}
	return fs.st.l, err
}

// relocate moves the journal to a new layout. The callback `following` derives the new layout from the current one; if
// it returns false, relocate does nothing.
func (fs *FS) relocate(following func(Layout) (Layout, bool)) error {
	fs.growing.Lock()
	defer fs.growing.Unlock()
	m, err := fs.prepareMove(following)
	if err != nil || m == nil {
		return err
	}
	return fs.awaitCheckpoint(m)
}

// prepareMove zeroes the areas of the layout that relocate is to move to. It returns nil if there is no such layout.
func (fs *FS) prepareMove(following func(Layout) (Layout, bool)) (*logMove, error) {
	l, err := fs.settledLayout()
	next, ok := following(l)
	if err != nil || !ok {
		return nil, err
	}
	if err := fs.settleLog(); err != nil {
		return nil, err
	}
	m := &logMove{to: next, failures: fs.Failures()}
	old, err := read(fs.dev, l.Super, blockSize)
	if err != nil {
		return nil, fmt.Errorf("reading the superblock: %w", err)
	}
	if !l.isIn(old) {
		return nil, corruptError("the superblock has changed since the device was opened")
	}
	m.super = next.superblockReplacing(old)
	if err := zeroInParts(fs.dev, next.Log, 2*next.Area, fs.opt); err != nil {
		return nil, fmt.Errorf("zeroing the new areas of the log: %w", err)
	}
	return m, nil
}

// settleLog writes the checkpoint that is due after a failed run. Whatever an earlier move has left in the new areas is
// then older than the log, so findLayout never takes it while it is half zeroed.
func (fs *FS) settleLog() error {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	if !fs.log.needsCheckpoint {
		return nil
	}
	return fs.syncLocked(true)
}

// moveLog goes on in the first area of a new layout, whose checkpoint has just been flushed, and writes the superblock.
// It is called within a run (a journal commit).
func (fs *FS) moveLog(m *logMove, end logEnd) error {
	if fs.Failures() != m.failures { // the zeros may be lost
		return pathError("flush", ErrLost)
	}
	// From here on a crash may leave either superblock, so the old areas are not written any more.
	fs.areas.l, fs.areas.area, fs.areas.current = m.to, 0, end
	fs.mu.Lock()
	fs.log.super = m.super
	fs.mu.Unlock()
	return fs.finishMove(m.super)
}

// finishMove writes the superblock of the layout that the log has moved to. Then files may get the new units. It is
// called within a run (a journal commit).
func (fs *FS) finishMove(super []byte) error {
	failures := fs.Failures()
	if err := write(fs.dev, super, fs.layout().Super); err != nil {
		return fmt.Errorf("writing the superblock: %w", err)
	}
	if err := fs.dev.Flush(true); err != nil {
		return err
	}
	if fs.Failures() != failures {
		return pathError("flush", ErrLost)
	}
	fs.mu.Lock()
	defer fs.mu.Unlock()
	fs.st.l, fs.log.super = fs.areas.l, nil
	fs.st.used.extend(fs.st.l.Units)
	fs.space.grow(fs.st.l.Units)
	fs.spaceChanged.Broadcast()
	return nil
}
