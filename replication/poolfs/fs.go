package poolfs

import (
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/poolspace"
)

// Options change how Open and Format work.
type Options struct {
	// Nonce returns a number that it never returns again. The default uses crypto/rand.
	Nonce func() uint64
	// Inline switches off all work in the background. What would be prepared or freed ahead of time is then done when
	// it is needed.
	Inline bool
	// KeepSlop keeps a few units for File.TakeSlop. They do not count as free.
	KeepSlop bool
	// Accept is called, if it is not nil, before Open writes anything. It may read the files. If it returns an error,
	// Open fails with it. This protects a device that belongs to another cluster and may be in use there.
	Accept func(*FS) error
	// DiskFlushFailures returns how many flushes have failed on the disk that has the device, including those of
	// others, for example of another partition. Each of them may have lost unflushed bytes of this device, too. It must
	// not take a lock. If it is nil, none are counted.
	DiskFlushFailures func() uint64
	// Progress is called, if it is not nil, whenever a part of the log has been read, zeroed or written. It tells a
	// large device that takes long to open or format from one that hangs. It must not block.
	Progress func()
	// HoldFlush is called, if it is not nil, before a run that a File needs. It may wait for a short time, so that more
	// callers share the run. Its argument returns how many callers wait by now.
	HoldFlush func(callers func() int)
}

func (o Options) noteProgress() {
	if o.Progress != nil {
		o.Progress()
	}
}

func (o Options) diskFlushFailures() uint64 {
	if o.DiskFlushFailures == nil {
		return 0
	}
	return o.DiskFlushFailures()
}

// FS is the file system on a device. Paths begin at the root directory, with or without a slash. All methods may be
// called concurrently.
type FS struct {
	dev Device
	l   grid // the fixed part of the layout; the part that changes is in st.l
	opt Options

	areas *logAreas // belongs to the run that is in progress

	failures atomic.Uint64 // how many journal commits have failed: see Failures
	hadRot   bool          // see HadRot; only Open sets it
	repairs  atomic.Uint64 // how many times overwritten structures were repaired: see Repairs

	work sync.WaitGroup // the goroutine of maintain

	growing sync.Mutex // held by Grow, Partition, Repair and Checkpoint, also during I/O

	mu               sync.Mutex // guards the fields below; not held during I/O
	runEnded         *sync.Cond // signals that a journal commit has ended
	spaceChanged     *sync.Cond // signals that there may be space now
	closed           bool
	abandoned        error // if not nil: the error with which all I/O fails (Abandon)
	st               *metadata
	space            allocator
	limit            poolspace.Limit    // see SetLimit
	maxUsed          int64              // see SetMaxUsed
	dirty            map[*File]struct{} // files with bytes that no journal commit has begun to flush
	watches          []*unitWatch       // the units that FreeIfZero is checking
	diskFailuresSeen uint64             // what Options.DiskFlushFailures returned when noteDiskFailures last asked
	log              log
}

// Format makes an empty file system on a device and destroys what the device holds. The superblock is written last.
func Format(dev Device, l Layout, opt Options) error {
	if err := l.check(); err != nil {
		return err
	}
	if l.size() > dev.Size() {
		return fmt.Errorf("%w: it has %d bytes, and %d are needed", ErrTooSmall, dev.Size(), l.size())
	}
	err := zeroInParts(dev, 0, min(l.area(2)+blockSize, l.size()), opt)
	if err == nil && dev.Size() >= farSuper+blockSize { // erase the superblock of a former pool
		err = dev.Zero(farSuper, blockSize)
	}
	if g := int64(dev.Grain()); err == nil { // erase other systems' signatures at the end of the device
		end := dev.Size() / g * g
		from := max(l.Data, end-firstAreaOffset)
		err = dev.Zero(from, end-from)
	}
	if err == nil {
		err = dev.Flush(true)
	}
	if err == nil {
		err = write(dev, putSectors(attempt{1, opt.nonce()}, 0, nil), l.area(0))
	}
	if _, hasSpace := l.partitioned(); err == nil && hasSpace { // save a copy, since findLayout cannot derive it
		err = write(dev, l.encode(), l.area(2))
	}
	if err == nil {
		err = dev.Flush(true)
	}
	if err == nil {
		err = write(dev, l.encode(), 0)
	}
	if err == nil {
		err = dev.Flush(true)
	}
	return err
}

func (o Options) nonce() uint64 {
	if o.Nonce != nil {
		return o.Nonce()
	}
	var b [8]byte
	rand.Read(b[:])
	return binary.BigEndian.Uint64(b[:])
}

// write writes b, whose length is a multiple of a block, in several pieces.
func write(dev Device, b []byte, off int64) error {
	p := block.Get(min(len(b), 1<<20))
	defer block.Put(p)
	for len(b) > 0 {
		n := copy(p, b)
		if err := dev.WriteAt(p[:n], off, false); err != nil {
			return err
		}
		b, off = b[n:], off+int64(n)
	}
	return nil
}

// zeroInParts zeroes a range a few MiB at a time. A disk that has to write the zeros serves other requests in between.
func zeroInParts(dev Device, off, n int64, opt Options) error {
	const part = 4 * mib
	for end := off + n; off < end; off += part {
		if err := dev.Zero(off, min(part, end-off)); err != nil {
			return err
		}
		opt.noteProgress()
	}
	return nil
}

// Open reads the files on a device. Before it relies on what it has read, it makes sure that this is durable: a
// process may have died between a write and its flush. It also rewrites an overwritten superblock or partition table,
// as Repair does.
func Open(dev Device, opt Options) (*FS, error) {
	l, err := Probe(dev)
	if err != nil {
		return nil, err
	}
	return open(dev, l, opt)
}

func open(dev Device, l Layout, opt Options) (_ *FS, err error) {
	// The next checkpoint overwrites the older area of the log. Without this flush, that area might be the only durable
	// one.
	if err := dev.Flush(true); err != nil {
		return nil, err
	}
	found, err := loadLog(dev, l, opt)
	if err != nil {
		return nil, err
	}
	fs := &FS{dev: dev, l: l.grid, opt: opt, st: found.st, dirty: map[*File]struct{}{},
		diskFailuresSeen: opt.diskFlushFailures(), hadRot: found.hasRot}
	fs.runEnded, fs.spaceChanged = sync.NewCond(&fs.mu), sync.NewCond(&fs.mu)
	fs.space = newAllocator(found.st)
	fs.areas = &logAreas{l: l, area: found.area, current: logEnd{attempt: found.attempt}, number: found.highest,
		isOtherSuspect: found.isOtherSuspect, part: checkpointPart}
	// The first journal commit writes a checkpoint to the other journal area, because a crash may have left an
	// incomplete batch in the current area.
	fs.log = log{needsCheckpoint: true}
	if opt.Accept != nil {
		if err := opt.Accept(fs); err != nil {
			return nil, err
		}
	}
	fs.areas.number = max(fs.areas.number, formerNumber(dev, l))
	// Repair the superblock before the first checkpoint: if a crash interrupted the checkpoint, findLayout could no
	// longer derive the layout from the journal. ErrOverwritten is ignored: another program's data that Probe has
	// tolerated prevents the repair, but does not overlap the files.
	if err := fs.repair(l, func() error { return dev.Flush(true) }); err != nil && !errors.Is(err, ErrOverwritten) {
		return nil, err
	}
	if err := fs.sync(true); err != nil {
		return nil, err
	}
	return fs, nil
}

// Close makes everything durable, and waits for the work in the background. It does not close the device.
func (fs *FS) Close() error {
	err := fs.sync(true)
	fs.mu.Lock()
	fs.closed = true
	fs.spaceChanged.Broadcast()
	fs.mu.Unlock()
	fs.work.Wait()
	return err
}

// Usage returns how many bytes files may have in all, and how many of them are free.
func (fs *FS) Usage() (size, free int64) {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	return int64(fs.st.l.Units) * fs.l.Unit, fs.availableUnits() * fs.l.Unit
}

// AllocatedBytes returns how many bytes of the device a file uses. Holes use none.
func (fs *FS) AllocatedBytes(name string) (int64, error) {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	n, err := fs.find(name)
	if err != nil {
		return 0, err
	}
	return int64(n.units) * fs.l.Unit, nil
}

// find returns the file or directory with a path. The caller holds mu.
func (fs *FS) find(name string) (*node, error) {
	n := fs.st.nodes[rootID]
	for part := range strings.SplitSeq(strings.Trim(name, "/"), "/") {
		if part == "" {
			continue
		}
		if !n.dir() {
			return nil, pathError(name, os.ErrNotExist)
		}
		if n = n.names[part]; n == nil {
			return nil, pathError(name, os.ErrNotExist)
		}
	}
	return n, nil
}

// pathError returns an error that names the file.
func pathError(name string, err error) error {
	return &os.PathError{Op: "poolfs", Path: name, Err: err}
}

// applyOp applies a metadata change in memory, and queues it for the next journal commit. The caller holds mu.
func (fs *FS) applyOp(o op) error {
	if fs.closed {
		return ErrClosed
	}
	freed, err := fs.st.apply(o)
	if err != nil {
		return err
	}
	fs.log.pending = o.append(fs.log.pending)
	fs.space.freed = append(fs.space.freed, freed...)
	return nil
}

// makeNode makes a file or a directory. The caller holds mu.
func (fs *FS) makeNode(name string, dir bool, size int64) (*node, error) {
	parent, err := fs.find(path.Dir(name))
	if err != nil {
		return nil, err
	}
	o := op{kind: opCreate, id: fs.st.next, parent: parent.id, name: path.Base(name), dir: dir, size: size}
	if err := fs.applyOp(o); err != nil {
		return nil, pathError(name, err)
	}
	return fs.st.nodes[o.id], nil
}

// Mkdir makes a directory.
func (fs *FS) Mkdir(name string) error {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	_, err := fs.makeNode(name, true, 0)
	return err
}

// Create makes a file of zeros. If the parameter reserve is true, all its space is allocated at once.
func (fs *FS) Create(name string, size int64, reserve bool) error {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	n, err := fs.makeNode(name, false, size)
	if err == nil && reserve {
		if err = fs.allocateHoles(n, 0, fs.l.span(size)); err != nil {
			return errors.Join(pathError(name, err), fs.applyOp(op{kind: opRemove, id: n.id}))
		}
	}
	return err
}

// Extend makes a file as long as size, unless it already is. The new part reads as zeros. The new size is durable when
// Extend returns.
func (fs *FS) Extend(name string, size int64) error {
	fs.mu.Lock()
	n, err := fs.find(name)
	if err == nil && n.size < size {
		if err = fs.applyOp(op{kind: opResize, id: n.id, size: size}); err != nil {
			err = pathError(name, err)
		}
	}
	fs.mu.Unlock()
	if err != nil {
		return err
	}
	return fs.sync(true)
}

// Rename gives a file or directory another name. If a file has that name already, it is removed. The rename and the
// removal are atomic, also across a crash.
func (fs *FS) Rename(from, to string) error {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	n, err := fs.find(from)
	if err != nil {
		return err
	}
	parent, err := fs.find(path.Dir(to))
	if err != nil {
		return err
	}
	if err := fs.applyOp(op{kind: opRename, id: n.id, parent: parent.id, name: path.Base(to)}); err != nil {
		return pathError(to, err)
	}
	return nil
}

// RemoveAll removes a file, or a directory with everything in it. It is no error if there is none. Files that are open
// must not be used afterwards.
func (fs *FS) RemoveAll(name string) error {
	fs.mu.Lock()
	n, err := fs.find(name)
	switch {
	case errors.Is(err, os.ErrNotExist):
		err = nil
	case err == nil:
		if err = fs.applyOp(op{kind: opRemove, id: n.id}); err != nil {
			err = pathError(name, err)
		}
	}
	fs.maintain()
	fs.mu.Unlock()
	return err
}

// List returns the names in a directory, in alphabetical order.
func (fs *FS) List(name string) (out []string, err error) {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	n, err := fs.find(name)
	if err != nil {
		return nil, err
	}
	if !n.dir() {
		return nil, pathError(name, syscall.ENOTDIR)
	}
	for k := range n.names {
		out = append(out, k)
	}
	slices.Sort(out)
	return out, nil
}

// Failures returns how many runs (journal commits) have failed, plus the other failed flushes of the disk
// (Options.DiskFlushFailures). After each failure any byte may be lost that was not durable before. A failure is
// counted before any caller gets its error. The number only grows. Failures takes no lock.
func (fs *FS) Failures() uint64 { return fs.failures.Load() + fs.opt.diskFlushFailures() }

// Err returns why the last run (journal commit) has failed, or nil if it has not.
func (fs *FS) Err() error {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	if fs.abandoned != nil {
		return fs.abandoned
	}
	if fs.log.ended > 0 && fs.log.failed == fs.log.ended {
		return fs.log.err
	}
	return nil
}

// Sync makes all changes of names and all written bytes durable.
func (fs *FS) Sync() error { return fs.sync(true) }
