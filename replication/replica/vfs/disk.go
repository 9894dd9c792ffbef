package vfs

import (
	"path/filepath"

	"github.com/pmsapp/pmsapp/replication/peer"
)

// BlockSize is the size of a block in bytes. Whole blocks are aligned well enough for direct I/O on every disk.
const BlockSize = 4096

// Disk is the file system that stores a node's files. The product uses the operating system's files (OSDisk). The tests
// use a disk that records every step, and that can crash between any two steps. After a crash, only these things are
// certain:
//
//   - Bytes of a file are durable after its flush. Before that, each sector of 512 bytes is either kept or lost.
//   - A name that was made, changed or removed is durable after SyncDir of its directory.
//   - If only the process dies, nothing becomes durable by that, and nothing is lost. In a pool on a block device,
//     however, everything may be lost that is not durable.
type Disk interface {
	// Open opens a file. The parameter grain is an alignment in bytes: the caller only uses offsets and lengths that
	// are multiples of it.
	Open(path string, grain int) (File, error)
	// Create makes a file of zeros. Its content is durable when Create returns, but its name is not. If the parameter
	// reserve is set, all its space is preallocated.
	Create(path string, size int64, reserve bool) error
	// Extend makes a file at least size bytes long, durably. The new bytes read as zeros.
	Extend(path string, size int64) error
	Mkdir(path string) error
	Rename(from, to string) error
	RemoveAll(path string) error
	List(path string) ([]string, error)
	SyncDir(path string) error
	// OpenDevicePool opens the storage of the pool at a path. It returns the disk that has the pool's files, and a
	// function that releases it. If the path is a directory, d may be nil: the pool's files are then on this disk. If
	// mayFormat is set, a blank block device may be formatted. The callback accept runs before anything is written to a
	// device; it may read the files, and refuse them.
	OpenDevicePool(path string, mayFormat bool, accept func(Disk) error) (d Disk, release func() error, err error)
	// Usage returns how many bytes of space there are for files at a path, and how many of these are free.
	Usage(path string) (size, free int64, err error)
	// AllocatedBytes returns how many bytes of the disk a file takes. That is less than its size if it has holes.
	AllocatedBytes(path string) (int64, error)
	// DisableCopyOnWrite tells the file system to overwrite a file in place, without copy-on-write. For a directory,
	// that applies to all files that are created there from now on. If mayReplace is set, it may replace the file by a
	// copy that is overwritten in place. If it cannot turn copy-on-write off, it returns an ErrCopyOnWrite that says
	// why. Nobody may have the file open.
	DisableCopyOnWrite(path string, mayReplace bool) error
	// LocationWarning returns a warning if a pool is in a risky location, such as tmpfs, or
	// else "".
	LocationWarning(path string) string
	// FailedFlushes returns how many flushes have failed on the same disk, for any file. Each failure may have lost
	// unflushed bytes of every file there. A failure is counted before the failed flush returns, and before any
	// concurrent flush returns success.
	FailedFlushes() uint64
}

// File is an open file. All methods except Close may be called concurrently.
type File interface {
	ReadAt(b []byte, off int64) error
	WriteAt(b []byte, off int64) error
	// Zero makes a range read as zeros, and frees its space. That is durable after Flush.
	Zero(off, n int64) error
	// Reserve allocates the space of a range that is about to be written, if that makes the writes faster. The range
	// still reads as before.
	Reserve(off, n int64) error
	// Extents returns the parts between off and end that may have data, in ascending order.
	Extents(off, end int64) ([]peer.Extent, error)
	// Flush makes durable what was written before. If it fails, any byte may be lost that was written since the last
	// flush. It also fails, with ErrOtherFlushFailed, if any flush on the same disk has failed since the file was
	// opened.
	Flush() error
	Size() (int64, error)
	// Lock locks the file. It returns ErrInUse if another process has it locked.
	Lock() error
	Close() error
}

// Unwrap returns the file that f wraps, if f has a method Unwrap, and otherwise f itself. The wrapper does not notice
// what is done to the result.
func Unwrap(f File) File {
	if w, ok := f.(interface{ Unwrap() File }); ok {
		return w.Unwrap()
	}

	return f
}

// WriteNew writes a file durably under another name, and then renames it. So the file appears atomically: after a crash
// it is complete or absent.
func WriteNew(d Disk, path string, b []byte) error { return writeNew(d, path, b, false) }

// WriteNewInFullPool is like WriteNew, but may take the slop space of a block device, and exceed its limit.
func WriteNewInFullPool(d Disk, path string, b []byte) error { return writeNew(d, path, b, true) }

func writeNew(d Disk, path string, b []byte, takesSlop bool) error {
	tmp := path + ".new"
	if err := d.RemoveAll(tmp); err != nil {
		return err
	}
	if err := d.Create(tmp, int64(len(b)), false); err != nil {
		return err
	}
	f, err := d.Open(tmp, BlockSize)
	if err != nil {
		return err
	}
	if units := UnitsOf(f); units != nil && takesSlop {
		err = units.TakeSlop(0, int64(len(b)))
	}
	if err == nil {
		err = f.WriteAt(b, 0)
	}
	if err == nil {
		err = f.Flush()
	}
	cerr := f.Close()
	if err == nil {
		err = cerr
	}
	if err == nil {
		err = d.Rename(tmp, path)
	}
	if err == nil {
		err = d.SyncDir(filepath.Dir(path))
	}
	return err
}

// ReadSparse is like ReadAt, but does not read the holes of the file. A file system also reports preallocated space
// that was never written as a hole. The range consists of whole blocks.
func ReadSparse(f File, b []byte, off int64) error {
	parts, err := DataIn(f, off, off+int64(len(b)))
	clear(b)
	for _, x := range parts {
		if err == nil {
			err = f.ReadAt(b[x.Off-off:][:x.Len], x.Off)
		}
	}
	return err
}

// ReadBlock reads the first block of an open file.
func ReadBlock(f File) ([]byte, error) {
	size, err := f.Size()
	if err != nil {
		return nil, err
	}
	if size < BlockSize {
		return nil, ShortError(size)
	}
	b := make([]byte, BlockSize)
	return b, f.ReadAt(b, 0)
}

// ReadBlockAt reads the first block of the file at a path.
func ReadBlockAt(d Disk, path string) ([]byte, error) {
	f, err := d.Open(path, BlockSize)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return ReadBlock(f)
}

// Progress is called whenever the disk of a pool that is being inspected or opened has completed a step of that. A
// large pool takes many steps, so this tells it from a disk that hangs. It may be nil, must not block, and may still be
// called when the pool is open.
type Progress func()

// Note calls p, unless it is nil.
func (p Progress) Note() {
	if p != nil {
		p()
	}
}
