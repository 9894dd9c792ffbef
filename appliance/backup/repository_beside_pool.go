package backup

import (
	"context"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

// Looking at a directory starts a process, and may wake a disk. So it is repeated only rarely, unless it has changed.
const (
	besidePoolEvery   = 5 * time.Second
	besidePoolRecheck = time.Hour
)

// repositoryPlace has what decides whether a repository is beside a pool.
type repositoryPlace struct {
	name, node, address string
	pools               int
}

// besidePoolLoop returns the loop that finds the repositories on the disks of pools. These protect against little.
func (c *Calls) besidePoolLoop() base.Loop {
	var checked map[repositoryPlace]time.Time

	step := func(ctx context.Context) error {
		st, former := c.state(), checked
		checked = map[repositoryPlace]time.Time{}

		var names []string
		for _, r := range st.Repositories {
			n, _ := st.RepositoryNode(r.RepositorySettings)
			place := repositoryPlace{r.Name, r.Node, r.Address, len(n.Pools)}

			isBeside := c.wasBesidePool(r.Name)
			checked[place] = former[place]

			if time.Since(former[place]) > besidePoolRecheck {
				isBeside, checked[place] = c.isBesidePool(ctx, r), time.Now()
			}

			if isBeside {
				names = append(names, r.Name)
			}
		}

		c.besidePools.Store(&names)

		return nil
	}

	return base.Loop{Name: "backups-beside-pools", Every: besidePoolEvery, Step: step,
		While: func() bool { return base.Leads(c.cfg.Cluster) && len(c.state().Repositories) > 0 }}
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
