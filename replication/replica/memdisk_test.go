package replica

import (
	"bytes"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/pmsapp/pmsapp/internal/sim"
	"github.com/pmsapp/pmsapp/replication/peer"
	"github.com/pmsapp/pmsapp/replication/poolfs"
	"github.com/pmsapp/pmsapp/replication/replica/groupcommit"
	"github.com/pmsapp/pmsapp/replication/replica/vfs"
)

var errCrashed = errors.New("the machine is gone")

// memDisk is a disk in memory that keeps no more than the interface disk promises. After a crash, any of the sectors
// that were not flushed may be there or not, and so may any of the names that were not synced.
type memDisk struct {
	mu    sync.Mutex
	rnd   *sim.Rand
	root  *memNode
	steps int // how many steps there were so far that change something or make it durable
	stop  int // the machine dies before this step; 0: never
	full  bool
	// device has the files of a pool on a file that is used like a block device.
	device *vfs.BlockDisk
	blind  bool // plants a bug: a failed flush is not counted for other files
	on     vfs.DiskSet
	// skip plants a bug: steps for which it returns true do nothing, and succeed. what is "flush" or "SyncDir".
	skip func(what, path string) bool
	// fails reports whether a flush of a file has to fail. nil: none fails.
	fails func(path string) bool
	// reserved has the paths of the files that were made with all their space.
	reserved map[string]bool
	// order decides when direct I/O and flushes take effect, and when they return.
	order       *seededOrder
	window      *groupcommit.Window // counts as fast, unless flushSlowly was called
	writesZeros bool                // a device on this disk has no command for zeroing
	used        atomic.Int64        // how many of its 1 << 40 bytes are reported as used
	// beforeWrite is called before a write reaches a file, and may block.
	beforeWrite atomic.Pointer[func(path string, b []byte, off int64)]
}

// OpenDevicePool implements vfs.Disk. If the path is a directory, its files are on this disk. If it is a file, it is
// used like a block device.
func (d *memDisk) OpenDevicePool(path string, mayFormat bool, accept func(vfs.Disk) error) (vfs.Disk, func() error,
	error) {
	f, err := d.Open(path, 1)
	if errors.Is(err, syscall.EISDIR) {
		return nil, nil, nil
	}
	if err != nil {
		return nil, nil, err
	}
	dev := newMemDevice(f.(*memFile))
	opt := poolfs.Options{Inline: true, Nonce: d.rnd.Uint64}
	if _, err := poolfs.Probe(dev); errors.Is(err, poolfs.ErrBlank) && mayFormat {
		l, err := poolfs.NewLayout(dev.Size(), crashUnit, 64<<10)
		if err == nil {
			err = poolfs.Format(dev, l, opt)
		}
		if err != nil {
			return nil, nil, err
		}
	}
	p, err := vfs.OpenBlockDisk(dev, path, false, accept, opt)
	if err != nil {
		return nil, nil, err
	}
	d.device = p
	if d.blind {
		return blindDisk{p}, p.FS.Close, nil
	}
	return p, p.FS.Close, nil
}

type blindDisk struct{ *vfs.BlockDisk }

func (blindDisk) FailedFlushes() uint64 { return 0 }

func (d *memDisk) Usage(string) (size, free int64, err error) {
	return 1 << 40, 1<<40 - d.used.Load(), nil
}

func (d *memDisk) AllocatedBytes(string) (int64, error) { return 0, nil }

func (d *memDisk) DisableCopyOnWrite(string, bool) error { return nil }
func (d *memDisk) LocationWarning(string) string         { return "" }

func (d *memDisk) FailedFlushes() uint64 {
	if d.blind {
		return 0
	}
	return d.on.Failures()
}

// memDevice is a file that is used like a block device. After a Discard, the range has random bytes.
type memDevice struct{ direct, cached *memFile }

func newMemDevice(f *memFile) memDevice {
	f.cache = &sim.Cache{File: f.n.data}
	direct := *f
	direct.grain = 512

	return memDevice{direct: &direct, cached: f}
}

func (d memDevice) fileFor(cached bool) *memFile {
	if cached {
		return d.cached
	}

	return d.direct
}

func (d memDevice) Async(cached bool) vfs.AsyncFile { return d.fileFor(cached) }
func (d memDevice) ReadAt(b []byte, off int64, cached bool) error {
	return d.fileFor(cached).ReadAt(b, off)
}
func (d memDevice) WriteAt(b []byte, off int64, cached bool) error {
	return d.fileFor(cached).WriteAt(b, off)
}
func (d memDevice) Zero(off, n int64) error     { return d.direct.Zero(off, n) }
func (d memDevice) Drop(off, n int64) error     { return nil }
func (d memDevice) Window() *groupcommit.Window { return d.direct.d.window }
func (d memDevice) WritesZeros() bool           { return d.direct.d.writesZeros }
func (d memDevice) Grain() int                  { return 512 }
func (d memDevice) Size() int64                 { return d.direct.n.data.Size() }

func (d memDevice) Flush(cached bool) error {
	return d.direct.flushBy(func() *sim.Flush { return d.direct.cache.Flush(cached) })
}

func (d memDevice) Discard(off, n int64) error {
	return d.WriteAt(bytes.Repeat([]byte{0xdd}, int(n)), off, false)
}

type memNode struct {
	names   map[string]*memNode // the names in a directory
	durable map[string]*memNode
	pending []map[string]*memNode // the changes of names that are not durable; nil: the name was removed
	data    *sim.File             // the bytes of a file
	owned   bool                  // its space was reserved
	// badSectors has the offsets of sectors that cannot be read until they are written.
	badSectors []int64
}

func newDir() *memNode {
	return &memNode{names: map[string]*memNode{}, durable: map[string]*memNode{}}
}

func newMemDisk(seed uint64) *memDisk {
	d := &memDisk{on: vfs.DiskSet{vfs.NewFlushTracker()}, rnd: sim.NewRand(seed), root: newDir(),
		order: newSeededOrder(seed), reserved: map[string]bool{}}
	d.window = groupcommit.NewWindow(func(time.Duration) { d.order.awaitTurn() })

	return d
}

func (d *memDisk) Window() *groupcommit.Window { return d.window }

// flushSlowly makes the disk count as slow. Its waits for further writes are events of its order, and take no time.
func (d *memDisk) flushSlowly() {
	for !d.window.IsSlow() {
		d.window.NoteFlush(groupcommit.SlowFlush)
	}
}

// step is called before each step. It returns an error if the machine is dead, or dies now. The caller holds mu.
func (d *memDisk) step() error {
	if d.stop != 0 && d.steps >= d.stop-1 {
		d.steps = max(d.steps, d.stop)
		return errCrashed
	}
	d.steps++
	return nil
}

func (d *memDisk) dead() bool { return d.stop != 0 && d.steps >= d.stop }

// find returns the node of a path.
func (d *memDisk) find(path string) (*memNode, error) {
	if d.dead() {
		return nil, errCrashed
	}

	return d.lookUp(path)
}

// lookUp is find for the test itself, which also reaches the files of a dead machine.
func (d *memDisk) lookUp(path string) (*memNode, error) {
	n := d.root
	for name := range strings.SplitSeq(strings.Trim(path, "/"), "/") {
		if name == "" {
			continue
		}
		next := n.names[name]
		if next == nil {
			return nil, &os.PathError{Op: "find", Path: path, Err: os.ErrNotExist}
		}
		n = next
	}
	return n, nil
}

func (n *memNode) change(c map[string]*memNode) {
	apply(n.names, c)
	n.pending = append(n.pending, c)
}

func apply(names, c map[string]*memNode) {
	for k, v := range c {
		if v == nil {
			delete(names, k)
		} else {
			names[k] = v
		}
	}
}

func (d *memDisk) make(path string, child *memNode) error {
	dir, err := d.find(filepath.Dir(path))
	if err != nil {
		return err
	}
	if dir.names[filepath.Base(path)] != nil {
		return os.ErrExist
	}
	if err := d.step(); err != nil {
		return err
	}
	dir.change(map[string]*memNode{filepath.Base(path): child})
	return nil
}

func (d *memDisk) Create(path string, size int64, reserve bool) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.reserved[filepath.Base(path)] = reserve
	return d.make(path, &memNode{data: sim.NewFile(size), owned: reserve})
}

func (d *memDisk) Mkdir(path string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.make(path, newDir())
}

func (d *memDisk) Extend(path string, size int64) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	n, err := d.find(path)
	if err != nil || n.data.Size() >= size {
		return err
	}
	if err := d.step(); err != nil {
		return err
	}
	n.data.Grow(size)
	return nil
}

func (d *memDisk) Rename(from, to string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	n, err := d.find(from)
	if err != nil {
		return err
	}
	dir, err := d.find(filepath.Dir(from))
	if err != nil || filepath.Dir(from) != filepath.Dir(to) {
		return errors.Join(err, os.ErrInvalid)
	}
	if old := dir.names[filepath.Base(to)]; old != nil && old.names != nil {
		return syscall.ENOTEMPTY
	}
	if err := d.step(); err != nil {
		return err
	}
	dir.change(map[string]*memNode{filepath.Base(from): nil, filepath.Base(to): n})
	return nil
}

func (d *memDisk) RemoveAll(path string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	dir, err := d.find(filepath.Dir(path))
	if err != nil {
		return err
	}
	if dir.names[filepath.Base(path)] == nil {
		return nil
	}
	if err := d.step(); err != nil {
		return err
	}
	dir.change(map[string]*memNode{filepath.Base(path): nil})
	return nil
}

func (d *memDisk) List(path string) (out []string, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	n, err := d.find(path)
	if err != nil {
		return nil, err
	}
	if n.names == nil {
		return nil, syscall.ENOTDIR
	}
	for k := range n.names {
		out = append(out, k)
	}
	slices.Sort(out)
	return out, nil
}

func (d *memDisk) SyncDir(path string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	n, err := d.find(path)
	if err != nil {
		return err
	}
	if err := d.step(); err != nil {
		return err
	}
	if d.skip != nil && d.skip("syncDir", path) {
		return nil
	}
	for _, c := range n.pending {
		apply(n.durable, c)
	}
	n.pending = nil
	return nil
}

// crash is a power failure: bytes that were not flushed, and names that were not synced, may be lost.
func (d *memDisk) crash() { d.mu.Lock(); defer d.mu.Unlock(); d.fail(d.root) }

func (d *memDisk) fail(n *memNode) {
	if n.data != nil {
		n.data.Crash(d.rnd, nil)
		return
	}
	for _, c := range n.pending {
		if d.rnd.Chance(0.5) {
			apply(n.durable, c)
		}
	}
	n.pending = nil
	n.names = map[string]*memNode{}
	for _, k := range slices.Sorted(maps.Keys(n.durable)) {
		n.names[k] = n.durable[k]
		d.fail(n.names[k])
	}
}

func (d *memDisk) Open(path string, grain int) (vfs.File, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	n, err := d.find(path)
	if err != nil {
		return nil, err
	}
	if n.data == nil {
		return nil, syscall.EISDIR
	}
	return &memFile{d: d, n: n, path: path, grain: int64(grain), since: d.on.Failures()}, nil
}

type memFile struct {
	d     *memDisk
	n     *memNode
	path  string
	grain int64
	since uint64
	cache *sim.Cache // nil unless the file is used like a block device
}

// in checks the range of a call, and carries the call out. change says that it changes something, so that it counts as
// a step.
func (f *memFile) in(off, n int64, change bool, fn func()) error {
	f.d.mu.Lock()
	defer f.d.mu.Unlock()
	if f.d.dead() {
		return errCrashed
	}
	if off%f.grain != 0 || n%f.grain != 0 || off < 0 || off+n > f.n.data.Size() {
		return syscall.EINVAL
	}
	if change {
		if err := f.d.step(); err != nil {
			return err
		}
	}
	fn()
	return nil
}

func (f *memFile) ReadAt(b []byte, off int64) error {
	f.awaitTurn()

	isBad := false
	err := f.in(off, int64(len(b)), false, func() {
		isBad = slices.ContainsFunc(f.n.badSectors, isWithin(off, int64(len(b))))
		f.n.data.ReadInto(b, off)
	})
	if isBad {
		clear(b)
		return syscall.EIO
	}

	return err
}

func isWithin(off, n int64) func(int64) bool {
	return func(at int64) bool { return off <= at && at < off+n }
}

// awaitTurn delays direct I/O. The page cache answers at once.
func (f *memFile) awaitTurn() {
	if f.IsDirect(nil) {
		f.d.order.awaitTurn()
	}
}

// wrote notes how a range of a device was written. The caller holds mu.
func (f *memFile) wrote(off, n int64) {
	f.n.badSectors = slices.DeleteFunc(f.n.badSectors, isWithin(off, n))
	if f.cache != nil {
		f.cache.Wrote(off, n, !f.IsDirect(nil))
	}
}

func (f *memFile) WriteAt(b []byte, off int64) error {
	if f.d.full && !f.n.owned {
		return syscall.ENOSPC
	}
	if hook := f.d.beforeWrite.Load(); hook != nil {
		(*hook)(f.path, b, off)
	}

	f.awaitTurn()
	return f.in(off, int64(len(b)), true, func() {
		f.wrote(off, int64(len(b)))
		f.n.data.Write(off, b)
	})
}

func (f *memFile) SupportsBatch() bool       { return true }
func (f *memFile) JournalsAllocations() bool { return true }

// DoBatch implements vfs.BatchFile. It begins with a random part of the list, since a real disk may write in any order.
func (f *memFile) DoBatch(_ *vfs.AIOQueues, list []vfs.IO) {
	f.d.mu.Lock()
	first := f.d.rnd.Intn(len(list))
	f.d.mu.Unlock()
	for i := range list {
		if w := &list[(first+i)%len(list)]; w.Read {
			w.Err = f.ReadAt(w.Data, w.Off)
		} else {
			w.Err = f.WriteAt(w.Data, w.Off)
		}
	}
}

func (f *memFile) Zero(off, n int64) error {
	f.awaitTurn()
	return f.in(off, n, true, func() {
		f.wrote(off, n)
		f.n.data.Zero(off, n)
	})
}

func (f *memFile) Reserve(off, n int64) error {
	return f.in(off, n, false, func() {})
}

func (f *memFile) Extents(off, end int64) (out []peer.Extent, err error) {
	err = f.in(off, end-off, false, func() {
		f.n.data.Extents(off, end-off, func(o, n int64) { out = append(out, peer.Extent{Off: o, Len: n}) })
	})
	return out, err
}

func (f *memFile) Flush() error {
	if f.d.blind {
		return f.flushOwn()
	}
	return f.d.on.Flush(f.since, f.flushOwn)
}

// flushOwn fails only if this very flush does, and not because another flush of the disk has failed.
func (f *memFile) flushOwn() error { return f.flushBy(f.n.data.Flush) }

// flushBy makes durable what was written before the flush has got its turn. Further writes may complete before it
// returns, and it does not cover these.
func (f *memFile) flushBy(begin func() *sim.Flush) (err error) {
	f.d.order.awaitTurn()
	defer f.d.order.awaitTurn()

	if e := f.in(0, 0, true, func() {
		if f.d.skip != nil && f.d.skip("flush", f.path) {
			return
		}
		if f.d.fails != nil && f.d.fails(f.path) {
			n := f.n
			if strings.HasPrefix(f.path, "/pool/") {
				n = f.d.root.names["pool"] // the disk loses its whole cache, and so bytes of all files
			}
			f.d.lose(n)
			err = syscall.EIO
			return
		}
		begin().Done()
	}); e != nil {
		return e
	}
	return err
}

// lose does what a failed flush does to all files below a node: unflushed bytes may be lost. The caller holds mu.
func (d *memDisk) lose(n *memNode) {
	if n.data != nil {
		n.data.Flush().Failed(d.rnd)
		n.data.Reload(0, n.data.Size()) // direct I/O reads the disk from now on
		return
	}
	for _, k := range slices.Sorted(maps.Keys(n.names)) {
		d.lose(n.names[k])
	}
}

func (f *memFile) Size() (n int64, err error) {
	err = f.in(0, 0, false, func() { n = f.n.data.Size() })
	return n, err
}

func (f *memFile) Lock() error  { return nil }
func (f *memFile) Close() error { return nil }
