package vfs

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/exclusive"
	"github.com/pmsapp/pmsapp/internal/ownfile"
	"github.com/pmsapp/pmsapp/replication/diskqueue"
	"github.com/pmsapp/pmsapp/replication/peer"
	"github.com/pmsapp/pmsapp/replication/replica/groupcommit"
)

// OSDisk implements Disk with the files of the operating system.
type OSDisk struct {
	table    *diskTable              // the disks of a node; nil: failed flushes of other files do not count
	on       DiskSet                 // the disks on which the files are
	queue    *diskqueue.Queue        // counts the requests of these disks; nil: nothing does
	FSType   func(path string) int64 // returns the f_type of statfs(2), for tests; nil: the kernel is asked
	root     *poolRoot               // the directory of the pool that has the files; nil: they are in no pool
	Progress Progress                // of OpenDevicePool
	window   *groupcommit.Window     // times the flushes of files; nil: nothing does
}

// poolRoot is the directory of a pool. Its files are reached by their paths. So before a path is used, the method check
// makes sure that no other directory or disk has taken the place of this one.
type poolRoot struct {
	path   string
	was    os.FileInfo
	limits atomic.Pointer[DirectoryLimits] // see SetLimits

	own        atomic.Pointer[ownBytes] // not nil while limits has bounds
	hasRemoved atomic.Bool              // files were removed since AwaitMeasurement last looked
	measuring  sync.Mutex               // held while a new value for own is under way; guards the next field
	committed  int64                    // what the files took when commitIfLagging last committed
}

func (r *poolRoot) check() error {
	if r == nil {
		return nil
	}
	is, err := os.Stat(r.path)
	if errors.Is(err, os.ErrNotExist) || err == nil && !os.SameFile(is, r.was) {
		return ErrMoved
	}
	return err
}

// do runs the function change, provided that the path still leads to the pool.
func (r *poolRoot) do(change func() error) error {
	if err := r.check(); err != nil {
		return err
	}
	return change()
}

// NewOSDisk returns the disk of a node whose state is at a path. The disks of its pools come from OpenDevicePool.
func NewOSDisk(path string) OSDisk {
	t := &diskTable{disks: map[string]*FlushTracker{}, queues: map[string]*diskqueue.Queue{}}
	return OSDisk{table: t, on: t.disksAt(path), queue: t.queueAt(path)}
}

// osFile is an open file. It is accessed by direct I/O if its offsets and lengths are aligned well enough for that, and
// otherwise through the page cache, but never in both ways (invariant 3; docs/adr/direct-io.md).
type osFile struct {
	f      *os.File
	claim  *exclusive.Claim // closes f, if f has a lock or a block device for itself; else nil
	direct bool             // it is used with direct I/O
	memory int              // buffers must be aligned to this for direct I/O, in bytes

	on     DiskSet             // the disks on which the file is
	since  uint64              // how many flushes had failed on these disks when the file was opened
	queue  *diskqueue.Queue    // counts the requests of these disks; nil: nothing does
	window *groupcommit.Window // times the flushes; nil: nothing does
}

func (d OSDisk) Open(path string, grain int) (File, error) {
	if err := d.root.check(); err != nil {
		return nil, err
	}
	since := d.on.Failures()
	f, err := ownfile.OpenFile(path, os.O_RDWR|unix.O_DIRECT, 0)
	if err == nil {
		var st unix.Statx_t
		if serr := unix.Statx(int(f.Fd()), "", unix.AT_EMPTY_PATH, unix.STATX_DIOALIGN, &st); serr == nil &&
			st.Mask&unix.STATX_DIOALIGN != 0 && st.Dio_offset_align > 0 && int(st.Dio_offset_align) <= grain &&
			st.Dio_mem_align <= block.Align {
			return &osFile{f: f, direct: true, memory: int(st.Dio_mem_align), on: d.on, since: since,
				queue: d.queue, window: d.window}, nil
		}
		f.Close()
	}
	if f, err = ownfile.OpenFile(path, os.O_RDWR, 0); err != nil {
		return nil, err
	}
	o := &osFile{f: f, on: d.on, since: since, queue: d.queue}
	// The page cache may have bytes of a former process, or of a failed flush, that the disk lacks. Flush them, and
	// then drop everything from the cache. So what is read from here on is what the disk has (invariant 10).
	if err := o.Flush(); err != nil {
		f.Close()
		return nil, err
	}
	if err := unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED); err != nil {
		f.Close()
		return nil, err
	}
	o.window = d.window
	return o, nil
}

func (d OSDisk) Create(path string, size int64, reserve bool) error {
	if err := d.root.check(); err != nil {
		return err
	}
	since := d.on.Failures()
	var f *os.File
	err := retryFalseFull(statfsAt(filepath.Dir(path)), func() (err error) {
		f, err = ownfile.OpenFile(path, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
		return err
	})
	if err != nil {
		return err
	}
	if d.fsType(path) == unix.BTRFS_SUPER_MAGIC {
		_, _ = setNoCOW(f) // createPool has refused file systems on which this could fail
	}
	err = f.Truncate(size)
	if err == nil && reserve {
		o := &osFile{f: f}
		if err = o.fallocate(0, 0, size); errors.Is(err, syscall.EOPNOTSUPP) {
			err = o.writeZeros(0, size)
		}
	}
	return errors.Join(err, d.sync(f, since), f.Close())
}

// sync makes a file or a directory durable. The parameter since is the value that FailedFlushes returned before the
// file was changed; sync fails if a flush on the same disk has failed after that.
func (d OSDisk) sync(f *os.File, since uint64) error {
	return d.on.Flush(since, func() error {
		defer d.queue.Begin(diskqueue.Write, 1).End()
		return f.Sync()
	})
}

func (d OSDisk) Extend(path string, size int64) error {
	if err := d.root.check(); err != nil {
		return err
	}
	since := d.on.Failures()
	f, err := ownfile.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	info, err := f.Stat()
	if err == nil && info.Size() < size {
		err = f.Truncate(size)
	}
	return errors.Join(err, d.sync(f, since), f.Close())
}

func (d OSDisk) Mkdir(path string) error {
	return d.addName(path, func() error { return os.Mkdir(path, 0o700) })
}

func (d OSDisk) Rename(from, to string) error {
	return d.addName(to, func() error { return os.Rename(from, to) })
}

// addName runs the function change, which adds path to its directory. The directory may have to grow for that.
func (d OSDisk) addName(path string, change func() error) error {
	return retryFalseFull(statfsAt(filepath.Dir(path)), func() error { return d.root.do(change) })
}

func (d OSDisk) RemoveAll(path string) error {
	if d.root != nil {
		defer d.root.hasRemoved.Store(true)
	}

	return d.root.do(func() error { return os.RemoveAll(path) })
}

func (OSDisk) List(path string) ([]string, error) {
	entries, err := os.ReadDir(path)
	var names []string
	for _, e := range entries {
		names = append(names, e.Name())
	}
	return names, err
}

func (d OSDisk) SyncDir(path string) error {
	if err := d.root.check(); err != nil {
		return err
	}
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(d.sync(f, d.on.Failures()), f.Close())
}

func (OSDisk) AllocatedBytes(path string) (int64, error) {
	var st unix.Stat_t
	if err := unix.Stat(path, &st); err != nil {
		return 0, &os.PathError{Op: "stat", Path: path, Err: err}
	}
	return st.Blocks * 512, nil // stat(2) counts in units of 512 bytes, whatever blocks the file system has
}

func (d OSDisk) FailedFlushes() uint64 { return d.on.Failures() }

// aligned reports whether b begins and ends at multiples of n, a power of two.
func aligned(b []byte, n int) bool {
	return n <= 1 || (uintptr(unsafe.Pointer(unsafe.SliceData(b)))|uintptr(len(b)))&uintptr(n-1) == 0
}

// isAligned reports whether a buffer is aligned well enough to be used for direct I/O.
func (o *osFile) isAligned(b []byte) bool { return !o.direct || aligned(b, o.memory) }

func (o *osFile) ReadAt(b []byte, off int64) error {
	if !o.isAligned(b) {
		p := block.Get(len(b))
		defer block.Put(p)
		if err := o.ReadAt(p, off); err != nil {
			return err
		}
		copy(b, p)
		return nil
	}
	defer o.queue.Begin(accessOf(false, !o.direct), 1).End()
	if n, err := o.f.ReadAt(b, off); err != nil && !(errors.Is(err, io.EOF) && n == len(b)) {
		return err
	}
	return nil
}

func (o *osFile) WriteAt(b []byte, off int64) error {
	if !o.isAligned(b) {
		p := block.Get(len(b))
		defer block.Put(p)
		copy(p, b)
		b = p
	}
	return retryFalseFull(o.statfs, func() error {
		defer o.queue.Begin(accessOf(true, !o.direct), 1).End()
		_, err := o.f.WriteAt(b, off)
		return err
	})
}

func (o *osFile) Zero(off, n int64) error {
	err := o.fallocate(unix.FALLOC_FL_PUNCH_HOLE|unix.FALLOC_FL_KEEP_SIZE, off, n)
	if errors.Is(err, syscall.EOPNOTSUPP) {
		return o.writeZeros(off, n)
	}
	return err
}

// Reserve implements File: it preallocates a range. That speeds up writes on ext4, where only one writer at a time can
// write into the holes of a file. Many can write concurrently into space that is already allocated.
func (o *osFile) Reserve(off, n int64) error {
	_, err := o.allocate(off, n)
	return err
}

// Preallocate is like the method Reserve of f, and also reports whether the space is allocated now. That is not so in a
// pool on a block device, and if the file system cannot preallocate.
func Preallocate(f File, off, n int64) (bool, error) {
	if o, ok := Unwrap(f).(*osFile); ok {
		return o.allocate(off, n)
	}

	return false, nil
}

// allocate preallocates the space of a range with fallocate(2). It returns false if the file system does not support
// that, or after an error.
func (o *osFile) allocate(off, n int64) (bool, error) {
	err := o.fallocate(unix.FALLOC_FL_KEEP_SIZE, off, n)
	if errors.Is(err, syscall.EOPNOTSUPP) {
		return false, nil
	}
	return err == nil, err
}

func (o *osFile) writeZeros(off, n int64) error {
	b := block.Get(int(min(n, 1<<20)))
	defer block.Put(b)
	clear(b)
	for n > 0 {
		part := min(n, int64(len(b)))
		if err := o.WriteAt(b[:part], off); err != nil {
			return err
		}
		off, n = off+part, n-part
	}
	return nil
}

// MaxExtents is the largest number of extents in a response. If there are more, the last one reaches to the end of the
// range.
const MaxExtents = 1 << 16

func (o *osFile) Extents(off, end int64) (out []peer.Extent, err error) {
	for at := off; at < end; {
		from, err := unix.Seek(int(o.f.Fd()), at, unix.SEEK_DATA)
		if errors.Is(err, syscall.ENXIO) || err == nil && from >= end {
			return out, nil
		}
		if err != nil {
			return nil, err
		}
		from = max(off, from/512*512)
		if len(out) == MaxExtents-1 {
			return append(out, peer.Extent{Off: from, Len: end - from}), nil
		}
		to, err := unix.Seek(int(o.f.Fd()), max(from, at), unix.SEEK_HOLE)
		if err != nil {
			return nil, err
		}
		to = min(end, (to+511)/512*512)
		if k := len(out); k > 0 && out[k-1].Off+out[k-1].Len >= from {
			out[k-1].Len = to - out[k-1].Off
		} else {
			out = append(out, peer.Extent{Off: from, Len: to - from})
		}
		at = to
	}
	return out, nil
}

func (o *osFile) Flush() error {
	return o.on.Flush(o.since, func() error {
		defer o.queue.Begin(diskqueue.Write, 1).End()
		return timeFlush(o.window, func() error {
			return retryOnEINTR(func() error { return unix.Fdatasync(int(o.f.Fd())) })
		})
	})
}

func (o *osFile) Size() (int64, error) {
	info, err := o.f.Stat()
	if err != nil {
		return 0, err
	}
	return info.Size(), nil
}

func (o *osFile) Lock() error {
	c, err := exclusive.Lock(o.f)
	if errors.Is(err, exclusive.ErrHeld) {
		return ErrInUse
	} else if err != nil {
		return err
	}
	o.claim = c
	return nil
}

func (o *osFile) Close() error {
	if o.claim != nil {
		return o.claim.Close()
	}
	return o.f.Close()
}

// retryOnEINTR calls fn, and calls it once more whenever a signal has interrupted it.
func retryOnEINTR(fn func() error) error {
	for {
		if err := fn(); !errors.Is(err, syscall.EINTR) {
			return err
		}
	}
}
