package ownfile

import (
	"errors"
	"io/fs"
	"os"
)

// errNoPool is returned for a path at which no pool can be.
var errNoPool = errors.New("this is no directory, block device or regular file, so it is not opened")

// CheckPoolPath returns an error unless a path that the daemon names can be a pool. It does not open the path, because
// opening a FIFO waits forever, and opening a character device can act: a watchdog then restarts the machine.
func CheckPoolPath(path string) error {
	info, err := os.Stat(path)
	if err != nil {
		return err
	}

	switch info.Mode().Type() {
	case 0, fs.ModeDir, fs.ModeDevice:
		return nil
	}

	return errNoPool
}
