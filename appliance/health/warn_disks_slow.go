package health

import (
	"cmp"
	"slices"

	"github.com/pmsapp/pmsapp/appliance/health/warning"
)

// disksSlow warns of the pools for whose disks hosts wait far longer than for those of the other replicas.
func disksSlow(f Facts) (out []warning.Warning) {
	for _, n := range f.Nodes {
		for _, p := range n.Pools {
			if slices.Contains(f.Controller.SlowPools, p.ID) {
				out = append(out, warning.DiskSlow.About(warning.Pool(p.Path, n.Name), onlyDiskOf(n, p)))
			}
		}
	}

	return out
}

// onlyDiskOf describes the disk of a pool. It names only the pool unless the node reports exactly one disk for it.
func onlyDiskOf(n Node, p Pool) warning.Disk {
	disks := slices.DeleteFunc(slices.Clone(cmp.Or(n.Machine, &Machine{}).Disks), func(d Disk) bool {
		return !slices.Contains(d.Pools, p.Path)
	})

	var disk Disk
	if len(disks) == 1 {
		disk = disks[0]
	}
	disk.Pools = []string{p.Path}

	return disk.label(n)
}
