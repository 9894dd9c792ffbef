package repository

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"github.com/kopia/kopia/repo/blob"
	"golang.org/x/sys/unix"
)

// localDisk is the file system of this machine.
type localDisk struct{}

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

func (localDisk) write(_ context.Context, name string, data blob.Bytes) error {
	f, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	if _, err = data.WriteTo(f); err == nil {
		err = f.Sync()
	}
	// A backup would push what guests read out of the page cache, and take fresh memory for each pack. This is only
	// advice, and a file system may refuse it.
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

// syncParent makes a name durable. File systems in the network do so by themselves, and some refuse the call.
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
