package replica

import (
	"errors"
	"fmt"
	"path"

	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/poolfs"
	"github.com/pmsapp/pmsapp/replication/replica/vfs"
)

// AgePool is for tests and benchmarks. It makes the pool on a device, or on a sparse file that is used like one, look
// as if guests had filled it with scattered writes of zeros, until the given percentage of it is used or all replicas
// are full. Their content does not change. No node may have the pool open. See poolfs.FS.Age.
func AgePool(device string, percent int) (err error) {
	dev, err := vfs.OpenDevice(device, nil)
	if err != nil {
		return fmt.Errorf("%s: %w", device, err)
	}
	defer func() { err = errors.Join(err, dev.Close()) }()
	fs, err := poolfs.Open(dev, poolfs.Options{Inline: true, KeepSlop: true})
	if err != nil {
		return fmt.Errorf("%s: %w", device, err)
	}
	defer func() { err = errors.Join(err, fs.Close()) }()
	names, err := fs.List(dirReplicas)
	if err != nil {
		return fmt.Errorf("%s: %w", device, err)
	}
	var files []string
	for _, name := range names {
		if _, err := ids.Parse(name); err == nil {
			files = append(files, path.Join(dirReplicas, name, fileData))
		}
	}
	size, _ := fs.Usage()
	return fs.Age(files, size/100*int64(100-percent))
}
