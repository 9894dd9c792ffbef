package replica

import (
	"path/filepath"

	"github.com/pmsapp/pmsapp/replication/replica/vfs"
	"github.com/pmsapp/pmsapp/replication/undo"
)

// undoDisk implements undo.Disk: it stores the files of the undo logs in the replica's directory.
type undoDisk struct {
	d   vfs.Disk
	dir string
}

func (d undoDisk) path(name string) string              { return filepath.Join(d.dir, name) }
func (d undoDisk) List() ([]string, error)              { return d.d.List(d.dir) }
func (d undoDisk) Create(name string, size int64) error { return d.d.Create(d.path(name), size, false) }
func (d undoDisk) Extend(name string, size int64) error { return d.d.Extend(d.path(name), size) }
func (d undoDisk) Remove(name string) error             { return d.d.RemoveAll(d.path(name)) }
func (d undoDisk) Sync() error                          { return d.d.SyncDir(d.dir) }

// AllocatedBytes implements undo.Sizer: it returns the disk space that a file takes, without its holes.
func (d undoDisk) AllocatedBytes(name string) (int64, error) { return d.d.AllocatedBytes(d.path(name)) }

// Rename implements undo.Reuser: it renames a file within the replica's directory.
func (d undoDisk) Rename(from, to string) error { return d.d.Rename(d.path(from), d.path(to)) }

// Written implements undo.Reuser: it returns the ranges of a file that have data, up to vfs.MaxExtents-1 of them.
func (d undoDisk) Written(name string) ([]undo.Range, error) {
	f, err := d.d.Open(d.path(name), blockSize)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	size, err := f.Size()
	if err != nil {
		return nil, err
	}
	has, err := f.Extents(0, size)
	return has[:min(len(has), vfs.MaxExtents-1)], err // The last extent of a full list may include holes.
}

func (d undoDisk) Open(name string) (undo.File, error) {
	f, err := d.d.Open(d.path(name), blockSize)
	if err != nil {
		return nil, err
	}
	return undoFile{f}, nil
}

type undoFile struct{ f vfs.File }

func (f undoFile) ReadAt(b []byte, off int64) error  { return f.f.ReadAt(b, off) }
func (f undoFile) WriteAt(b []byte, off int64) error { return f.f.WriteAt(b, off) }
func (f undoFile) Zero(off, n int64) error           { return f.f.Zero(off, n) }
func (f undoFile) Flush() error                      { return f.f.Flush() }
func (f undoFile) Size() (int64, error)              { return f.f.Size() }
func (f undoFile) Close() error                      { return f.f.Close() }

// Reserve implements undo.Reserver: it preallocates a range. It returns false in a pool on a block device, and if the
// file system cannot preallocate.
func (f undoFile) Reserve(off, n int64) (bool, error) { return vfs.Preallocate(f.f, off, n) }

// TakeSlop implements undo.SlopFile: only a pool on a block device has slop space.
func (f undoFile) TakeSlop(off, n int64) error {
	if in := vfs.UnitsOf(f.f); in != nil {
		return in.TakeSlop(off, n)
	}

	return nil
}

// Unit implements undo.UnitFile: only a pool on a block device has units.
func (f undoFile) Unit() int64 {
	if in := vfs.UnitsOf(f.f); in != nil {
		return in.Unit()
	}
	return 0
}

// WritesZeros implements undo.UnzeroedFile.
func (f undoFile) WritesZeros() bool { return vfs.WritesZeros(f.f) }

// AllocateUnzeroed implements undo.UnzeroedFile.
func (f undoFile) AllocateUnzeroed(off, n int64) error {
	if in := vfs.UnitsOf(f.f); in != nil {
		return in.AllocateUnzeroed(off, n)
	}

	return nil
}
