package replica

import (
	"path/filepath"

	"github.com/pmsapp/pmsapp/replication/peer"
)

// disk is the file system that stores a node's files. The product uses the operating system's files (osDisk). The tests
// use a disk that records every step, and that can crash between any two steps. After a crash, only these things are
// certain:
//
//   - Bytes of a file are durable after its flush. Before that, each sector of 512 bytes is either kept or lost.
//   - A name that was made, changed or removed is durable after syncDir of its directory.
//   - If only the process dies, nothing becomes durable by that, and nothing is lost. In a pool on a block device,
//     however, everything may be lost that is not durable.
type disk interface {
	// open opens a file. The parameter grain is an alignment in bytes: the caller only uses offsets and lengths that
	// are multiples of it.
	open(path string, grain int) (file, error)
	// create makes a file of zeros. Its content is durable when create returns, but its name is not. If the parameter
	// reserve is set, all its space is preallocated.
	create(path string, size int64, reserve bool) error
	// extend makes a file at least size bytes long, durably. The new bytes read as zeros.
	extend(path string, size int64) error
	mkdir(path string) error
	rename(from, to string) error
	removeAll(path string) error
	list(path string) ([]string, error)
	syncDir(path string) error
	// openDevicePool opens the storage of the pool at a path. It returns the disk that has the pool's files, and a
	// function that releases it. If the path is a directory, d may be nil: the pool's files are then on this disk. If
	// mayFormat is set, a blank block device may be formatted. The callback accept runs before anything is written to a
	// device; it may read the files, and refuse them.
	openDevicePool(path string, mayFormat bool, accept func(disk) error) (d disk, release func() error, err error)
	// usage returns how many bytes of space there are for files at a path, and how many of these are free.
	usage(path string) (size, free int64, err error)
	// allocatedBytes returns how many bytes of the disk a file takes. That is less than its size if it has holes.
	allocatedBytes(path string) (int64, error)
	// disableCopyOnWrite tells the file system to overwrite a file in place, without copy-on-write. For a directory,
	// that applies to all files that are created there from now on. If mayReplace is set, it may replace the file by a
	// copy that is overwritten in place. If it cannot turn copy-on-write off, it returns an ErrCopyOnWrite that says
	// why. Nobody may have the file open.
	disableCopyOnWrite(path string, mayReplace bool) error
	// locationWarning returns a warning if a pool is in a risky location, such as tmpfs or the root file system, or
	// else "".
	locationWarning(path string) string
	// failedFlushes returns how many flushes have failed on the same disk, for any file. Each failure may have lost
	// unflushed bytes of every file there. A failure is counted before the failed flush returns, and before any
	// concurrent flush returns success.
	failedFlushes() uint64
}

// file is an open file. All methods except close may be called concurrently.
type file interface {
	readAt(b []byte, off int64) error
	writeAt(b []byte, off int64) error
	// zero makes a range read as zeros, and frees its space. That is durable after flush.
	zero(off, n int64) error
	// reserve allocates the space of a range that is about to be written, if that makes the writes faster. The range
	// still reads as before.
	reserve(off, n int64) error
	// extents returns the parts between off and end that may have data, in ascending order.
	extents(off, end int64) ([]peer.Extent, error)
	// flush makes durable what was written before. If it fails, any byte may be lost that was written since the last
	// flush. It also fails, with errOtherFlushFailed, if any flush on the same disk has failed since the file was
	// opened.
	flush() error
	size() (int64, error)
	// lock locks the file. It returns ErrInUse if another process has it locked.
	lock() error
	close() error
}

// writeNew writes a file durably under another name, and then renames it. So the file appears atomically: after a crash
// it is complete or absent.
func writeNew(d disk, path string, b []byte) error {
	tmp := path + ".new"
	if err := d.removeAll(tmp); err != nil {
		return err
	}
	if err := d.create(tmp, int64(len(b)), false); err != nil {
		return err
	}
	f, err := d.open(tmp, blockSize)
	if err != nil {
		return err
	}
	err = f.writeAt(b, 0)
	if err == nil {
		err = f.flush()
	}
	if cerr := f.close(); err == nil {
		err = cerr
	}
	if err == nil {
		err = d.rename(tmp, path)
	}
	if err == nil {
		err = d.syncDir(filepath.Dir(path))
	}
	return err
}

// readSparse is like readAt, but does not read the holes of the file. A file system also reports preallocated space
// that was never written as a hole. The range consists of whole blocks.
func readSparse(f file, b []byte, off int64) error {
	parts, err := dataIn(f, off, off+int64(len(b)))
	clear(b)
	for _, x := range parts {
		if err == nil {
			err = f.readAt(b[x.Off-off:][:x.Len], x.Off)
		}
	}
	return err
}

// readBlock reads the first block of an open file.
func readBlock(f file) ([]byte, error) {
	size, err := f.size()
	if err != nil {
		return nil, err
	}
	if size < blockSize {
		return nil, errShort(size)
	}
	b := make([]byte, blockSize)
	return b, f.readAt(b, 0)
}

func readBlockAt(d disk, path string) ([]byte, error) {
	f, err := d.open(path, blockSize)
	if err != nil {
		return nil, err
	}
	defer f.close()
	return readBlock(f)
}
