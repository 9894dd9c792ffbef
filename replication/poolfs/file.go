package poolfs

import (
	"os"
	"syscall"

	"github.com/pmsapp/pmsapp/internal/block"
)

// Extent is a range of a file, in bytes.
type Extent = block.Extent

// File is an open file. All methods except Close may be called concurrently.
type File struct {
	fs     *FS
	n      *node
	name   string
	cached bool   // it is read and written through the cache of the operating system
	opened uint64 // what Options.DiskFlushFailures returned when the file was opened

	lost bool // a failed flush may have lost some of its bytes; guarded by fs.mu
}

// maxDroppedRuns is the largest number of runs that Open evicts from the page cache one by one. For a file with more,
// it evicts the clean pages of all files with one call.
const maxDroppedRuns = 1 << 16

// Open opens a file whose reads and writes will have offsets and lengths that are multiples of grain. If that alignment
// suits the device, they use direct I/O.
func (fs *FS) Open(name string, grain int) (*File, error) {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	n, err := fs.find(name)
	if err != nil {
		return nil, err
	}
	if n.dir() {
		return nil, pathError(name, syscall.EISDIR)
	}
	if fs.closed {
		return nil, ErrClosed
	}
	f := &File{fs: fs, n: n, name: name, cached: grain < fs.dev.Grain(), opened: fs.opt.diskFlushFailures()}
	if !f.cached {
		return f, nil
	}
	// After a failed flush, the page cache may hold clean pages whose bytes never reached the device. So evict the
	// file's clean pages. Dirty pages stay.
	spans := []span{{0, fs.st.l.Units}}
	if n.runs <= maxDroppedRuns {
		spans = nil
		n.eachRun(func(_ int64, s span) { spans = appendSpan(spans, s) })
	}
	io := fs.space.beginIO()
	defer fs.endIO(io)
	fs.mu.Unlock()
	defer fs.mu.Lock()
	for _, s := range spans {
		if err := fs.dev.Drop(fs.l.unit(s.first), int64(s.count)*fs.l.Unit); err != nil {
			return nil, pathError(name, err)
		}
	}
	return f, nil
}

// endIO notes that a read or write has ended. The caller holds mu.
func (fs *FS) endIO(io uint64) {
	delete(fs.space.active, io)
	if len(fs.watches) > 0 {
		fs.spaceChanged.Broadcast()
	}
	if len(fs.space.quarantined) > 0 {
		fs.spaceChanged.Broadcast()
		fs.maintain()
	}
}

// segment is a part of a read or write that is contiguous on the device.
type segment struct {
	at int64 // offset on the device; -1: a hole
	n  int64
}

// segments appends the segments of a range of the file to out. The caller holds mu.
func (f *File) segments(out []segment, off, n int64) []segment {
	u := f.fs.l.Unit
	for n > 0 {
		p := segment{at: -1, n: min(n, u-off%u)}
		if at, ok := f.n.deviceUnit(off / u); ok {
			p.at = f.fs.l.unit(at) + off%u
		}
		if k := len(out) - 1; k >= 0 && (p.at < 0 && out[k].at < 0 || p.at >= 0 && out[k].at >= 0 &&
			out[k].at+out[k].n == p.at) {
			out[k].n += p.n
		} else {
			out = append(out, p)
		}
		off, n = off+p.n, n-p.n
	}
	return out
}

// check returns an error if the range cannot be accessed: for example, the file system is closed, the file was removed,
// or the range lies outside the file. The caller holds mu.
func (f *File) check(off, n int64) error {
	switch {
	case f.fs.closed:
		return ErrClosed
	case f.fs.abandoned != nil:
		return f.fs.abandoned
	case f.fs.st.nodes[f.n.id] != f.n:
		return pathError(f.name, os.ErrNotExist)
	case f.cached && f.lost:
		return pathError(f.name, ErrLost) // the cache may have other bytes than the device
	case off < 0 || n < 0 || off > f.n.size || n > f.n.size-off:
		return pathError(f.name, syscall.EINVAL)
	}
	return nil
}

// ReadAt fills b from the file. The range must lie within the file.
func (f *File) ReadAt(b []byte, off int64) error {
	var capacity [4]segment
	fs := f.fs
	fs.mu.Lock()
	if err := f.check(off, int64(len(b))); err != nil {
		fs.mu.Unlock()
		return err
	}
	list := f.segments(capacity[:0], off, int64(len(b)))
	io := fs.space.beginIO()
	fs.mu.Unlock()
	var err error
	for _, p := range list {
		if p.at < 0 {
			clear(b[:p.n])
		} else if err = fs.dev.ReadAt(b[:p.n], p.at, f.cached); err != nil {
			break
		}
		b = b[p.n:]
	}
	fs.mu.Lock()
	fs.endIO(io)
	fs.mu.Unlock()
	return err
}

// WriteAt stores b in the file. The range must lie within the file.
func (f *File) WriteAt(b []byte, off int64) error {
	if len(b) == 0 {
		return nil
	}
	var capacity [4]segment
	fs := f.fs
	fs.mu.Lock()
	err := f.check(off, int64(len(b)))
	first, end := off/fs.l.Unit, fs.l.span(off+int64(len(b)))
	for err == nil && f.n.next(first, end, false) < end { // While it waits for one unit, FreeIfZero may take another.
		err = fs.allocateHoles(f.n, first, end)
	}
	if err != nil {
		fs.mu.Unlock()
		return err
	}
	list := f.segments(capacity[:0], off, int64(len(b)))
	io := fs.space.beginIO()
	f.touchWatches(off, int64(len(b)))
	fs.dirty[f] = struct{}{}
	fs.mu.Unlock()
	for _, p := range list {
		if p.at < 0 {
			// Zero has made a hole of this unit during the write. The caller must not do both at the same time.
			err = pathError(f.name, os.ErrNotExist)
		} else {
			err = fs.dev.WriteAt(b[:p.n], p.at, f.cached)
		}
		if err != nil {
			break
		}
		b = b[p.n:]
	}
	fs.mu.Lock()
	fs.endIO(io)
	fs.dirty[f] = struct{}{}
	fs.mu.Unlock()
	return err
}

// Zero makes a range read as zeros. Units that lie completely in the range become holes.
func (f *File) Zero(off, n int64) error {
	if n == 0 {
		return nil
	}
	fs, u := f.fs, f.fs.l.Unit
	fs.mu.Lock()
	err := f.check(off, n)
	if err != nil {
		fs.mu.Unlock()
		return err
	}
	end := off + n
	first, last := roundUp(off, u)/u, end/u
	if end == f.n.size {
		last = fs.l.span(end)
	}
	if f.n.next(first, last, true) < last {
		err = fs.applyOp(op{kind: opUnmap, id: f.n.id, unit: uint32(first), count: uint32(last - first)})
	}
	var list []segment
	if first >= last {
		list = f.segments(list, off, n)
	} else {
		list = f.segments(list, off, first*u-off)
		list = f.segments(list, min(last*u, end), end-min(last*u, end))
	}
	io := fs.space.beginIO()
	fs.dirty[f] = struct{}{}
	fs.mu.Unlock()
	for _, p := range list {
		if err == nil && p.at >= 0 {
			err = f.zero(p.at, p.n)
		}
	}
	fs.mu.Lock()
	defer fs.mu.Unlock()
	fs.endIO(io)
	fs.dirty[f] = struct{}{}
	if err == nil && len(fs.log.pending) > maxPending {
		err = fs.syncLocked(true)
	}
	return err
}

// zero writes zeros to a range of the device, through the page cache or by direct I/O, like the file's other writes.
func (f *File) zero(at, n int64) error {
	if !f.cached {
		return f.fs.dev.Zero(at, n)
	}
	b := block.Get(int(min(n, f.fs.l.Unit)))
	defer block.Put(b)
	clear(b)
	for n > 0 {
		part := min(n, int64(len(b)))
		if err := f.fs.dev.WriteAt(b[:part], at, true); err != nil {
			return err
		}
		at, n = at+part, n-part
	}
	return nil
}

// Extents returns the ranges between off and end that may have data, in ascending order. The parameter limit is the
// maximum number of ranges. If there would be more, the last range extends to end.
func (f *File) Extents(off, end int64, limit int) (out []Extent, err error) {
	fs := f.fs
	fs.mu.Lock()
	defer fs.mu.Unlock()
	if err := f.check(off, end-off); err != nil {
		return nil, err
	}
	u, last := fs.l.Unit, fs.l.span(end)
	for unit := f.n.next(off/u, last, true); off < end && unit < last; unit = f.n.next(unit, last, true) {
		from := max(off, unit*u)
		if len(out) == limit-1 {
			return append(out, Extent{Off: from, Len: end - from}), nil
		}
		unit = f.n.next(unit, last, false)
		out = append(out, Extent{Off: from, Len: min(end, unit*u) - from})
	}
	return out, nil
}

// Flush makes durable what was written to the file before the call. If a flush fails while the file has unflushed
// bytes, every later Flush of the file fails, too, until the file is opened again.
func (f *File) Flush() error {
	f.fs.mu.Lock()
	defer f.fs.mu.Unlock()
	err := f.fs.awaitRun(f.cached, f.fs.opt.HoldFlush)
	if err == nil && f.lost {
		err = pathError(f.name, ErrLost)
	}
	if err == nil {
		err = f.check(0, 0)
	}
	return err
}

// Size returns the size of the file in bytes.
func (f *File) Size() (int64, error) {
	f.fs.mu.Lock()
	defer f.fs.mu.Unlock()
	return f.n.size, f.check(0, 0)
}

// Close closes the file. It does not flush what was written.
func (f *File) Close() error {
	f.fs.mu.Lock()
	defer f.fs.mu.Unlock()
	delete(f.fs.dirty, f)
	return nil
}

// DeviceOffset returns the offset on the device of a byte of a file. It returns false if the byte is in a hole, or if
// there is no such file. It is for tests, and for people who look for a file by hand.
func (fs *FS) DeviceOffset(name string, off int64) (at int64, ok bool) {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	n, err := fs.find(name)
	if err != nil || n.dir() || off < 0 || off >= n.size {
		return 0, false
	}
	unit, ok := n.deviceUnit(off / fs.l.Unit)
	return fs.l.unit(unit) + off%fs.l.Unit, ok
}
