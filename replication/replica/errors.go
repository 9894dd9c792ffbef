package replica

import (
	"errors"
	"fmt"
	"syscall"

	"github.com/pmsapp/pmsapp/internal/fault"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// These errors are about pools and the node's own files. Errors of commands are in package peer.
var (
	// ErrNotEmpty is returned for a directory or device that is neither a pool nor empty.
	ErrNotEmpty = fault.New(fault.Conflict, "it is neither a pool nor empty", "empty the directory, or name another")
	// ErrForeign is returned for a pool of another cluster.
	ErrForeign = errors.New("the pool belongs to another cluster")
	// ErrOtherPool is returned by OpenPool if the path leads to another pool of this cluster.
	ErrOtherPool = errors.New("another pool is there")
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
	// ErrClosed is returned by a Store that was closed.
	ErrClosed = errors.New("closed")
)

func errShort(n int64) error { return fmt.Errorf("%w: it has only %d bytes", ErrCorrupt, n) }

// isResourceShortage reports whether an error means that this process or machine lacks memory or descriptors. Such an
// error says nothing about what is on the disk.
func isResourceShortage(err error) bool {
	return errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE) || errors.Is(err, syscall.ENOMEM)
}

// isFull reports whether an error says that the pool had no space. A flush that fails for that reason has lost nothing
// of other files.
func isFull(err error) bool { return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) }

// errDeviceFull is what ENOSPC means if it comes from the device of a pool.
var errDeviceFull = errors.New("the device takes no more data: it has died, or the thin storage below it is full")

// deviceError returns the error of a pool's device in a form that cannot be mistaken for a full pool. ENOSPC from the
// device never means that the pool is full: the pool tracks its own free space, and writes only within the device's
// size (DESIGN.md, "What an error of a disk means").
func deviceError(err error) error {
	if isFull(err) || errors.Is(err, syscall.EFBIG) {
		return errDeviceFull
	}
	return err
}

// diskError translates an error of a disk into one of package peer.
func diskError(what string, err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, peer.ErrNoReplica): // what a clone reads of its source is unreachable
		return fmt.Errorf("%s: %w", what, err)
	case isFull(err):
		return fmt.Errorf("%s: %w: %w", what, peer.ErrNoSpace, err)
	case errors.Is(err, syscall.EFBIG):
		return fmt.Errorf("%s: %w", what, peer.ErrFileTooLarge)
	}
	return fmt.Errorf("%s: %w: %w", what, peer.ErrMedium, err)
}
