package replica

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/pmsapp/pmsapp/internal/humanize"
	"github.com/pmsapp/pmsapp/replication/diskqueue"
	"github.com/pmsapp/pmsapp/replication/peer"
	"github.com/pmsapp/pmsapp/replication/poolfs"
)

// blockDisk implements disk for a pool on a block device (docs/adr/block-pools.md). If a process dies, everything may
// be lost that was not flushed; in a directory it would still be in the page cache. So the replicas of such a pool get
// new incarnations each time that the pool is opened (invariant 10).
type blockDisk struct {
	fs      *poolfs.FS
	root    string           // the path of the device, with which the pool's file names begin
	queue   *diskqueue.Queue // counts the requests of the device; nil: nothing does
	device  *osDevice        // nil if the device is simulated, or only inspected
	flushes flushSequence    // numbers the flushes of its files
}

// openBlockDisk opens the files on a device that nobody else uses. If mayFormat is set, it first formats a blank
// device. The callback accept may look at the files and refuse them, before anything is written. The caller closes dev.
func openBlockDisk(dev poolfs.Device, path string, mayFormat bool, accept func(disk) error,
	opt poolfs.Options) (*blockDisk,
	error) {
	opt.Accept = func(fs *poolfs.FS) error { return accept(&blockDisk{fs: fs, root: path}) }
	fs, err := poolfs.Open(dev, opt)
	if errors.Is(err, poolfs.ErrBlank) && mayFormat {
		if err = formatDevice(dev, path, opt); err == nil {
			fs, err = poolfs.Open(dev, opt)
		}
	}
	switch {
	case errors.Is(err, poolfs.ErrBlank):
		err = fmt.Errorf("%w (%w): is it the right device?", ErrNotPool, err)
	case errors.Is(err, poolfs.ErrOccupied):
		err = occupiedError(path, err)
		if mayFormat && !errors.Is(err, poolfs.ErrOverwritten) { // otherwise a pool is there, or is expected there
			err = fmt.Errorf("%w; `pmsapp pool format --wipe` gives up what it holds", err)
		}
	case errors.Is(err, poolfs.ErrVersion):
		err = fmt.Errorf("%w (%w)", ErrVersion, err)
	case errors.Is(err, poolfs.ErrCorrupt):
		err = fmt.Errorf("%w (%w): %s", ErrCorrupt, err, dontEraseHint)
	}
	if err != nil {
		return nil, err
	}
	queued, _ := dev.(queuedDevice)
	device, _ := queued.Device.(*osDevice)
	return &blockDisk{fs: fs, root: path, queue: queued.queue, device: device}, nil
}

// dontEraseHint is the advice for a device with a pool that cannot be used.
const dontEraseHint = "do not erase this device while it may have the last copy of a volume"

// occupiedError turns a poolfs.ErrOccupied (the device has another program's data) into an ErrNotEmpty. If the device
// still contains a pool, the error also says how to repair it.
func occupiedError(path string, err error) error {
	if errors.Is(err, poolfs.ErrOverwritten) {
		return overwrittenError{path, err}
	}
	return fmt.Errorf("%w (%w)", ErrNotEmpty, err)
}

// overwrittenError is an ErrNotEmpty for a device whose beginning or end another program has overwritten, but which
// still contains a pool.
type overwrittenError struct {
	path string
	err  error
}

func (e overwrittenError) Error() string {
	return fmt.Sprintf("%v; if nobody needs that, run on this machine: pmsapp pool repair %s", e.err,
		humanize.Word(e.path))
}

func (e overwrittenError) Unwrap() []error { return []error{ErrNotEmpty, e.err} }

// MayBePool reports whether an error of Inspect, FormatDevice or AddPool is about a device that has a pool, or parts of
// one. Such a device may have the last copy of a volume, so no message advises to erase it.
func MayBePool(err error) bool {
	return slices.ContainsFunc([]error{poolfs.ErrCorrupt, poolfs.ErrVersion, poolfs.ErrTooSmall, poolfs.ErrOverwritten,
		poolfs.ErrPartition, ErrCorrupt, ErrVersion, ErrForeign, errIsPool},
		func(target error) bool { return errors.Is(err, target) })
}

func formatDevice(dev poolfs.Device, path string, opt poolfs.Options) error {
	layout := poolfs.StandardLayout
	if isWholeDisk(path) {
		layout = poolfs.WholeDiskLayout
	}
	l, err := layout(dev.Size())
	if err == nil {
		err = poolfs.Format(dev, l, opt)
	}
	return err
}

func (d *blockDisk) relative(path string) string { return strings.TrimPrefix(path, d.root) }

func (d *blockDisk) open(path string, grain int) (file, error) {
	f, err := d.fs.Open(d.relative(path), grain)
	if err != nil {
		return nil, err
	}
	return blockFile{f, &d.flushes}, nil
}

func (d *blockDisk) create(path string, size int64, reserve bool) error {
	return d.fs.Create(d.relative(path), size, reserve)
}

func (d *blockDisk) extend(path string, size int64) error { return d.fs.Extend(d.relative(path), size) }
func (d *blockDisk) mkdir(path string) error              { return d.fs.Mkdir(d.relative(path)) }
func (d *blockDisk) rename(from, to string) error {
	return d.fs.Rename(d.relative(from), d.relative(to))
}
func (d *blockDisk) removeAll(path string) error        { return d.fs.RemoveAll(d.relative(path)) }
func (d *blockDisk) list(path string) ([]string, error) { return d.fs.List(d.relative(path)) }
func (d *blockDisk) syncDir(string) error               { return d.fs.Sync() }

func (d *blockDisk) usage(string) (size, free int64, err error) {
	size, free = d.fs.Usage()
	if err := d.fs.Err(); err != nil {
		return size, free, fmt.Errorf("its device failed to write: %w", err)
	}
	return size, free, nil
}

func (d *blockDisk) allocatedBytes(path string) (int64, error) {
	return d.fs.AllocatedBytes(d.relative(path))
}

func (d *blockDisk) failedFlushes() uint64 { return d.fs.Failures() }

func (d *blockDisk) disableCopyOnWrite(string, bool) error { return nil }
func (d *blockDisk) locationWarning(string) string         { return "" }

func (d *blockDisk) openDevicePool(string, bool, func(disk) error) (disk, func() error, error) {
	return nil, nil, os.ErrInvalid
}

// blockFile is a file of a blockDisk.
type blockFile struct {
	f       *poolfs.File
	flushes *flushSequence
}

func (f blockFile) readAt(b []byte, off int64) error  { return f.f.ReadAt(b, off) }
func (f blockFile) writeAt(b []byte, off int64) error { return f.f.WriteAt(b, off) }
func (f blockFile) zero(off, n int64) error           { return f.f.Zero(off, n) }

// reserve implements file, and does nothing. In a pool on a block device, writers do not wait for each other while
// space is allocated, so preallocation would not make them faster.
func (f blockFile) reserve(off, n int64) error { return nil }
func (f blockFile) flush() error               { return f.flushes.run(f.f.Flush) }
func (f blockFile) size() (int64, error)       { return f.f.Size() }
func (f blockFile) lock() error                { return nil } // the whole device is locked
func (f blockFile) close() error               { return f.f.Close() }

func (f blockFile) extents(off, end int64) ([]peer.Extent, error) {
	list, err := f.f.Extents(off, end, maxExtents)
	out := make([]peer.Extent, len(list))
	for i, x := range list {
		out[i] = peer.Extent(x)
	}
	return out, err
}
