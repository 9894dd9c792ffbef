package ownfile

import (
	"cmp"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
)

// The daemon's user can replace any file in the state directory and in the pools, at any time. Root's commands use
// these files, too. So root opens each name once, without following a link, and then checks the open file.

// ErrUntrusted is returned for a name by which the owner of a directory could make root use another file.
var ErrUntrusted = errors.New("this is a link, or no regular file, in a directory of another user: move it away")

// errLeadsOut is returned for a link to a directory that the owner of the link's directory could not use itself.
var errLeadsOut = errors.New("a link on this path lies in a directory of another user, and leads out of it: " +
	"name the real path instead")

// OpenFile is os.OpenFile for a regular file in the state directory or in a pool. If root calls it for a path that
// leads through a directory of another user, it is OpenIn for that directory. But a link on the way may also lead to
// another directory of that user, or to one of the daemon's.
func OpenFile(path string, flag int, perm fs.FileMode) (*os.File, error) {
	_, found := firstForeignDir(path)
	if !found {
		return os.OpenFile(path, flag, perm)
	}

	parent, err := openParent(path)
	if err != nil {
		return nil, &fs.PathError{Op: "open", Path: path, Err: err}
	}
	defer parent.Close()

	return openAt(parent, path, flag, perm)
}

// openParent opens the directory of a file, by the rules of OpenFile. Its errors have no path.
func openParent(path string) (*os.File, error) {
	top, found := firstForeignDir(path)

	parent, err := os.OpenFile(filepath.Dir(path), os.O_RDONLY|syscall.O_DIRECTORY, 0)
	if err != nil {
		return nil, errors.Unwrap(err)
	}

	if !found || top.mayLinkTo(parent) {
		return parent, nil
	}

	parent.Close()

	dir, err := os.OpenRoot(top.path)
	if err != nil {
		return nil, errors.Unwrap(err)
	}
	defer dir.Close()

	return openParentIn(dir, top.rest)
}

// openParentIn opens the directory of a file below dir. Its errors have no path.
func openParentIn(dir *os.Root, name string) (*os.File, error) {
	parent, err := dir.OpenFile(filepath.Dir(name), os.O_RDONLY|syscall.O_DIRECTORY, 0)
	if err == nil {
		return parent, nil
	}

	errno, isErrno := errors.AsType[syscall.Errno](err)
	if !isErrno { // Package os does not export its error for a path that leaves a Root.
		return nil, errLeadsOut
	}

	return nil, errno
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

	err = Remove(path)
	if err != nil {
		return nil, err
	}

	return OpenFile(path, flag, 0o600)
}

// OpenIn opens a regular file below dir. It returns ErrUntrusted for a symbolic link, for a hard link to a file of
// somebody else than the directory's owner, and for a FIFO or a device. No link on the way may lead out of dir. The
// flag must not have O_TRUNC, which would act before these checks.
func OpenIn(dir *os.Root, name string, flag int, perm fs.FileMode) (*os.File, error) {
	path := filepath.Join(dir.Name(), name)

	parent, err := openParentIn(dir, name)
	if err != nil {
		return nil, &fs.PathError{Op: "open", Path: path, Err: err}
	}
	defer parent.Close()

	return openAt(parent, path, flag, perm)
}

// openAt opens the last name of a path, whose directory is open already.
func openAt(parent *os.File, path string, flag int, perm fs.FileMode) (*os.File, error) {
	fd, err := openRegular(int(parent.Fd()), filepath.Base(path), flag, perm)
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
