package replica

import (
	"errors"
	"fmt"
	"slices"
	"syscall"

	"github.com/pmsapp/pmsapp/replication/peer"
	"github.com/pmsapp/pmsapp/replication/poolfs"
	"github.com/pmsapp/pmsapp/replication/replica/vfs"
)

// These errors are about pools and the node's own files. Errors of commands are in package peer.
var (
	// These are described in package vfs.
	ErrNotEmpty    = vfs.ErrNotEmpty
	ErrDeviceFull  = vfs.ErrDeviceFull
	ErrCorrupt     = vfs.ErrCorrupt
	ErrVersion     = vfs.ErrVersion
	ErrInUse       = vfs.ErrInUse
	ErrNotPool     = vfs.ErrNotPool
	ErrCopyOnWrite = vfs.ErrCopyOnWrite

	// ErrForeign is returned for a pool of another cluster.
	ErrForeign = errors.New("the pool belongs to another cluster")
	// ErrOtherPool is returned by OpenPool if the path leads to another pool of this cluster.
	ErrOtherPool = errors.New("another pool is there")
	// ErrClosed is returned by a Store that was closed.
	ErrClosed = errors.New("closed")
)

// diskError translates an error of a disk into one of package peer.
func diskError(what string, err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, peer.ErrNoReplica): // what a clone reads of its source is unreachable
		return fmt.Errorf("%s: %w", what, err)
	case vfs.IsFull(err):
		return fmt.Errorf("%s: %w: %w", what, peer.ErrNoSpace, err)
	case errors.Is(err, syscall.EFBIG):
		return fmt.Errorf("%s: %w", what, peer.ErrFileTooLarge)
	}
	return fmt.Errorf("%s: %w: %w", what, peer.ErrMedium, err)
}

// MayBePool reports whether an error of Inspect, FormatDevice or AddPool is about a device that has a pool, or parts of
// one. Such a device may have the last copy of a volume, so no message advises to erase it.
func MayBePool(err error) bool {
	return slices.ContainsFunc([]error{poolfs.ErrCorrupt, poolfs.ErrVersion, poolfs.ErrTooSmall, poolfs.ErrOverwritten,
		poolfs.ErrPartition, ErrCorrupt, ErrVersion, ErrForeign, vfs.ErrIsPool},
		func(target error) bool { return errors.Is(err, target) })
}
