package vfs

import (
	"io/fs"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"github.com/pmsapp/pmsapp/internal/poolspace"
)

// This file says how much space a pool in a directory has (docs/adr/layers.md). It refuses no write.

// DirectorySpace has the figures of a pool in a directory, in bytes.
type DirectorySpace struct {
	Size, Free             int64 // nominal: they count the pool's size, but not its reserve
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
	if d.root != nil {
		d.root.bounds.Store(&b)
	}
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
		s.Size, s.Free = b.Nominal(s.Size, s.Free, d.root.estimateOwnBytes(b.Size, s.Free))
	}

	return s, nil
}

// estimateOwnBytes returns how much the pool's files take. Between two measurements, whatever the file system gains or
// loses counts as theirs. The nearer the pool is to its size, the smaller the change that asks for a new measurement.
func (r *poolRoot) estimateOwnBytes(size, free int64) int64 {
	r.ownMu.Lock()
	defer r.ownMu.Unlock()

	change, tolerance := r.own.free-free, max((size-r.own.bytes)/16, 1<<20)
	start := time.Now()
	if max(change, -change) <= tolerance && start.Before(r.own.expires) {
		return max(r.own.bytes+change, 0)
	}

	bytes := TreeBytes(r.path)

	// An idle pool spends at most a hundredth of its time on this, however many files it has.
	r.own = ownBytes{bytes, free, start.Add(max(100*time.Since(start), time.Second))}

	return bytes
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
