package datapath

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/replication/poolfs"
	"github.com/pmsapp/pmsapp/replication/replica/groupcommit"
	"github.com/pmsapp/pmsapp/replication/replica/vfs"
)

// These are the paths on a countedDisk.
const (
	stateDir      = "/state"
	directoryPool = "/directory"
	devicePool    = "/device"
)

const countedSize = 16 << 30

// countedDisk is a consumer SSD in memory that counts its flushes. It implements vfs.Disk. It counts as slow, but no
// flush waits for another one, so its counts are upper bounds.
type countedDisk struct {
	flushes   atomic.Int64
	window    *groupcommit.Window
	flushTime atomic.Int64 // in nanoseconds; 0 unless a test needs writes to queue

	mu    sync.Mutex             // guards files
	files map[string]*memoryFile // by path; nil for a directory
}

func newCountedDisk() *countedDisk {
	d := &countedDisk{window: groupcommit.NewWindow(func(time.Duration) {}),
		files: map[string]*memoryFile{stateDir: nil, directoryPool: nil}}
	for !d.window.IsSlow() {
		d.window.NoteFlush(5 * time.Millisecond)
	}

	return d
}

// with calls fn for a name that must exist, and holds mu meanwhile.
func (d *countedDisk) with(name string, fn func(*memoryFile) error) error {
	d.mu.Lock()
	defer d.mu.Unlock()

	f, exists := d.files[name]
	if !exists {
		return os.ErrNotExist
	}

	return fn(f)
}

func (d *countedDisk) add(name string, f *memoryFile) error {
	return d.with(filepath.Dir(name), func(*memoryFile) error {
		if _, exists := d.files[name]; exists {
			return os.ErrExist
		}
		d.files[name] = f

		return nil
	})
}

func isWithin(name, dir string) bool { return name == dir || strings.HasPrefix(name, dir+"/") }

func (d *countedDisk) Mkdir(name string) error { return d.add(name, nil) }

func (d *countedDisk) Create(name string, size int64, _ bool) error {
	d.flushes.Add(1)

	return d.add(name, newMemoryFile(size))
}

func (d *countedDisk) Extend(name string, size int64) error {
	d.flushes.Add(1)

	return d.with(name, func(f *memoryFile) error {
		f.grow(size)
		return nil
	})
}

func (d *countedDisk) Open(name string, _ int) (opened vfs.File, err error) {
	err = d.with(name, func(f *memoryFile) error {
		if f == nil {
			return syscall.EISDIR
		}
		opened = countedFile{d, f}

		return nil
	})

	return opened, err
}

func (d *countedDisk) Rename(from, to string) error {
	return d.with(from, func(*memoryFile) error {
		for _, name := range slices.Collect(maps.Keys(d.files)) {
			if isWithin(name, from) {
				d.files[to+name[len(from):]] = d.files[name]
				delete(d.files, name)
			}
		}

		return nil
	})
}

func (d *countedDisk) RemoveAll(dir string) error {
	d.mu.Lock()
	defer d.mu.Unlock()

	maps.DeleteFunc(d.files, func(name string, _ *memoryFile) bool { return isWithin(name, dir) })

	return nil
}

func (d *countedDisk) List(dir string) (names []string, err error) {
	err = d.with(dir, func(*memoryFile) error {
		for _, name := range slices.Sorted(maps.Keys(d.files)) {
			if filepath.Dir(name) == dir {
				names = append(names, filepath.Base(name))
			}
		}

		return nil
	})

	return names, err
}

func (d *countedDisk) SyncDir(string) error {
	d.flushes.Add(1)

	return nil
}

func (d *countedDisk) OpenDevicePool(name string, mayFormat bool, accept func(vfs.Disk) error) (vfs.Disk, func() error,
	error) {
	if name != devicePool {
		return nil, nil, nil
	}

	device := countedDevice{d, newMemoryFile(countedSize)}
	pool, err := vfs.OpenBlockDisk(device, name, mayFormat, accept, poolfs.Options{})
	if err != nil {
		return nil, nil, err
	}

	return pool, pool.FS.Close, nil
}

func (d *countedDisk) Usage(string) (size, free int64, err error) {
	return countedSize, countedSize, nil
}
func (d *countedDisk) AllocatedBytes(string) (int64, error)  { return 0, nil }
func (d *countedDisk) DisableCopyOnWrite(string, bool) error { return nil }
func (d *countedDisk) LocationWarning(string) string         { return "" }
func (d *countedDisk) FailedFlushes() uint64                 { return 0 }
func (d *countedDisk) Window() *groupcommit.Window           { return d.window }

// countedFile is a file in a directory on XFS. It implements vfs.File.
type countedFile struct {
	d *countedDisk
	f *memoryFile
}

// Flush counts twice if the file system has to commit its journal.
func (f countedFile) Flush() error {
	f.d.flushes.Add(1)
	if f.f.takeNewPages() {
		f.d.flushes.Add(1)
	}
	time.Sleep(time.Duration(f.d.flushTime.Load()))

	return nil
}

func (f countedFile) ReadAt(b []byte, off int64) error {
	f.f.read(b, off)
	return nil
}

func (f countedFile) WriteAt(b []byte, off int64) error {
	f.f.write(b, off)
	return nil
}

func (f countedFile) Zero(off, n int64) error {
	f.f.punch(off, n)
	return nil
}

func (f countedFile) Extents(off, end int64) ([]block.Extent, error) {
	return f.f.extents(off, end), nil
}
func (f countedFile) Size() (int64, error)       { return f.f.grow(0), nil }
func (f countedFile) JournalsAllocations() bool  { return true }
func (f countedFile) Reserve(off, n int64) error { return nil }
func (f countedFile) Lock() error                { return nil }
func (f countedFile) Close() error               { return nil }

// countedDevice is a whole disk without a command for zeroing. It implements poolfs.Device.
type countedDevice countedFile

func (d countedDevice) Flush(bool) error {
	d.d.flushes.Add(1)
	time.Sleep(time.Duration(d.d.flushTime.Load()))

	return nil
}

func (d countedDevice) ReadAt(b []byte, off int64, _ bool) error {
	return countedFile(d).ReadAt(b, off)
}
func (d countedDevice) WriteAt(b []byte, off int64, _ bool) error {
	return countedFile(d).WriteAt(b, off)
}
func (d countedDevice) Zero(off, n int64) error     { return countedFile(d).Zero(off, n) }
func (d countedDevice) Discard(off, n int64) error  { return nil }
func (d countedDevice) Drop(off, n int64) error     { return nil }
func (d countedDevice) Size() int64                 { return countedSize }
func (d countedDevice) Grain() int                  { return 512 }
func (d countedDevice) WritesZeros() bool           { return true }
func (d countedDevice) Window() *groupcommit.Window { return d.d.window }
