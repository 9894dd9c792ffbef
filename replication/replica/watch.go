package replica

import (
	"maps"
	"math/bits"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pmsapp/pmsapp/replication/peer"
)

// This file notes what changes in the directory of a replica while that is copied to another pool (DESIGN.md, "Moving
// to another pool"). Each change is noted after it was made, whether or not it has failed, and the copy takes a note
// away before it reads. So whatever the copy has missed is on record.

// changeUnit is the unit in which changes of a file are noted, in bytes.
const changeUnit = 16 << 10

// changes has what has changed in one directory, and is still to be copied.
type changes struct {
	// brake is how long each write waits, in nanoseconds, because the copy cannot keep up otherwise.
	brake *atomic.Int64

	mu    sync.Mutex // guards files
	files map[string]*fileChanges
}

// fileChanges is what has changed in one file. If nothing is set, the file may have become longer.
type fileChanges struct {
	anew  bool             // the name may stand for another file now, or for none
	units map[int64]uint64 // a bit for each unit that was written, by the number of the unit divided by 64
}

// of returns the entry of a file. The caller holds mu.
func (c *changes) of(name string) *fileChanges {
	f := c.files[name]
	if f == nil {
		f = &fileChanges{units: map[int64]uint64{}}
		c.files[name] = f
	}
	return f
}

// wrote notes that a range of a file has changed. It does nothing if c is nil.
func (c *changes) wrote(name string, off, n int64) {
	if c == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	f := c.of(name)
	for u := off / changeUnit; u*changeUnit < off+n; u++ {
		f.units[u/64] |= 1 << (u % 64)
	}
}

// replaced notes that a file was made, removed or renamed. It does nothing if c is nil.
func (c *changes) replaced(name string) {
	if c == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.of(name).anew = true
}

// slow makes a writer wait while the brake is on. It does nothing if c is nil.
func (c *changes) slow() {
	if c != nil {
		time.Sleep(time.Duration(c.brake.Load()))
	}
}

// take returns the changes of a file, and forgets them. It returns nil if there are none.
func (c *changes) take(name string) *fileChanges {
	c.mu.Lock()
	defer c.mu.Unlock()
	f := c.files[name]
	delete(c.files, name)
	return f
}

// forget forgets the writes to a range that is about to be copied. off and end are multiples of 64 units.
func (c *changes) forget(name string, off, end int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if f := c.files[name]; f != nil {
		for ; off < end; off += 64 * changeUnit {
			delete(f.units, off/changeUnit/64)
		}
	}
}

// runs returns the ranges that were written in a file of this size, in ascending order. None is longer than 64 units.
func (f *fileChanges) runs(size int64) (out []peer.Extent) {
	for _, i := range slices.Sorted(maps.Keys(f.units)) {
		for word := f.units[i]; word != 0; {
			first := bits.TrailingZeros64(word)
			n := bits.TrailingZeros64(^(word >> first))
			word &^= (1<<n - 1) << first
			if off := (64*i + int64(first)) * changeUnit; off < size {
				out = append(out, peer.Extent{Off: off, Len: min(int64(n)*changeUnit, size-off)})
			}
		}
	}
	return out
}

// watchedDisk is the disk as one replica uses it. All of the replica's files are in one directory.
type watchedDisk struct {
	disk
	watch *atomic.Pointer[changes] // nil inside: the replica is not being copied
}

func (d watchedDisk) open(path string, grain int) (file, error) {
	f, err := d.disk.open(path, grain)
	if err != nil {
		return nil, err
	}
	return &watchedFile{file: f, name: filepath.Base(path), watch: d.watch}, nil
}

func (d watchedDisk) create(path string, size int64, reserve bool) error {
	defer d.replaced(path)
	return d.disk.create(path, size, reserve)
}

func (d watchedDisk) extend(path string, size int64) error {
	err := d.disk.extend(path, size)
	d.watch.Load().wrote(filepath.Base(path), 0, 0)
	return err
}

func (d watchedDisk) rename(from, to string) error {
	defer d.replaced(from)
	defer d.replaced(to)
	return d.disk.rename(from, to)
}

func (d watchedDisk) removeAll(path string) error {
	defer d.replaced(path)
	return d.disk.removeAll(path)
}

func (d watchedDisk) replaced(path string) { d.watch.Load().replaced(filepath.Base(path)) }

// watchedFile is an open file of a watchedDisk. It is not written after it was renamed.
type watchedFile struct {
	file
	name  string
	watch *atomic.Pointer[changes]
}

// unwatched returns the file of the disk itself. It is for calls that change no byte.
func unwatched(f file) file {
	if w, ok := f.(*watchedFile); ok {
		return w.file
	}
	return f
}

func (f *watchedFile) writeAt(b []byte, off int64) error {
	err := f.file.writeAt(b, off)
	f.wrote(off, int64(len(b)))
	return err
}

func (f *watchedFile) zero(off, n int64) error {
	err := f.file.zero(off, n)
	f.wrote(off, n)
	return err
}

func (f *watchedFile) wrote(off, n int64) {
	c := f.watch.Load()
	c.wrote(f.name, off, n)
	if f.name == fileData {
		c.slow()
	}
}

// takesMany implements manyWriter.
func (f *watchedFile) takesMany() bool {
	many, ok := f.file.(manyWriter)
	return ok && many.takesMany()
}

// writeMany implements manyWriter.
func (f *watchedFile) writeMany(from *queues, list []fileWrite) {
	if many, ok := f.file.(manyWriter); ok {
		many.writeMany(from, list)
	} else {
		for i := range list {
			if w := &list[i]; w.read {
				w.err = f.file.readAt(w.data, w.off)
			} else {
				w.err = f.file.writeAt(w.data, w.off)
			}
		}
	}
	c := f.watch.Load()
	if c == nil || len(list) == 0 || list[0].read {
		return
	}
	for i := range list {
		c.wrote(f.name, list[i].off, int64(len(list[i].data)))
	}
	if f.name == fileData {
		c.slow()
	}
}
