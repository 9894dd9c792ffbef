package pools

import (
	"github.com/pmsapp/pmsapp/appliance/storage/blockdev"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// DiskOf returns the identity of the device on which a pool was last open. It is empty for a directory.
func (p *Pools) DiskOf(id ids.Pool) blockdev.Identity {
	list := p.currentList()
	if record := list.find(id); record != nil {
		return record.Disk
	}

	return ""
}
