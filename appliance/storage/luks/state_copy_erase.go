package luks

import (
	"cmp"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/pmsapp/pmsapp/internal/ownfile"
)

// This file copies and erases directories. They may belong to the daemon's unprivileged user, so all access goes
// through an os.Root, which no path can escape.

func syncPath(path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}

// makeDir durably makes a directory, whatever the umask is.
func makeDir(dir string, mode os.FileMode) error {
	return cmp.Or(os.MkdirAll(dir, mode), os.Chmod(dir, mode), syncPath(dir), syncPath(filepath.Dir(dir)))
}

// RepositoryCache is the subdirectory of the state directory that caches objects of backup repositories. These are
// encrypted already, so it is not copied into LUKS: an encrypted node keeps the cache in the directory Cache instead.
const RepositoryCache, Cache = "repository-cache", "/var/cache/pmsapp"

// walkState calls visit for everything in a state directory that is to be encrypted.
func walkState(dir *os.Root, visit func(name string, info fs.FileInfo) error) error {
	return fs.WalkDir(dir.FS(), ".", func(name string, d fs.DirEntry, err error) error {
		var info fs.FileInfo
		if err == nil {
			info, err = dir.Lstat(name)
		}
		switch {
		case errors.Is(err, os.ErrNotExist): // a node that still runs has just removed it
			return nil
		case err != nil:
			return err
		case d.IsDir() && name == RepositoryCache:
			return fs.SkipDir
		}
		return visit(name, info)
	})
}

// copyState copies a state directory with its owners and modes.
func copyState(from, to *os.Root) error {
	return walkState(from, func(name string, info fs.FileInfo) (err error) {
		if info.IsDir() {
			err = to.MkdirAll(name, 0o700)
		} else {
			err = copyFile(from, to, name)
		}
		st := info.Sys().(*syscall.Stat_t)
		return cmp.Or(err, to.Lchown(name, int(st.Uid), int(st.Gid)), to.Chmod(name, info.Mode().Perm()))
	})
}

func copyFile(from, to *os.Root, name string) error {
	in, err := ownfile.OpenIn(from, name, os.O_RDONLY, 0)
	if err != nil {
		return err
	}
	defer in.Close()
	out, err := to.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(out, in)
	return errors.Join(err, out.Sync(), out.Close())
}

// eraseAll overwrites and removes the entries of a directory, except those for which the function stays returns true.
func eraseAll(dir *os.Root, stays func(name string) bool) error {
	// A full or failing disk may refuse the zeros. The files have to go all the same.
	_ = walkState(dir, func(name string, info fs.FileInfo) error {
		if !info.Mode().IsRegular() || stays(name) {
			return nil
		}
		if f, err := ownfile.OpenIn(dir, name, os.O_WRONLY, 0); err == nil {
			overwrite(f, 1)
			f.Close()
		}
		return nil
	})
	entries, err := fs.ReadDir(dir.FS(), ".")
	for _, e := range entries {
		if !stays(e.Name()) {
			err = errors.Join(err, dir.RemoveAll(e.Name()))
		}
	}
	return cmp.Or(err, syncPath(dir.Name()))
}

// overwrite tries to fill a file with zeros, unless its hard link count exceeds the parameter names. Such a file is
// still in use under another name.
func overwrite(f *os.File, names uint64) {
	info, err := f.Stat()
	if err != nil || uint64(info.Sys().(*syscall.Stat_t).Nlink) > names {
		return
	}
	zeros := make([]byte, 64<<10)
	for off := int64(0); off < info.Size() && err == nil; off += int64(len(zeros)) {
		_, err = f.WriteAt(zeros[:min(int64(len(zeros)), info.Size()-off)], off)
	}
	_ = f.Sync()
}

// diskSpace returns the size and the free bytes of the file system at a path.
func diskSpace(path string) (size, free int64, err error) {
	var st unix.Statfs_t
	err = unix.Statfs(path, &st)
	return int64(st.Blocks) * int64(st.Bsize), int64(st.Bavail) * int64(st.Bsize), err
}
