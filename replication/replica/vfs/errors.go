package vfs

import (
	"errors"
	"fmt"
	"syscall"

	"github.com/pmsapp/pmsapp/internal/fault"
)

// These errors are about pools and the files in them.
var (
	// ErrNotEmpty is returned for a directory or device that is neither a pool nor empty.
	ErrNotEmpty = fault.New(fault.Conflict, "it is neither a pool nor empty", "empty the directory, or name another")
	// ErrCorrupt is returned for a superblock, bitmap or epoch that is corrupt.
	ErrCorrupt = errors.New("damaged")
	// ErrVersion is returned for a structure that another version of this program has written.
	ErrVersion = errors.New("written by another version")
	// ErrInUse is returned when another process has the pool open.
	ErrInUse = errors.New("the pool is in use by another process")
	// ErrNotPool is returned if a directory or device contains no pool, and the caller has not allowed creating one.
	ErrNotPool = errors.New("it is not a pool")
	// ErrCopyOnWrite is returned for a directory or file whose file system copies on write: it takes new space for each
	// change, so a full pool could not be used there.
	ErrCopyOnWrite = errors.New("its file system copies on write")
)

func ShortError(n int64) error { return fmt.Errorf("%w: it has only %d bytes", ErrCorrupt, n) }

// IsResourceShortage reports whether an error means that this process or machine lacks memory or descriptors. Such an
// error says nothing about what is on the disk.
func IsResourceShortage(err error) bool {
	return errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE) || errors.Is(err, syscall.ENOMEM)
}

// IsFull reports whether an error says that the pool had no space. A flush that fails for that reason has lost nothing
// of other files.
func IsFull(err error) bool { return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) }

// ErrDeviceFull is what ENOSPC means if it comes from the device of a pool.
var ErrDeviceFull = errors.New("the device takes no more data: it has died, or the thin storage below it is full")

// deviceError returns the error of a pool's device in a form that cannot be mistaken for a full pool. ENOSPC from the
// device never means that the pool is full: the pool tracks its own free space, and writes only within the device's
// size (DESIGN.md, "What an error of a disk means").
func deviceError(err error) error {
	if IsFull(err) || errors.Is(err, syscall.EFBIG) {
		return ErrDeviceFull
	}
	return err
}

// ErrMoved is returned if a path does not lead to the pool's or the catalog's files any more.
var ErrMoved = errors.New("its files are not at its path any more: unmount what was mounted over it, or mount its " +
	"disk again, and restart this node")
