package vfs

import (
	"context"
	"io/fs"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"github.com/pmsapp/pmsapp/internal/panicguard"
	"github.com/pmsapp/pmsapp/internal/poolspace"
)

// This file says how much space a pool in a directory has (docs/adr/layers.md). It refuses no write.

// measureWait is how long a caller waits for a new measurement of a pool's files.
const measureWait = 100 * time.Millisecond

// DirectorySpace has the figures of a pool in a directory, in bytes.
type DirectorySpace struct {
	Size, Free             int64 // nominal: those of the pool's size, or else of the file system
	UsableSize, UsableFree int64 // what the reserve leaves of the whole file system
}

// ownBytes is a measurement of the space that a pool's files take.
type ownBytes struct {
	bytes   int64
	free    int64 // in the file system, at that time
	expires time.Time
}

// SetLimit makes Usage leave out the space that the layer below a pool's directory lacks.
func (d OSDisk) SetLimit(limit poolspace.Limit) {
	if d.root != nil {
		d.root.limit.Store(&limit)
	}
}

// SetBounds makes Usage and Space count a pool's size and reserve.
func (d OSDisk) SetBounds(b poolspace.Bounds) {
	if d.root == nil {
		return
	}

	if b.Size > 0 {
		_, free, _ := OSDisk{}.Usage(d.root.path) // If that fails, so does Space.
		d.root.measure(free)
	}

	d.root.bounds.Store(&b)
}

// Bounds returns what SetBounds has set.
func (d OSDisk) Bounds() poolspace.Bounds {
	if d.root == nil || d.root.bounds.Load() == nil {
		return poolspace.Bounds{}
	}

	return *d.root.bounds.Load()
}

func (d OSDisk) Usage(path string) (size, free int64, err error) {
	s, err := d.Space(path)

	size, free = s.Size, s.Free
	if d.root != nil && d.root.limit.Load() != nil {
		size, free = d.root.limit.Load().Apply(size, free, time.Now())
	}

	return min(size, s.UsableSize), min(free, s.UsableFree), err
}

// Space is like Usage, but ignores the limit, and keeps the reserve apart.
func (d OSDisk) Space(path string) (s DirectorySpace, err error) {
	var st unix.Statfs_t
	if err := unix.Statfs(path, &st); err != nil {
		return s, err
	}

	// Count as df does: space that a file system reserves for itself is neither free nor used.
	unit := int64(st.Bsize) // it has 32 bits on some processors
	s.Size, s.Free = int64(st.Blocks-st.Bfree+st.Bavail)*unit, int64(st.Bavail)*unit

	b := d.Bounds()
	s.UsableSize, s.UsableFree = b.OutsideReserve(s.Size, s.Free)
	if b.Size > 0 {
		s.Size, s.Free = b.Size, b.FreeWithinSize(d.root.estimateOwnBytes(b.Size, s.Free))
	}

	return s, nil
}

// estimateOwnBytes returns how much the pool's files take. Between two measurements, whatever the file system gains or
// loses counts as theirs. The nearer the pool is to its size, the smaller the change that asks for a new measurement.
func (r *poolRoot) estimateOwnBytes(size, free int64) int64 {
	own := r.own.Load()
	change, tolerance := own.free-free, max((size-own.bytes)/16, 1<<20)

	isStale := max(change, -change) > tolerance || time.Now().After(own.expires)
	if isStale && r.isMeasuring.CompareAndSwap(false, true) {
		// Neither the status nor a write waits for a disk that hangs, or for a pool with very many files.
		ctx, cancel := context.WithTimeout(context.Background(), measureWait)
		defer cancel()

		_, _ = panicguard.RunDetached(ctx, func() bool {
			r.measure(free)
			return r.isMeasuring.Swap(false)
		})

		own = r.own.Load()
	}

	return max(own.bytes+own.free-free, 0)
}

// measure adds up the pool's files. The file system has so many bytes free.
func (r *poolRoot) measure(free int64) {
	start := time.Now()
	bytes := TreeBytes(r.path)

	// An idle pool spends about a hundredth of its time on this, however many files it has.
	validFor := min(max(100*time.Since(start), time.Second), time.Minute)
	r.own.Store(&ownBytes{bytes, free, time.Now().Add(validFor)})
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

// IsOnSameFileSystem tells whether two paths exist, and share their file system.
func IsOnSameFileSystem(a, b string) bool {
	var first, second unix.Stat_t

	return unix.Stat(a, &first) == nil && unix.Stat(b, &second) == nil && first.Dev == second.Dev
}
