package rotsim

import (
	"errors"
	"maps"
	"os"
	"path"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/pmsapp/pmsapp/internal/sim"
	"github.com/pmsapp/pmsapp/replication/peer"
	"github.com/pmsapp/pmsapp/replication/replica/groupcommit"
	"github.com/pmsapp/pmsapp/replication/replica/vfs"
)

var errDead = errors.New("the process has ended")

// disk is the file system of a node. A power cut keeps or loses each sector that was not flushed. Names are durable at
// once, because the crash tests of package replica cover them.
type disk struct {
	mu    sync.Mutex           // guards the fields below, the files, and the mounts
	rand  *sim.Rand            // decides what a power cut keeps
	files map[string]*sim.File // by path; nil for a directory
	bad   []sector             // those whose reads fail until they are written

	window *groupcommit.Window // says whether it counts as slow
}

// sector is a sector of a file.
type sector struct {
	file *sim.File
	off  int64
}

// newDisk returns an empty disk. Half of all disks count as slow, although their flushes take no time.
func newDisk(seed uint64) *disk {
	d := &disk{rand: sim.NewRand(seed), files: map[string]*sim.File{stateDir: nil, poolDir: nil},
		window: groupcommit.NewWindow(func(time.Duration) {})}

	for seed%2 == 0 && !d.window.IsSlow() {
		d.window.NoteFlush(groupcommit.SlowFlush)
	}

	return d
}

func (d *disk) Window() *groupcommit.Window { return d.window }

// read returns the bytes of a file. The length -1 stands for all of them.
func (d *disk) read(name string, off, n int64) []byte {
	d.mu.Lock()
	defer d.mu.Unlock()

	if n < 0 {
		n = d.files[name].Size()
	}

	return d.files[name].Read(off, n)
}

// corrupt changes the bytes of a file, and nobody notices.
func (d *disk) corrupt(name string, off int64, b []byte) {
	d.mu.Lock()
	defer d.mu.Unlock()

	d.files[name].CorruptMedia(off, b, true)
}

// spoilSector makes a sector of a file unreadable.
func (d *disk) spoilSector(name string, off int64) {
	d.mu.Lock()
	defer d.mu.Unlock()

	d.bad = append(d.bad, sector{d.files[name], off})
}

// ending says how a process ends.
type ending string

const (
	orderly  ending = "an orderly stop"
	killed   ending = "a kill" // The page cache survives.
	powerCut ending = "a power cut"
)

// mount is the access of one process to its disk. It implements vfs.Disk.
type mount struct {
	*disk
	dead chan struct{} // closed when the process has ended

	how       ending // how it has ended, or will when stepsLeft have passed
	stepsLeft int    // counts writes and flushes; 0 if no end is planned
}

func (m *mount) isDead() bool {
	select {
	case <-m.dead:
		return true
	default:
		return false
	}
}

// endAfter ends the process instead of its nth write or flush from now on, or at once if n is 0.
func (m *mount) endAfter(n int, how ending) {
	m.mu.Lock()
	defer m.mu.Unlock()

	if m.isDead() {
		return
	}

	m.how, m.stepsLeft = how, n
	if n == 0 {
		m.end()
	}
}

// spare cancels a planned end.
func (m *mount) spare() {
	m.mu.Lock()
	defer m.mu.Unlock()

	m.stepsLeft = 0
}

// end ends the process. The caller holds mu.
func (m *mount) end() {
	close(m.dead)

	for _, name := range slices.Sorted(maps.Keys(m.files)) {
		if m.files[name] != nil && m.how == powerCut {
			m.files[name].Crash(m.rand, nil)
		}
	}
}

// do carries out a call, unless the process has ended.
func (m *mount) do(call func() error) error {
	m.mu.Lock()
	defer m.mu.Unlock()

	if m.isDead() {
		return errDead
	}

	return call()
}

// with carries out a call for a name that must exist.
func (m *mount) with(name string, call func(*sim.File) error) error {
	return m.do(func() error {
		f, exists := m.files[name]
		if !exists {
			return &os.PathError{Op: "open", Path: name, Err: os.ErrNotExist}
		}

		return call(f)
	})
}

func (m *mount) add(name string, f *sim.File) error {
	return m.with(path.Dir(name), func(*sim.File) error {
		if _, exists := m.files[name]; exists {
			return os.ErrExist
		}

		m.files[name] = f

		return nil
	})
}

func isWithin(name, dir string) bool { return name == dir || strings.HasPrefix(name, dir+"/") }

func (m *mount) Create(name string, size int64, _ bool) error { return m.add(name, sim.NewFile(size)) }
func (m *mount) Mkdir(name string) error                      { return m.add(name, nil) }

func (m *mount) Open(name string, _ int) (opened vfs.File, err error) {
	err = m.with(name, func(f *sim.File) error {
		if f == nil {
			return syscall.EISDIR
		}

		opened = &file{m, f}

		return nil
	})

	return opened, err
}

func (m *mount) Extend(name string, size int64) error {
	return m.with(name, func(f *sim.File) error {
		f.Grow(max(size, f.Size()))
		return nil
	})
}

func (m *mount) Rename(from, to string) error {
	return m.with(from, func(*sim.File) error {
		for _, name := range slices.Collect(maps.Keys(m.files)) {
			if isWithin(name, from) {
				m.files[to+name[len(from):]] = m.files[name]
				delete(m.files, name)
			}
		}

		return nil
	})
}

func (m *mount) RemoveAll(dir string) error {
	return m.do(func() error {
		maps.DeleteFunc(m.files, func(name string, _ *sim.File) bool { return isWithin(name, dir) })
		return nil
	})
}

func (m *mount) List(dir string) (names []string, err error) {
	err = m.with(dir, func(*sim.File) error {
		for name := range m.files {
			if path.Dir(name) == dir {
				names = append(names, path.Base(name))
			}
		}

		return nil
	})
	slices.Sort(names)

	return names, err
}

func (m *mount) SyncDir(dir string) error { return m.with(dir, func(*sim.File) error { return nil }) }

func (m *mount) OpenDevicePool(string, bool, func(vfs.Disk) error) (vfs.Disk, func() error, error) {
	return nil, nil, nil // The pool is a directory.
}

func (m *mount) Usage(string) (size, free int64, err error) { return 1 << 40, 1 << 40, nil }
func (m *mount) AllocatedBytes(string) (int64, error)       { return 0, nil }
func (m *mount) DisableCopyOnWrite(string, bool) error      { return nil }
func (m *mount) LocationWarning(string) string              { return "" }
func (m *mount) FailedFlushes() uint64                      { return 0 }

// file is an open file. It implements vfs.File.
type file struct {
	m    *mount
	data *sim.File
}

// in carries out a call for a range of the file.
func (f *file) in(off, n int64, call func()) error {
	return f.m.do(func() error {
		if off < 0 || off+n > f.data.Size() {
			return syscall.EINVAL
		}

		call()

		return nil
	})
}

// step is like in, for a call before which the process may end.
func (f *file) step(off, n int64, call func()) error {
	err := f.in(off, n, func() {
		if f.m.stepsLeft == 1 {
			f.m.end()
			return
		}

		f.m.stepsLeft = max(f.m.stepsLeft-1, 0)
		call()
	})
	if f.m.isDead() {
		return errDead
	}

	return err
}

// covers returns a function that tells whether a sector is in a range of the file.
func (f *file) covers(off, n int64) func(sector) bool {
	return func(x sector) bool { return x.file == f.data && off <= x.off && x.off < off+n }
}

func (f *file) ReadAt(b []byte, off int64) error {
	isBad := false

	err := f.in(off, int64(len(b)), func() {
		isBad = slices.ContainsFunc(f.m.bad, f.covers(off, int64(len(b))))
		if !isBad {
			f.data.ReadInto(b, off)
		}
	})
	if isBad {
		return syscall.EIO
	}

	return err
}

func (f *file) WriteAt(b []byte, off int64) error {
	return f.change(off, int64(len(b)), func() { f.data.Write(off, b) })
}

// change is like step, for a call that overwrites the range.
func (f *file) change(off, n int64, call func()) error {
	return f.step(off, n, func() {
		f.m.bad = slices.DeleteFunc(f.m.bad, f.covers(off, n))
		call()
	})
}

func (f *file) Extents(off, end int64) (all []peer.Extent, err error) {
	err = f.in(off, end-off, func() {
		f.data.Extents(off, end-off, func(at, n int64) { all = append(all, peer.Extent{Off: at, Len: n}) })
	})

	return all, err
}

func (f *file) Size() (size int64, err error) {
	err = f.in(0, 0, func() { size = f.data.Size() })
	return size, err
}

func (f *file) Zero(off, n int64) error    { return f.change(off, n, func() { f.data.Zero(off, n) }) }
func (f *file) Flush() error               { return f.step(0, 0, func() { f.data.Flush().Done() }) }
func (f *file) Reserve(off, n int64) error { return f.in(off, n, func() {}) }
func (f *file) JournalsAllocations() bool  { return true }
func (f *file) Lock() error                { return nil }
func (f *file) Close() error               { return nil }
