package backup

import (
	"context"
	"slices"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

// ownDisksLoop returns the loop that finds the repositories on the disks of pools. These protect against little.
func (c *Calls) ownDisksLoop() base.Loop {
	step := func(ctx context.Context) error {
		var names []string
		for _, r := range c.state().Repositories {
			if c.isBesidePool(ctx, r) {
				names = append(names, r.Name)
			}
		}

		c.besidePools.Store(&names)

		return nil
	}

	return base.Loop{Name: "backups-beside-pools", Every: otherDisksEvery, While: base.Leading(c.cfg.Cluster),
		Step: step}
}

// isBesidePool tells whether a repository is on the file system of a pool of its node. If the node does not answer, the
// last result stays.
func (c *Calls) isBesidePool(ctx context.Context, r catalog.Repository) bool {
	if !isDirectory(r.RepositorySettings) || r.Removable || r.ReadOnly {
		return false
	}

	ctx, cancel := context.WithTimeout(ctx, otherDisksTimeout)
	defer cancel()

	mounts, err := c.mountsAround(ctx, r)
	if err != nil {
		return c.wasBesidePool(r.Name)
	}

	return mounts.dir.FileSystem != "" && slices.ContainsFunc(mounts.pools, mounts.sharesDir)
}

func (c *Calls) wasBesidePool(name string) bool {
	names := c.besidePools.Load()

	return names != nil && slices.Contains(*names, name)
}

func (c *Calls) markBesidePools(all []api.Repository) {
	for i := range all {
		all[i].BesidePool = c.wasBesidePool(all[i].Name)
	}
}
