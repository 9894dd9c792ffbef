package replica

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/replica/vfs"
)

// createPool makes a pool in an empty directory. A directory counts as a pool once it has a superblock, so that is
// written last, when everything else is durable. createPool removes only what an interrupted attempt to make a pool has
// left.
func createPool(d vfs.Disk, path string, cluster ids.Cluster, mayFormat bool) error {
	names, err := d.List(path)
	if err != nil {
		return fmt.Errorf("pool %s: %w (make the directory, or mount its disk)", path, err)
	}
	for _, name := range names {
		ours, err := isLeftover(d, path, name)
		if err != nil {
			return fmt.Errorf("pool %s: %w", path, err)
		}
		if !ours {
			return fmt.Errorf("pool %s: %w: it has %q; empty it, or name another directory", path, ErrNotEmpty, name)
		}
	}
	if !mayFormat {
		return fmt.Errorf("pool %s: %w: is its disk mounted?", path, ErrNotPool)
	}
	if err := d.DisableCopyOnWrite(path, false); err != nil {
		return fmt.Errorf("pool %s: %w", path, err)
	}
	err = d.RemoveAll(filepath.Join(path, fileEpochs))
	if err == nil {
		if err = d.Mkdir(filepath.Join(path, dirReplicas)); errors.Is(err, os.ErrExist) {
			err = nil
		}
	}
	if err == nil {
		err = d.Create(filepath.Join(path, fileEpochs), 2*blockSize, true)
	}
	if err == nil {
		err = d.SyncDir(path)
	}
	if err == nil {
		err = vfs.WriteNew(d, filepath.Join(path, filePool), poolSuper{cluster, ids.NewPool()}.encode())
	}
	if err != nil {
		return fmt.Errorf("making pool %s: %w", path, err)
	}
	return nil
}

// isLeftover is called for each name in a directory that has no superblock. It returns true if the name belongs to the
// file system itself, or was left by an interrupted attempt to make a pool. If there are replicas or recorded epochs,
// the directory was a pool and has lost its superblock. Then isLeftover returns an error.
func isLeftover(d vfs.Disk, path, name string) (bool, error) {
	lost := func() (bool, error) {
		return false, fmt.Errorf("%w: it has %s and no superblock; restore %s from %s, or from a backup", ErrCorrupt,
			name, filePool, filePoolCopy)
	}
	switch name {
	case filePoolCopy, fileEpochsCopy:
		return lost()
	case "lost+found", filePool + ".new":
		return true, nil
	case dirReplicas:
		sub, err := d.List(filepath.Join(path, name))
		if err != nil {
			return false, nil // it is no directory
		}
		if len(sub) > 0 {
			return lost()
		}
		return true, nil
	case fileEpochs:
		f, err := d.Open(filepath.Join(path, name), blockSize)
		if err != nil {
			return false, nil // it is no file
		}
		defer f.Close()
		b := make([]byte, 2*blockSize)
		if n, err := f.Size(); err != nil || n > int64(len(b)) {
			return false, err
		} else if n == int64(len(b)) {
			if err := f.ReadAt(b, 0); err != nil {
				return false, err
			}
		} else if n > 0 {
			return false, nil // createPool never makes the file with another size
		}
		if !block.IsZero(b) {
			return lost()
		}
		return true, nil
	}
	return false, nil
}

// FormatDevice prepares a block device for a pool, as vfs.FormatDevice describes.
func FormatDevice(path string, wipe bool) error { return vfs.FormatDevice(path, wipe) }
