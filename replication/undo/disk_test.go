package undo

import (
	"bytes"
	"cmp"
	"errors"
	"maps"
	"os"
	"slices"
	"sync"
	"syscall"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/sim"
)

var errCrashed = errors.New("the machine is gone")

// memDisk is a disk in memory that guarantees only what Disk promises. After a crash, each sector that was not
// flushed and each name that was not synced may be kept or lost.
type memDisk struct {
	mu           sync.Mutex
	rnd          *sim.Rand
	names        map[string]*sim.File
	durable      map[string]*sim.File
	pending      []map[string]*sim.File // nil: the file was removed
	live         *sim.File
	steps        int // how many steps there were that change something, or make it durable
	stop         int // the machine dies before this step; 0: never
	full         bool
	counted      bool                            // full: there are still left bytes of space
	left         int64                           // how many more bytes have space; Zero adds to it
	reads        map[string]int                  // how often each file was read
	sick         string                          // the name of a file that cannot be read for now
	sickAt       Range                           // the part of it that cannot be read; zero: all of it
	unwritable   string                          // the name of a file that cannot be written
	unwritableAt Range                           // the part of it that cannot be written; zero: all of it
	fails        func(name string, r Range) bool // reports whether a read fails
	refuse       func(what, name string) error   // returns the error of an "open", "rename" or "remove"
	written      map[*sim.File]map[int64]bool    // the blocks of each file that are no holes
	zeroed       int64                           // how many bytes of zeros were written to logs
	unit         int64                           // what files report as their unit (UnitFile)
	cost         diskCost
	freeBlocks   *int // how many more holes in logs can be written; nil: all
	// skip plants a bug: steps for which it returns true do nothing, and succeed. what is "flush", "sync" or "live".
	skip func(what, name string) bool
}

// diskCost counts what a disk has done.
type diskCost struct{ read, written, flushes int64 }

func newMemDisk(seed uint64, size int64) *memDisk {
	return &memDisk{rnd: sim.NewRand(seed), names: map[string]*sim.File{}, durable: map[string]*sim.File{},
		reads: map[string]int{}, written: map[*sim.File]map[int64]bool{},
		live: sim.NewFile(size)}
}

// step is called before each step. The caller holds d.mu.
func (d *memDisk) step() error {
	if d.dead() {
		return errCrashed
	}
	d.steps++
	return nil
}

func (d *memDisk) dead() bool { return d.stop != 0 && d.steps >= d.stop }

func (d *memDisk) skips(what, name string) bool { return d.skip != nil && d.skip(what, name) }

func meets(r, o Range) bool { return r.Off < o.Off+o.Len && o.Off < r.Off+r.Len }

func (d *memDisk) refuses(what, name string) error {
	if d.refuse == nil {
		return nil
	}
	return d.refuse(what, name)
}

func (d *memDisk) change(name string, f *sim.File) {
	apply(d.names, map[string]*sim.File{name: f})
	d.pending = append(d.pending, map[string]*sim.File{name: f})
}

func apply(names, c map[string]*sim.File) {
	for k, v := range c {
		if v == nil {
			delete(names, k)
		} else {
			names[k] = v
		}
	}
}

// crash simulates a power failure.
func (d *memDisk) crash() {
	for _, c := range d.pending {
		if d.rnd.Chance(0.5) {
			apply(d.durable, c)
		}
	}
	d.pending, d.names = nil, maps.Clone(d.durable)
	for _, k := range slices.Sorted(maps.Keys(d.names)) {
		d.names[k].Crash(d.rnd, nil)
	}
	d.live.Crash(d.rnd, nil)
}

// crashed returns a copy of the disk as it may be after a power failure. If headers is set, the newest headers of all
// files survive. That is the worst case for the bytes that must be durable before a header.
func (d *memDisk) crashed(seed uint64, heads bool) *memDisk {
	out, clones := newMemDisk(seed, 0), map[*sim.File]*sim.File{}
	clone := func(names map[string]*sim.File) map[string]*sim.File {
		names = maps.Clone(names)
		for name, f := range names {
			if f != nil && clones[f] == nil {
				if clones[f] = copyOf(f); heads {
					clones[f].FlushRange(0, Chunk).Done()
				}
			}
			names[name] = clones[f]
		}
		return names
	}
	out.live, out.durable = copyOf(d.live), clone(d.durable)
	for _, c := range d.pending {
		out.pending = append(out.pending, clone(c))
	}
	out.crash()
	return out
}

// copyOf returns a copy of a file, in which the same bytes are durable.
func copyOf(f *sim.File) *sim.File {
	out := f.Clone()
	for at := int64(0); at < f.Size(); at += blockSize {
		if n := min(blockSize, f.Size()-at); !bytes.Equal(f.Read(at, n), out.Read(at, n)) {
			out.Write(at, f.Read(at, n))
		}
	}
	return out
}

func (d *memDisk) List() ([]string, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.dead() {
		return nil, errCrashed
	}
	return slices.Sorted(maps.Keys(d.names)), nil
}

func (d *memDisk) Create(name string, size int64) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.names[name] != nil {
		return os.ErrExist
	}
	if err := d.step(); err != nil {
		return err
	}
	d.change(name, sim.NewFile(size))
	return nil
}

func (d *memDisk) Extend(name string, size int64) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	f := d.names[name]
	if f == nil {
		return os.ErrNotExist
	}
	if f.Size() >= size {
		return nil
	}
	if d.full && (!d.counted || size-f.Size() > d.left) {
		return syscall.ENOSPC
	}
	d.left -= size - f.Size()
	if err := d.step(); err != nil {
		return err
	}
	f.Grow(size)
	return nil
}

func (d *memDisk) Remove(name string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.names[name] == nil {
		return nil
	}
	if err := d.refuses("remove", name); err != nil {
		return err
	}
	if err := d.step(); err != nil {
		return err
	}
	d.change(name, nil)
	return nil
}

// Rename implements Reuser.
func (d *memDisk) Rename(from, to string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if err := cmp.Or(d.refuses("rename", from), d.step()); err != nil {
		return err
	}
	both := map[string]*sim.File{from: nil, to: d.names[from]}
	apply(d.names, both)
	d.pending = append(d.pending, both)
	return nil
}

// Written implements Reuser.
func (d *memDisk) Written(name string) (list []Range, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, at := range slices.Sorted(maps.Keys(d.written[d.names[name]])) {
		if n := len(list) - 1; n >= 0 && list[n].Off+list[n].Len == at {
			list[n].Len += blockSize
		} else {
			list = append(list, Range{Off: at, Len: blockSize})
		}
	}
	return list, nil
}

func (d *memDisk) Sync() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if err := d.step(); err != nil || d.skips("sync", "") {
		return err
	}
	for _, c := range d.pending {
		apply(d.durable, c)
	}
	d.pending = nil
	return nil
}

func (d *memDisk) Open(name string) (File, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.dead() {
		return nil, errCrashed
	}
	f := d.names[name]
	if f == nil {
		return nil, os.ErrNotExist
	}
	if err := d.refuses("open", name); err != nil {
		return nil, err
	}
	return &memFile{d: d, name: name, f: f}, nil
}

type memFile struct {
	d    *memDisk
	name string
	f    *sim.File
}

// do checks the arguments of a call, and then calls fn. change says that the call counts as a step, because it
// changes something.
func (f *memFile) do(off, n int64, change bool, fn func()) error {
	f.d.mu.Lock()
	defer f.d.mu.Unlock()
	switch {
	case f.d.dead():
		return errCrashed
	case off%blockSize != 0 || n%blockSize != 0 || off < 0 || off+n > f.f.Size():
		return syscall.EINVAL
	case f.name != "live" && f.d.names[f.name] != f.f:
		return os.ErrNotExist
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
	f.d.mu.Lock()
	r := f.d.sickAt
	sick := f.d.sick == f.name && (r.Len == 0 || off < r.Off+r.Len && r.Off < off+int64(len(b)))
	sick = sick || f.d.fails != nil && f.d.fails(f.name, Range{Off: off, Len: int64(len(b))})
	f.d.mu.Unlock()
	if sick {
		return syscall.EIO
	}
	return f.do(off, int64(len(b)), false, func() {
		f.d.reads[f.name]++
		f.d.cost.read += int64(len(b))
		f.f.ReadInto(b, off)
	})
}

func (f *memFile) WriteAt(b []byte, off int64) error {
	r := f.d.unwritableAt
	if f.d.unwritable == f.name && (r.Len == 0 || meets(r, Range{Off: off, Len: int64(len(b))})) {
		return syscall.EIO
	}
	if !f.allocate(off, int64(len(b))) {
		return syscall.ENOSPC
	}
	return f.do(off, int64(len(b)), true, func() {
		f.f.Write(off, b)
		f.d.cost.written += int64(len(b))
		if f.name != "live" && block.IsZero(b) {
			f.d.zeroed += int64(len(b))
		}
		if f.d.written[f.f] == nil {
			f.d.written[f.f] = map[int64]bool{}
		}
		for at := off; at < off+int64(len(b)); at += blockSize {
			f.d.written[f.f][at] = true
		}
	})
}

// allocate takes the space for the holes of a range from memDisk.freeBlocks. It returns false if there is too little.
func (f *memFile) allocate(off, n int64) bool {
	f.d.mu.Lock()
	defer f.d.mu.Unlock()

	if f.d.freeBlocks == nil || f.name == "live" {
		return true
	}

	holes := int(n/blockSize) - f.writtenBlocks(off, n)
	if holes > *f.d.freeBlocks {
		return false
	}

	*f.d.freeBlocks -= holes

	return true
}

// writtenBlocks returns how many blocks of a range are no holes. The caller holds memDisk.mu.
func (f *memFile) writtenBlocks(off, n int64) (count int) {
	for at := off; at < off+n; at += blockSize {
		if f.d.written[f.f][at] {
			count++
		}
	}

	return count
}

func (f *memFile) Zero(off, n int64) error {
	return f.do(off, n, true, func() {
		if f.d.freeBlocks != nil {
			*f.d.freeBlocks += f.writtenBlocks(off, n)
		}
		f.f.Zero(off, n)
		f.d.left += n
		if u := f.d.unit; u > 0 && off+n < f.f.Size() { // parts of units are zeroed by writing
			f.d.cost.written += n - max(0, (off+n)/u*u-roundUp(off, u))
		} else if u > 0 {
			f.d.cost.written += roundUp(off, u) - off
		}
		maps.DeleteFunc(f.d.written[f.f], func(at int64, _ bool) bool { return off <= at && at < off+n })
	})
}

// Unit implements UnitFile.
func (f *memFile) Unit() int64 { return f.d.unit }

// Reserve implements Reserver.
func (f *memFile) Reserve(off, n int64) (took bool, err error) {
	full := false
	err = f.do(off, n, true, func() { full = f.d.full })
	if full {
		err = syscall.ENOSPC
	}
	return err == nil, err
}

func (f *memFile) Flush() error {
	return f.do(0, 0, true, func() {
		f.d.cost.flushes++
		if !f.d.skips("flush", f.name) {
			f.f.Flush().Done()
		}
	})
}

func (f *memFile) Size() (n int64, err error) {
	err = f.do(0, 0, false, func() { n = f.f.Size() })
	return n, err
}

func (f *memFile) Close() error { return nil }

// memLive is the replica itself, on a memDisk.
type memLive struct{ *memFile }

func (d *memDisk) replica() memLive { return memLive{&memFile{d, "live", d.live}} }

func (v memLive) Size() int64 {
	v.d.mu.Lock()
	defer v.d.mu.Unlock()
	return v.f.Size()
}
