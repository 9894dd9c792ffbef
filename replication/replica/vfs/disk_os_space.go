package vfs

import (
	"context"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"github.com/pmsapp/pmsapp/internal/panicguard"
	"github.com/pmsapp/pmsapp/internal/poolspace"
)

// This file says how much space a pool in a directory has (docs/adr/layers.md). It refuses no write.

// measureWait is how long a report waits for a new measurement of a pool's files.
const measureWait = 100 * time.Millisecond

// DirectoryLimits has all that limits a pool in a directory.
type DirectoryLimits struct {
	poolspace.Bounds
	Layer     poolspace.Limit
	Automatic int64 // the automatic size; 0: none
	Siblings  int64 // how many other pools divide the file system's free space with this one
}

// DirectorySpace has the figures of a pool in a directory, in bytes.
type DirectorySpace struct {
	Size, Free             int64 // those of the size that an admin has named, or else of the file system
	UsableSize, UsableFree int64 // what the reserve and the siblings leave of the whole file system
	RealSize, RealFree     int64 // what all limits leave
	// SureFree is RealFree if all that the file system has lost since the last measurement went to the pool.
	SureFree int64
}

// ownBytes is a measurement of the space that a pool's files take.
type ownBytes struct {
	bytes   int64
	free    int64 // in the file system, at that time
	expires time.Time
}

// estimate returns the least and the most that the files take when the file system has so many bytes free.
func (o *ownBytes) estimate(free int64) (least, most int64) {
	return max(o.bytes-max(free-o.free, 0), 0), o.bytes + max(o.free-free, 0)
}

// isStale asks for a new measurement. The nearer the pool is to its size, the smaller the change that does so.
func (o *ownBytes) isStale(size, free int64) bool {
	change, tolerance := o.free-free, max((size-o.bytes)/16, 1<<20)

	return max(change, -change) > tolerance || time.Now().After(o.expires)
}

// SetLimits makes Usage and Space count the limits. The first call with bounds waits for a measurement.
func (d OSDisk) SetLimits(limits DirectoryLimits) {
	if d.root == nil {
		return
	}

	if limits.IsSet() && d.root.own.Load() == nil {
		d.AwaitMeasurement(limits.Size)
	}

	d.root.limits.Store(&limits)
}

func (d OSDisk) Usage(path string) (size, free int64, err error) {
	s, err := d.Space(path)

	return s.RealSize, s.RealFree, err
}

// Space is like Usage, but also has the figures without some of the limits.
func (d OSDisk) Space(path string) (s DirectorySpace, err error) {
	if s.Size, s.Free, err = fileSystemUsage(path); err != nil {
		return s, err
	}

	var l DirectoryLimits
	if d.root != nil && d.root.limits.Load() != nil {
		l = *d.root.limits.Load()
	}

	s.UsableSize, s.UsableFree = l.OutsideReserve(s.Size, s.Free)
	s.UsableFree /= l.Siblings + 1
	s.SureFree = s.Free

	if l.Size > 0 {
		least, most := d.root.recentMeasurement(l.Size, s.Free).estimate(s.Free)
		s.Size, s.Free, s.SureFree = l.Size, l.FreeWithinSize(least), l.FreeWithinSize(most)
	}

	size, free := l.Layer.Apply(s.Size, s.Free, time.Now())
	s.RealSize, s.RealFree = min(size, s.UsableSize), min(free, s.UsableFree)
	s.SureFree = min(s.SureFree, s.RealFree)

	if l.Automatic > 0 { // It rises as soon as more is free, so it refuses nothing.
		s.RealSize = max(min(s.RealSize, l.Automatic), s.RealFree)
	}

	return s, nil
}

// fileSystemUsage counts as df does: space that a file system reserves for itself is neither free nor used.
func fileSystemUsage(path string) (size, free int64, err error) {
	var st unix.Statfs_t
	err = unix.Statfs(path, &st)
	unit := int64(st.Bsize) // it has 32 bits on some processors

	return int64(st.Blocks-st.Bfree+st.Bavail) * unit, int64(st.Bavail) * unit, err
}

// Sample returns the least that the files of a pool with bounds take, and the figures of its file system. Own and
// Free never add up to more than was measured. The parameter size says how exact the result has to be.
func (d OSDisk) Sample(size int64) (s poolspace.Sample, err error) {
	if d.root == nil || d.root.own.Load() == nil {
		return s, fs.ErrInvalid
	}

	if s.Size, s.Free, err = fileSystemUsage(d.root.path); err != nil {
		return s, err
	}

	// Elsewhere the size changes with others' files: with those in ext4's reserved blocks, or in other ZFS datasets.
	if d.fsType(d.root.path) != unix.BTRFS_SUPER_MAGIC {
		s.Size = 0
	}

	measured := d.root.recentMeasurement(size, s.Free)
	s.Own, _ = measured.estimate(s.Free)
	s.MaybeFreed = measured.bytes - s.Own

	return s, nil
}

// recentMeasurement renews a stale measurement, but does not wait for a disk that hangs, or for very many files.
func (r *poolRoot) recentMeasurement(size, free int64) *ownBytes {
	if r.own.Load().isStale(size, free) && r.measuring.TryLock() {
		ctx, cancel := context.WithTimeout(context.Background(), measureWait)
		defer cancel()

		_, _ = panicguard.RunDetached(ctx, func() bool {
			defer r.measuring.Unlock()

			r.measure()
			return true
		})
	}

	return r.own.Load()
}

// AwaitMeasurement returns when the figures of a pool of some size are not stale, and count what it has removed. It is
// called before a write is refused, or a snapshot is offered.
func (d OSDisk) AwaitMeasurement(size int64) {
	r := d.root
	if r == nil {
		return
	}

	r.measuring.Lock()
	defer r.measuring.Unlock()

	_, free, _ := fileSystemUsage(r.path) // If that fails, so does Space.
	if own := r.own.Load(); r.hasRemoved.Swap(false) || own == nil || own.isStale(size, free) {
		r.measure()
	}
}

// measure adds up the pool's files. The caller holds measuring.
func (r *poolRoot) measure() {
	start := time.Now()
	_, before, _ := fileSystemUsage(r.path)
	bytes := TreeBytes(r.path)

	// An idle pool spends about a hundredth of its time on this, however many files it has.
	validFor := min(max(100*time.Since(start), time.Second), time.Minute)

	if r.commitIfLagging(bytes, before) {
		before = math.MaxInt64
	}

	// With the lower figure, what the pool writes or deletes meanwhile does not count both as its own and as free.
	_, after, _ := fileSystemUsage(r.path)
	r.own.Store(&ownBytes{bytes, min(before, after), time.Now().Add(validFor)})
}

// commitIfLagging makes btrfs count what the pool has written or removed, if that may be half of the space that it has
// left. Btrfs otherwise does so with its next transaction, up to 30 s later. The caller holds measuring.
func (r *poolRoot) commitIfLagging(own, free int64) (hasCommitted bool) {
	limits, change := r.limits.Load(), own-r.committed
	if limits == nil {
		r.committed = own
		return false
	}

	isLarge := max(change, -change) > max((free-limits.KeptFree())/2, 1<<20)
	if !isLarge || (OSDisk{}).fsType(r.path) != unix.BTRFS_SUPER_MAGIC {
		return false
	}

	dir, err := os.Open(r.path)
	if err != nil {
		return false
	}
	defer dir.Close()

	r.committed = own

	return unix.Syncfs(int(dir.Fd())) == nil // Nothing relies on it for durability.
}

// TreeBytes returns how much space the files in a directory take. It leaves out those that it cannot examine, which
// have just been removed.
func TreeBytes(dir string) (bytes int64) {
	_ = filepath.WalkDir(dir+"/", func(path string, _ fs.DirEntry, _ error) error { // The slash follows a link.
		n, _ := OSDisk{}.AllocatedBytes(path)
		bytes += n

		return nil
	})

	return bytes
}
