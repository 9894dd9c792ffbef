package admin

import (
	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/health"
	"github.com/pmsapp/pmsapp/appliance/storage/disks"
)

// newDisks connects package disks.
func newDisks(b *Backend) *disks.Lister {
	return disks.New(disks.Config{Name: b.Name, Root: "/", Cluster: b.Cluster, Log: b.Log,
		State: func() string { return b.Node.Home().Path }, Pools: func() []string { return b.Pools.Paths() }})
}

// OwnDisks implements metrics.Source.
func (b *Backend) OwnDisks() []api.NodeDisk { return b.disks.Known() }

// tellDisks adds to what this node says of its machine the disks that it needs, and the paths that it cannot use.
func (b *Backend) tellDisks(m *health.Machine) {
	for _, d := range b.OwnDisks() {
		if d.Health != api.DiskUnknown && (d.State || len(d.Pools) > 0) {
			m.Disks = append(m.Disks, health.Disk{Name: d.Name, Model: d.Model, Serial: d.Serial, Pools: d.Pools,
				Faults: d.Faults, Wear: d.Wear, Worn: d.Health == api.DiskWorn})
		}
	}
	m.DisksComing = len(m.Disks) == 0 && b.disks.IsNew()
	for _, u := range b.Pools.Unused() {
		m.Unused = append(m.Unused, health.UnusedPath(u))
	}
}
