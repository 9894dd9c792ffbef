package luks

import (
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"syscall"

	"github.com/pmsapp/pmsapp/internal/ownfile"
)

// This file reads and writes single files in the state directory. The directory belongs to the daemon's unprivileged
// user, who can replace any file at any time. To avoid TOCTOU races, root opens each name only once, and then checks
// the open file.

// inDir calls a function with an os.Root, so that no path can escape from the directory.
func inDir(path string, use func(dir *os.Root) error) error {
	dir, err := os.OpenRoot(path)
	if err != nil {
		return err
	}
	defer dir.Close()
	return use(dir)
}

// readOwned reads a small file from the directory at path, with the checks of ownfile.OpenIn.
func readOwned(path, name string) (b []byte, err error) {
	err = inDir(path, func(dir *os.Root) error {
		f, err := ownfile.OpenIn(dir, name, os.O_RDONLY, 0)
		if err != nil {
			return err
		}
		defer f.Close()
		b, err = io.ReadAll(io.LimitReader(f, maxMessage))
		return err
	})
	return b, err
}

// writeOwned atomically replaces a file by one that belongs to the owner of its directory.
func writeOwned(path, name string, b []byte) error {
	return inDir(path, func(dir *os.Root) error {
		info, err := dir.Stat(".")
		if err != nil {
			return err
		}
		next := ".pmsapp-" + rand.Text()
		f, err := dir.OpenFile(next, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
		if err != nil {
			return err
		}
		_, err = f.Write(b)
		if owner := info.Sys().(*syscall.Stat_t); err == nil && os.Geteuid() == 0 {
			err = f.Chown(int(owner.Uid), int(owner.Gid))
		}
		if err = cmp.Or(err, f.Sync(), f.Close()); err == nil {
			err = dir.Rename(next, name)
		}
		if err != nil {
			return errors.Join(err, dir.Remove(next))
		}
		return syncPath(path)
	})
}

// checkParents refuses a state directory if a user other than root could replace it by a symbolic link, or create such
// a link next to it. Root creates the LUKS file next to the directory and mounts it over the directory, and a link
// could redirect both.
func checkParents(state string) error {
	real, err := filepath.EvalSymlinks(filepath.Dir(state))
	if err != nil {
		return err
	}
	for _, parent := range []string{filepath.Dir(state), real} {
		for dir, below := parent, ""; dir != below; dir, below = filepath.Dir(dir), dir {
			var st syscall.Stat_t
			if err := syscall.Stat(dir, &st); err != nil {
				return err
			}
			isShared := st.Mode&0o022 != 0 && (dir == parent || st.Mode&syscall.S_ISVTX == 0)
			if isShared || st.Uid != 0 && int(st.Uid) != os.Geteuid() {
				return fmt.Errorf("others than root may write to %s, so the state cannot be encrypted below it: give "+
					"that directory to root, with the mode 755", dir)
			}
		}
	}
	return nil
}
