package guestfiles

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"time"

	"golang.org/x/sys/unix"

	"github.com/pmsapp/pmsapp/internal/block"
)

// holeSize is the unit in which zeros become holes.
const holeSize = 64 << 10

// writeFile creates a regular file with the content of r, which must have e.Size bytes. The file gets its name only
// when it is complete.
func (w *targetWriter) writeFile(root *os.Root, name string, e Entry, r io.Reader) error {
	dir, err := root.OpenRoot(path.Dir(name))
	if err != nil {
		return err
	}
	defer dir.Close()
	fill := func(f *os.File) error { return w.fill(f, e, r) }
	if err = createUnnamed(dir, path.Base(name), fill); errors.Is(err, errNoUnnamedFiles) {
		err = createByRename(dir, path.Base(name), fill)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	w.progress.Files++
	w.report(w.progress)
	return nil
}

var errNoUnnamedFiles = errors.New("the file system has no O_TMPFILE")

// createUnnamed fills a file without a name, which vanishes if this program is killed, and then links it into dir.
func createUnnamed(dir *os.Root, name string, fill func(*os.File) error) error {
	d, err := dir.Open(".")
	if err != nil {
		return err
	}
	defer d.Close()
	fd, err := unix.Openat(int(d.Fd()), ".", unix.O_TMPFILE|unix.O_WRONLY|unix.O_CLOEXEC, 0o600)
	if errors.Is(err, unix.EOPNOTSUPP) {
		return errNoUnnamedFiles
	} else if err != nil {
		return err
	}
	f := os.NewFile(uintptr(fd), name)
	if err = fill(f); err == nil {
		err = unix.Linkat(unix.AT_FDCWD, descriptorPath(fd), int(d.Fd()), name, unix.AT_SYMLINK_FOLLOW)
	}
	return errors.Join(err, f.Close())
}

// createByRename is for file systems such as NFS and exFAT. If this program is killed by SIGKILL, the partial file
// stays under a name that says what it is.
func createByRename(dir *os.Root, name string, fill func(*os.File) error) error {
	const exclusive = os.O_WRONLY | os.O_CREATE | os.O_EXCL
	partial := "pmsapp-partial-" + rand.Text()
	f, err := dir.OpenFile(partial, exclusive, 0o600)
	if err != nil {
		return err
	}
	defer dir.Remove(partial)
	if err := errors.Join(fill(f), f.Close()); err != nil {
		return err
	}
	// A rename would replace an existing file, so the name is claimed first.
	claim, err := dir.OpenFile(name, exclusive, 0o600)
	if err != nil {
		return err
	}
	return errors.Join(claim.Close(), dir.Rename(partial, name))
}

// fill writes the content, the permissions and the time of a file.
func (w *targetWriter) fill(f *os.File, e Entry, r io.Reader) error {
	buffer := make([]byte, min(e.Size, holeSize))
	for at := int64(0); at < e.Size; at += holeSize {
		b := buffer[:min(e.Size-at, holeSize)]
		if _, err := io.ReadFull(r, b); errors.Is(err, io.EOF) {
			return io.ErrUnexpectedEOF
		} else if err != nil {
			return err
		}
		if !block.IsZero(b) {
			if err := w.space.take(len(b)); err != nil {
				return err
			}
			if _, err := f.WriteAt(b, at); err != nil {
				return err
			}
		}
		w.progress.Bytes += int64(len(b))
		// A sparse file in an archive can be endless without a further read from guestfish.
		if w.report(w.progress); w.ctx.Err() != nil {
			return context.Cause(w.ctx)
		}
	}
	// This read also tells whether guestfish has succeeded.
	if _, err := io.ReadFull(r, make([]byte, 1)); err == nil {
		return errors.New("the file is longer than its size")
	} else if !errors.Is(err, io.EOF) {
		return err
	}
	if err := f.Truncate(e.Size); err != nil {
		return err
	}
	err := errors.Join(f.Chmod(safeMode(e.Mode)), os.Chtimes(descriptorPath(int(f.Fd())), time.Time{}, e.Modified))
	if isUnsupported(err) {
		return nil
	}
	return err
}

// isUnsupported reports whether a file system has refused permissions, times or links that it cannot keep, as FAT does.
func isUnsupported(err error) bool {
	return errors.Is(err, unix.EPERM) || errors.Is(err, errors.ErrUnsupported)
}
