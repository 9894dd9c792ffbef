package repository

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"os/user"
	"path/filepath"
	"strconv"
	"syscall"

	"github.com/kopia/kopia/repo/blob"
	"golang.org/x/sys/unix"

	"github.com/pmsapp/pmsapp/appliance/backup/repository/address"
	"github.com/pmsapp/pmsapp/internal/humanize"
	"github.com/pmsapp/pmsapp/internal/mounttable"
)

// localDisk is the file system of this machine.
type localDisk struct {
	own string // one of the node's own directories, whose file system backups must not fill; may be empty
}

// maxSystemReserve is how many bytes backups leave free at most on the file system of the node's state.
const maxSystemReserve = 1 << 30

// checkSystemReserve keeps backups from filling the file system of the node's state. If dir is on that file system, it
// returns ErrFull when n more bytes would leave too little free. The reserve is a tenth of the file system, but at most
// maxSystemReserve. Writes below largeUpload are not checked.
func (d localDisk) checkSystemReserve(dir string, n int) error {
	var space unix.Statfs_t
	if n < largeUpload || !mounttable.IsSameFileSystem(d.own, dir) || unix.Statfs(dir, &space) != nil {
		return nil
	}
	if unit := uint64(space.Frsize); space.Bavail*unit >= uint64(n)+min(space.Blocks*unit/10, maxSystemReserve) {
		return nil
	}
	return ErrFull.withDetail("it shares its file system with the state of the node, which needs the rest").
		withHint("give it more space, or move the repository to another disk")
}

func (localDisk) read(_ context.Context, name string, off, n int64, w io.Writer) error {
	f, err := os.Open(name)
	if err != nil {
		return err
	}
	defer f.Close()
	if n < 0 {
		_, err = io.Copy(w, f)
	} else {
		_, err = io.Copy(w, io.NewSectionReader(f, off, n))
	}
	return err
}

func (d localDisk) write(_ context.Context, name string, data blob.Bytes) error {
	if err := d.checkSystemReserve(filepath.Dir(name), data.Length()); err != nil {
		return err
	}
	f, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	if _, err = data.WriteTo(f); err == nil {
		err = f.Sync()
	}
	// Drop the written file from the page cache. Otherwise a backup would evict the data that guests read, and take
	// fresh memory for each pack. fadvise is only a hint, and a file system may refuse it.
	_ = unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED)
	return errors.Join(err, f.Close())
}

func (localDisk) rename(_ context.Context, from, to string) error {
	if err := os.Rename(from, to); err != nil {
		return err
	}
	return syncParent(to)
}

func (localDisk) mkdir(_ context.Context, name string) error {
	if err := os.Mkdir(name, 0o700); err != nil {
		return err
	}
	return syncParent(name)
}

// syncParent fsyncs the parent directory of name, which makes the directory entry durable. Network file systems make it
// durable by themselves, and some of them reject the fsync.
func syncParent(name string) error {
	dir, err := os.Open(filepath.Dir(name))
	if err != nil {
		return err
	}
	defer dir.Close()
	if err := dir.Sync(); !errors.Is(err, syscall.EINVAL) && !errors.Is(err, errors.ErrUnsupported) {
		return err
	}
	return nil
}

func (localDisk) remove(_ context.Context, name string) error              { return os.Remove(name) }
func (localDisk) stat(_ context.Context, name string) (fs.FileInfo, error) { return os.Stat(name) }
func (localDisk) close()                                                   {}

func (localDisk) readDir(_ context.Context, name string) ([]fs.FileInfo, error) {
	dir, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer dir.Close()
	return dir.Readdir(0)
}

func (localDisk) problem(root string, err error) error {
	switch {
	case errors.Is(err, syscall.EROFS):
		return ErrDenied.withDetail(err.Error()).withHint("mount the disk for writing; if it was, check it for errors")
	case errors.Is(err, fs.ErrPermission):
		return ErrDenied.withDetail(err.Error()).withHint(ownerHint(root, address.MountOf(root).Type))
	}
	return backendProblem(err)
}

// ownerHint returns a hint on how to give this process access to a repository's files. The daemon's user has a
// different uid on each machine.
func ownerHint(root, fileSystem string) string {
	name := strconv.Itoa(os.Getuid())
	if u, err := user.LookupId(name); err == nil {
		name = u.Username
	}
	switch fileSystem {
	case "exfat", "vfat", "ntfs", "ntfs3", "fuseblk", "cifs", "smb3":
		return "the user " + name + " needs the files, and " + fileSystem + " has no owners: mount it with -o uid=" +
			name
	}
	return "the user " + name + " needs the files: run chown -R " + name + " " + humanize.Word(root)
}
