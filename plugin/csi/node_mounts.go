package csi

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/pmsapp/pmsapp/internal/mounttable"
)

// mountAt returns what is mounted at a path. If several things are, it returns the topmost.
func (n *Node) mountAt(path string) (m mounttable.Mount, mounted bool, err error) {
	table, err := mounttable.Read(os.DirFS(n.system.Path("/")))
	if err != nil {
		return m, false, fmt.Errorf("reading what is mounted: %w", err)
	}
	// The kernel lists paths without symbolic links, and on some hosts kubelet's directory is a symbolic link. Only the
	// parent is resolved, because a hung volume may be mounted at the path itself.
	listed := path
	if dir, err := filepath.EvalSymlinks(filepath.Dir(path)); err == nil {
		listed = filepath.Join(dir, filepath.Base(path))
	}
	for _, mount := range table {
		if mount.Point == listed {
			m, mounted = mount, true
		}
	}
	return m, mounted, nil
}

// unmount ends all mounts at a path.
func (n *Node) unmount(ctx context.Context, path string) error {
	for {
		_, mounted, err := n.mountAt(path)
		if err != nil || !mounted {
			return err
		}
		if _, err := n.system.Run(ctx, "umount", path); err != nil {
			return err
		}
	}
}

// removeMountPoint removes a file or an empty directory that the node service has made. A directory that is not empty
// is kept: its files are on the node's own disk, and somebody may need them.
func removeMountPoint(path string) error {
	if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("removing what a volume was mounted at: %w", err)
	}
	return nil
}
