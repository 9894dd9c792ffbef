package replica

import "github.com/pmsapp/pmsapp/replication/replica/vfs"

// OnDisk returns the Config of a store that has all its files on d, and none in the operating system. Only the
// simulation calls it. It is in this package because it needs private state.
func (c Config) OnDisk(d vfs.Disk) Config {
	c.disk = d

	return c
}
