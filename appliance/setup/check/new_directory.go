package check

import (
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/appliance/storage/disks/layers"
	"github.com/pmsapp/pmsapp/replication/replica"
)

// NewDirectory checks a pool whose directory is still to be made. It judges the parent directory by the rules for one
// that exists.
func NewDirectory(c config.Config, path string) (all []Finding) {
	p, parent := Pool{Path: path}, filepath.Dir(path)

	p.PathInfo, p.Err = replica.InspectNewDirectory(parent)
	if p.Err == nil {
		p.Err = unix.Access(parent, unix.W_OK|unix.X_OK)
	}
	if p.Err == nil {
		p.Flush = measureFlush(parent)
	}

	if p.Warning != "" && !(p.IsOnRoot && c.MeansSystemDisk(path)) { // The path may have a typing error.
		all = append(all, newFinding(Warning, "new-directory",
			"correct the path, or mount its disk first; go on if you mean it",
			"%s does not exist. If the set-up makes it, %s", path, p.Warning))
	}

	p.Warning = ""
	f := Facts{Config: c, Pools: []Pool{p}}

	return slices.Concat(all, f.checkPool(p), f.checkFlushLatency(), Warnings(path, layers.IgnoredFlushes("/", parent)))
}
