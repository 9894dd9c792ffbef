package undo

import "errors"

// Disk is the directory with the undo logs of one replica. Only what was durable is certain to survive a crash. Bytes
// are durable after File.Flush; before that, each sector of 512 bytes may be kept or lost. The names of files are
// durable after Sync.
type Disk interface {
	// List returns the names of all files in the directory.
	List() ([]string, error)
	// Create makes a file of zeros. Its bytes and size are durable when Create returns, but its name is not.
	Create(name string, size int64) error
	// Extend makes a file at least size bytes long, durably. The new part reads as zeros.
	Extend(name string, size int64) error
	// Open opens a file. The offsets and lengths of all I/O on the file are multiples of 4096.
	Open(name string) (File, error)
	// Remove removes a file. It succeeds if there is no such file. Open handles of the file are not used any more
	// after that.
	Remove(name string) error
	// Sync makes the names in the directory durable.
	Sync() error
}

// Sizer may be implemented by a Disk that knows how much space a file takes.
type Sizer interface {
	// AllocatedBytes returns how many bytes of the disk a file takes. Holes take none.
	AllocatedBytes(name string) (int64, error)
}

// File is an open file. All methods except Close may be called concurrently.
type File interface {
	ReadAt(b []byte, off int64) error
	WriteAt(b []byte, off int64) error
	// Zero makes a range read as zeros, and frees its space. That is durable after Flush.
	Zero(off, n int64) error
	// Flush makes everything durable that was written before. If it fails, any byte that was written since the last
	// successful Flush may be lost.
	Flush() error
	Size() (int64, error)
	Close() error
}

// Part is a range of a file, or of the replica, that is read or written together with other ranges.
type Part struct {
	Off  int64  // in bytes
	Data []byte // the bytes to write, or the buffer for the bytes that are read
	Err  error  // the error for this part; set by ReadMany and WriteMany
}

// ManyReader may be implemented by a Live that can read several parts at once.
type ManyReader interface {
	// ReadMany calls ReadAt for each part, and sets its Err. If it returns false, it cannot do that, and the caller
	// has to read each part itself.
	ReadMany(list []Part) bool
}

// Sparse may be implemented by a Live that knows where its holes are.
type Sparse interface {
	// DataIn returns the parts of a range that may have data, in ascending order. All other bytes read as zeros.
	DataIn(r Range) ([]Range, error)
}

// ManyWriter may be implemented by a File that can write several parts at once.
type ManyWriter interface {
	// WriteMany calls WriteAt for each part, in any order, and sets its Err. If it returns false, it cannot do that,
	// and has written nothing.
	WriteMany(list []Part) bool
}

// Reserver may be implemented by a File that can preallocate space without writing to it, as fallocate(2) does.
type Reserver interface {
	// Reserve reserves the space of a range that was never written, so that a later write cannot fail for lack of
	// space. The range still reads as zeros. If it returns false, it cannot do that, and nothing has changed.
	Reserve(off, n int64) (bool, error)
}

// UnitFile may be implemented by a File that gets and frees its space in large units. A write to a hole allocates the
// whole unit, filled with zeros, and later writes to that unit change no metadata.
type UnitFile interface {
	// Unit returns the size of a unit in bytes, a multiple of 4096. It returns 0 if the file has no such units.
	Unit() int64
}

// UnitWriter may be implemented by a UnitFile that need not zero a hole before it is overwritten.
type UnitWriter interface {
	// WriteUnits has the effect of WriteAt, also after a crash. It saves the zeros of the units that b covers, but may
	// take a flush. Nobody else may write to these units meanwhile.
	WriteUnits(b []byte, off int64) error
}

// writeUnits calls WriteAt if the file is no UnitWriter, or has no units.
func writeUnits(f File, b []byte, off int64) error {
	if w, ok := f.(UnitWriter); ok && unitOf(f) > 0 {
		return w.WriteUnits(b, off)
	}

	return f.WriteAt(b, off)
}

// UnzeroedFile may be implemented by a UnitFile that can take units without zeroing them.
type UnzeroedFile interface {
	// WritesZeros reports whether zeroing a unit costs as much as writing it.
	WritesZeros() bool
	// AllocateUnzeroed fills some or all of the holes in a range of whole units. They may then read as anything, such
	// as the data of another volume.
	AllocateUnzeroed(off, n int64) error
}

// SlopFile may be implemented by a File whose disk keeps some space back for work that frees space.
type SlopFile interface {
	// TakeSlop allocates a range of the file, from that space if there is no other.
	TakeSlop(off, n int64) error
}

// takeSlop does nothing if the file is no SlopFile.
func takeSlop(f File, off, n int64) error {
	if s, ok := f.(SlopFile); ok {
		return s.TakeSlop(off, n)
	}

	return nil
}

// unitOf returns the size of a file's units, or 0 if it is no UnitFile.
func unitOf(f File) int64 {
	if u, ok := f.(UnitFile); ok {
		return u.Unit()
	}
	return 0
}

// Live is the current content of the replica.
type Live interface {
	// ReadAt fills b with the bytes at off. Both ends of the range are multiples of 4096, or the end of the replica.
	// It returns an error if some bytes cannot be read, or do not match their checksum.
	ReadAt(b []byte, off int64) error
	// Size returns the size of the replica in bytes. It is a multiple of 512, and only grows.
	Size() int64
}

// SourceBacked is the Live of a clone. It reads some bytes from its source, which may be temporarily unavailable.
type SourceBacked interface {
	// SourceOutages returns how many times the source was unavailable. The number rises before the affected ReadAt
	// returns its error.
	SourceOutages() uint64
}

var (
	// ErrSourceUnavailable is returned by Save if the old bytes are in a clone's source, and that is temporarily
	// unavailable (SourceBacked). Nothing has changed then.
	ErrSourceUnavailable = errors.New("undo: the old bytes are out of reach")
	// ErrBusy is returned by Begin if the copy-on-write of a write is still in progress: the caller must wait for all
	// writes first. It is returned by BeginCopy if Maintain has to prepare something first.
	ErrBusy = errors.New("undo: old bytes are being kept")
	// ErrNoPoint is returned for a snapshot point that the replica does not have, or has only in part.
	ErrNoPoint = errors.New("undo: this replica does not have the snapshot whole")
	// ErrMedium is returned for old bytes that cannot be read, or do not match their checksum.
	ErrMedium = errors.New("undo: the old bytes cannot be read")
	// ErrRange is returned for a range that does not lie within the snapshot, or that the method does not allow.
	ErrRange = errors.New("undo: beyond the end of the snapshot")
	// ErrCorrupt is returned for a log with wrong bytes. It is also returned for a log that could not be read for so
	// long that it counts as corrupt.
	ErrCorrupt = errors.New("undo: a log is damaged")
	// ErrVersion is returned for a log that a later version of this program has written.
	ErrVersion = errors.New("undo: a log was written by another version")
	// ErrUnreadable is returned while the disk fails to read a log. It may succeed later: Maintain tries again.
	ErrUnreadable = errors.New("undo: the disk fails to read what is kept: it is tried again later")
	// ErrClosed is returned after Close.
	ErrClosed = errors.New("undo: closed")
)
