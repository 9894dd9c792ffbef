package replica

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"

	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/poolspace"
	"github.com/pmsapp/pmsapp/replication/peer"
	"github.com/pmsapp/pmsapp/replication/replica/vfs"
	"github.com/pmsapp/pmsapp/replication/undo"
)

const (
	dirMetadata = "metadata"
	// metadataStep is the number of bytes by which the files there grow: one allocation unit of a block device.
	metadataStep = 1 << 20
)

// MetadataDir is the directory in which a pool keeps a copy of names and file trees, for the offline reader
// and for volume force (appliance/storage/offline/poolmeta). One goroutine at a time may change it.
type MetadataDir struct {
	pool   *pool
	fenced atomic.Uint64 // the epoch of the last leader that has fenced the pool since it was opened

	mu     sync.Mutex // guards closed; held during I/O, and never by a command of a replica
	closed bool
}

// MetadataDirs returns the directory of each open pool. A pool that is opened again has another one.
func (n *Store) MetadataDirs() (all []*MetadataDir) {
	for _, p := range n.poolList() {
		all = append(all, &p.metadata)
	}

	return all
}

// Pool returns the id of the pool.
func (d *MetadataDir) Pool() ids.Pool { return d.pool.id }

// FencedEpoch returns the epoch of the last leader that has fenced the pool since it was opened, or 0.
func (d *MetadataDir) FencedEpoch() uint64 { return d.fenced.Load() }

// Replicas describes the replicas in the pool.
func (d *MetadataDir) Replicas() (all []peer.Spec) {
	for _, r := range d.pool.all() {
		r.mu.Lock()
		all = append(all, r.spec)
		r.mu.Unlock()
	}

	return all
}

// HasPoint reports whether the replica of a volume may still have a snapshot point.
func (d *MetadataDir) HasPoint(v ids.Volume, point ids.ID) bool {
	r := d.pool.find(v)
	if r == nil {
		return false
	}

	logs := r.snapshots.logs.Load()
	if logs == nil {
		return r.describe().Foreign
	}

	_, err := logs.Has(point)

	return !errors.Is(err, undo.ErrNoPoint) || errors.Is(err, undo.ErrUnreadable)
}

// HasSpaceFor reports whether a new file would leave the hosts' reserve alone, or take at most 1 % of the free space.
// Otherwise snapshots might be deleted for it.
func (d *MetadataDir) HasSpaceFor(bytes int64) bool {
	size, free, err := d.pool.disk.Usage(d.pool.path)

	return err == nil && (bytes <= free/100 || !poolspace.InHostReserve(size, free-bytes))
}

func (d *MetadataDir) path(name string) string { return filepath.Join(d.pool.path, dirMetadata, name) }

// whileOpen calls fn, and keeps the pool from being closed meanwhile.
func (d *MetadataDir) whileOpen(fn func() error) error {
	d.mu.Lock()
	defer d.mu.Unlock()

	if d.closed {
		return ErrClosed
	}

	return fn()
}

func (d *MetadataDir) close() {
	d.mu.Lock()
	defer d.mu.Unlock()

	d.closed = true
}

// Read calls fn with an open file. fn must not use d.
func (d *MetadataDir) Read(name string, fn func(*MetadataFile) error) error {
	return d.whileOpen(func() error {
		f, err := openMetadata(d.pool.disk, d.path(name))
		if err != nil {
			return err
		}
		defer f.Close()

		return fn(f)
	})
}

// Write writes whole blocks of 4096 bytes durably. It creates or extends the file if necessary, but leaves the last
// space of the pool to hosts.
func (d *MetadataDir) Write(name string, b []byte, off int64) error {
	return d.whileOpen(func() error { return d.write(name, b, off) })
}

func (d *MetadataDir) write(name string, b []byte, off int64) error {
	f, err := d.pool.disk.Open(d.path(name), blockSize)
	if errors.Is(err, os.ErrNotExist) {
		f, err = d.create(name)
	}
	if err != nil {
		return err
	}
	defer f.Close()

	if err := d.extend(name, f, off+int64(len(b))); err != nil {
		return err
	}
	if err := f.WriteAt(b, off); err != nil {
		return err
	}

	return f.Flush()
}

func (d *MetadataDir) create(name string) (vfs.File, error) {
	disk := d.pool.disk

	if err := d.checkSpace(); err != nil {
		return nil, err
	}
	if err := disk.Mkdir(d.path("")); err != nil && !errors.Is(err, os.ErrExist) {
		return nil, err
	}
	if err := disk.Create(d.path(name), metadataStep, false); err != nil {
		return nil, err
	}
	if err := errors.Join(disk.SyncDir(d.pool.path), disk.SyncDir(d.path(""))); err != nil {
		return nil, err
	}

	return disk.Open(d.path(name), blockSize)
}

func (d *MetadataDir) extend(name string, f vfs.File, end int64) error {
	size, err := f.Size()
	if err != nil || end <= size {
		return err
	}

	if err := d.checkSpace(); err != nil {
		return err
	}

	return d.pool.disk.Extend(d.path(name), (end+metadataStep-1)/metadataStep*metadataStep)
}

func (d *MetadataDir) checkSpace() error {
	size, free, err := d.pool.disk.Usage(d.pool.path)
	if err == nil && free < min(poolspace.HostReserve(size), vfs.LowSpaceBytes) {
		return fmt.Errorf("%w: the rest is left to hosts", peer.ErrNoSpace)
	}

	return err
}

// Rename replaces one file by another, durably.
func (d *MetadataDir) Rename(from, to string) error {
	return d.whileOpen(func() error {
		if err := d.pool.disk.Rename(d.path(from), d.path(to)); err != nil {
			return err
		}

		return d.pool.disk.SyncDir(d.path(""))
	})
}

// RemoveFunc durably removes the files for whose names the callback returns true.
func (d *MetadataDir) RemoveFunc(isObsolete func(name string) bool) error {
	return d.whileOpen(func() error {
		names, err := d.pool.disk.List(d.path(""))
		if errors.Is(err, os.ErrNotExist) {
			return nil
		}

		for _, name := range names {
			if isObsolete(name) {
				err = errors.Join(err, d.remove(name))
			}
		}

		return err
	})
}

func (d *MetadataDir) remove(name string) error {
	if err := d.pool.disk.RemoveAll(d.path(name)); err != nil {
		return err
	}

	return d.pool.disk.SyncDir(d.path(""))
}

// MetadataFile is a file of a MetadataDir that is open for reading.
type MetadataFile struct {
	Size int64
	f    vfs.File
}

func openMetadata(d vfs.Disk, path string) (*MetadataFile, error) {
	f, err := d.Open(path, blockSize)
	if err != nil {
		return nil, err
	}

	size, err := f.Size()
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}

	return &MetadataFile{Size: size, f: f}, nil
}

// ReadAt implements io.ReaderAt. Unless the pool is an OfflinePool, the range consists of whole blocks.
func (f *MetadataFile) ReadAt(b []byte, off int64) (int, error) {
	if off > f.Size-int64(len(b)) {
		return 0, io.ErrUnexpectedEOF
	}
	if err := f.f.ReadAt(b, off); err != nil {
		return 0, err
	}

	return len(b), nil
}

// Close closes the file.
func (f *MetadataFile) Close() { f.f.Close() }
