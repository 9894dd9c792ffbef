package replica

import (
	"errors"
	"fmt"

	"github.com/pmsapp/pmsapp/replication/poolfs"
	"github.com/pmsapp/pmsapp/replication/replica/vfs"
)

// EraseForeignData erases what another program has written onto the ends of a pool's device, so that a node can repair
// the pool. The node may have the pool open. The callback agree gets a description of what would be erased, and may
// refuse. It is not called if there is nothing to erase, or if the pool cannot be read.
func EraseForeignData(path string, agree func(foreign string) error) (err error) {
	dev, err := vfs.OpenDevice(path, nil)
	if errors.Is(err, ErrInUse) {
		dev, err = vfs.OpenLockedDevice(path, err)
	}
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, dev.Close()) }()
	return poolfs.EraseForeignData(dev, func(fs *poolfs.FS, foreign poolfs.Overwritten) error {
		_, err := readPoolSuper(&vfs.BlockDisk{FS: fs, Root: path}, path)
		if err != nil {
			return fmt.Errorf("the data of the pool are overwritten, too: %w", err)
		}
		return agree(foreign.Data)
	})
}
