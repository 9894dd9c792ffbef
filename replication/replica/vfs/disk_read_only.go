package vfs

import (
	"fmt"
	"os"
	"syscall"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/ownfile"
	"github.com/pmsapp/pmsapp/replication/poolfs"
)

// ReadOnly returns a disk that reads the files of d, which is an OSDisk or a BlockDisk, and changes nothing.
func ReadOnly(d Disk) Disk { return readOnlyDisk{d} }

// readOnlyDisk is the disk of a pool that is read without a node. It refuses changes, and ignores the flushes by which
// a node makes durable what it has read.
type readOnlyDisk struct {
	from Disk // an OSDisk or a BlockDisk
}

func (d readOnlyDisk) Open(path string, grain int) (File, error) {
	if _, isDevice := d.from.(*BlockDisk); isDevice {
		f, err := d.from.Open(path, grain)
		if err != nil {
			return nil, err
		}

		return readOnlyFile{f}, nil
	}

	f, err := OpenRegular(path)
	if err != nil {
		return nil, err
	}

	return readOnlyFile{&osFile{f: f}}, nil
}

// OpenRegular opens a file for reading. A damaged file system may have a FIFO or a device in its place.
func OpenRegular(path string) (*os.File, error) {
	info, err := os.Stat(path)
	if err != nil {
		return nil, err
	}
	if !info.Mode().IsRegular() {
		return nil, fmt.Errorf("%s is not a regular file: %w", path, syscall.EINVAL)
	}

	return ownfile.Open(path)
}

func (d readOnlyDisk) List(path string) ([]string, error)        { return d.from.List(path) }
func (d readOnlyDisk) Usage(path string) (int64, int64, error)   { return d.from.Usage(path) }
func (d readOnlyDisk) AllocatedBytes(path string) (int64, error) { return d.from.AllocatedBytes(path) }

func (readOnlyDisk) Create(string, int64, bool) error      { return syscall.EROFS }
func (readOnlyDisk) Extend(string, int64) error            { return syscall.EROFS }
func (readOnlyDisk) Mkdir(string) error                    { return syscall.EROFS }
func (readOnlyDisk) Rename(string, string) error           { return syscall.EROFS }
func (readOnlyDisk) RemoveAll(string) error                { return syscall.EROFS }
func (readOnlyDisk) DisableCopyOnWrite(string, bool) error { return syscall.EROFS }
func (readOnlyDisk) SyncDir(string) error                  { return nil }
func (readOnlyDisk) LocationWarning(string) string         { return "" }
func (readOnlyDisk) FailedFlushes() uint64                 { return 0 }

func (readOnlyDisk) OpenDevicePool(string, bool, func(Disk) error) (Disk, func() error, error) {
	return nil, nil, syscall.EROFS
}

// readOnlyFile is a file of a readOnlyDisk.
type readOnlyFile struct{ File }

func (readOnlyFile) WriteAt([]byte, int64) error { return syscall.EROFS }
func (readOnlyFile) Zero(int64, int64) error     { return syscall.EROFS }
func (readOnlyFile) Reserve(int64, int64) error  { return syscall.EROFS }
func (readOnlyFile) Flush() error                { return nil }

// readOnlyDevice is a device that refuses every change.
type readOnlyDevice struct {
	file *osFile
	size int64
}

// NewReadOnlyDevice returns a device of size bytes that reads from f. The parameter IsDirect says that f was opened for
// direct I/O. If f is nil, the caller has to provide the method ReadAt.
func NewReadOnlyDevice(f *os.File, isDirect bool, size int64) poolfs.Device {
	return readOnlyDevice{&osFile{f: f, direct: isDirect, memory: block.Align}, size}
}

func (d readOnlyDevice) ReadAt(b []byte, off int64, _ bool) error { return d.file.ReadAt(b, off) }

func (readOnlyDevice) WriteAt([]byte, int64, bool) error { return syscall.EROFS }
func (readOnlyDevice) Zero(int64, int64) error           { return syscall.EROFS }
func (readOnlyDevice) Discard(int64, int64) error        { return syscall.EROFS }
func (readOnlyDevice) Drop(int64, int64) error           { return nil }
func (readOnlyDevice) Flush(bool) error                  { return nil }
func (d readOnlyDevice) Size() int64                     { return d.size }
func (readOnlyDevice) Grain() int                        { return 512 }
