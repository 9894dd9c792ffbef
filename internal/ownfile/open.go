package ownfile

import (
	"cmp"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
)

// The daemon's user can replace any file in the state directory and in the pools, at any time. Root's commands use
// these files, too. So root opens each name once, without following a link, and then checks the open file.

// ErrUntrusted is returned for a name by which the owner of a directory could make root use another file.
var ErrUntrusted = errors.New("this is a link, or no regular file, in a directory of another user: move it away")

// OpenFile is os.OpenFile for a regular file in the state directory or in a pool. If root calls it for a path that
// leads through a directory of another user, it is OpenIn for that directory.
func OpenFile(path string, flag int, perm fs.FileMode) (*os.File, error) {
	top, name, found := splitAtForeignDir(path)
	if !found {
		return os.OpenFile(path, flag, perm)
	}

	dir, err := os.OpenRoot(top)
	if err != nil {
		return nil, err
	}
	defer dir.Close()

	return OpenIn(dir, name, flag, perm)
}

// Open is OpenFile for reading.
func Open(path string) (*os.File, error) { return OpenFile(path, os.O_RDONLY, 0) }

// ReadFile is os.ReadFile with the checks of OpenFile.
func ReadFile(path string) ([]byte, error) {
	f, err := Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()

	return io.ReadAll(f)
}

// CreateEmpty makes an empty file for writing. It removes what has that name, and so never writes through a link.
func CreateEmpty(path string) (*os.File, error) {
	const flag = os.O_WRONLY | os.O_CREATE | os.O_EXCL

	f, err := OpenFile(path, flag, 0o600)
	if !errors.Is(err, fs.ErrExist) {
		return f, err
	}

	if err := syscall.Unlink(path); err != nil {
		return nil, &fs.PathError{Op: "remove", Path: path, Err: err}
	}

	return OpenFile(path, flag, 0o600)
}

// OpenIn opens a regular file below dir. It returns ErrUntrusted for a symbolic link, for a hard link to a file of
// somebody else than the directory's owner, and for a FIFO or a device. No link on the way may lead out of dir. The
// flag must not have O_TRUNC, which would act before these checks.
func OpenIn(dir *os.Root, name string, flag int, perm fs.FileMode) (*os.File, error) {
	path := filepath.Join(dir.Name(), name)

	parent, err := dir.OpenFile(filepath.Dir(name), os.O_RDONLY|syscall.O_DIRECTORY, 0)
	if err != nil {
		return nil, &fs.PathError{Op: "open", Path: path, Err: cmp.Or(errors.Unwrap(err), err)}
	}
	defer parent.Close()

	fd, err := openRegular(int(parent.Fd()), filepath.Base(name), flag, perm)
	if err != nil {
		return nil, &fs.PathError{Op: "open", Path: path, Err: err}
	}

	return os.NewFile(uintptr(fd), path), nil
}

func openRegular(dir int, name string, flag int, perm fs.FileMode) (int, error) {
	// Without O_NONBLOCK, opening a FIFO would wait for its other end.
	fd, err := syscall.Openat(dir, name, flag|syscall.O_NOFOLLOW|syscall.O_NONBLOCK|syscall.O_CLOEXEC, uint32(perm))
	if errors.Is(err, syscall.ELOOP) {
		return 0, ErrUntrusted
	} else if err != nil {
		return 0, err
	}

	var own, above syscall.Stat_t
	err = cmp.Or(syscall.Fstat(fd, &own), syscall.Fstat(dir, &above), syscall.SetNonblock(fd, false))
	if err == nil && (own.Mode&syscall.S_IFMT != syscall.S_IFREG || own.Nlink > 1 && own.Uid != above.Uid) {
		err = ErrUntrusted
	}

	if err != nil {
		syscall.Close(fd)
		return 0, err
	}

	return fd, nil
}

// splitAtForeignDir splits a path behind its first directory that belongs to another user than root. It finds none
// unless this process runs as root.
func splitAtForeignDir(path string) (dir, rest string, found bool) {
	path, err := filepath.Abs(path)
	if err != nil || os.Geteuid() != 0 {
		return "", "", false
	}

	for rest = path[1:]; strings.Contains(rest, "/"); {
		var next string
		next, rest, _ = strings.Cut(rest, "/")
		dir += "/" + next

		var st syscall.Stat_t
		if syscall.Stat(dir, &st) == nil && st.Uid != 0 && st.Uid != unmappedUID() {
			return dir, rest, true
		}
	}

	return "", "", false
}

// unmappedUID returns the owner of the root directory. In a user namespace that is how the host's root appears.
func unmappedUID() uint32 {
	var st syscall.Stat_t
	_ = syscall.Stat("/", &st) // It counts as root's then.

	return st.Uid
}
