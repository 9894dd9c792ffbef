package jobs

import (
	"cmp"
	"context"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/backup/jobs/child"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/fault"
)

// ErrInside is returned for a repository that lies in a pool or in the state directory of its node.
var ErrInside = fault.New(fault.Invalid, "the repository is inside the cluster",
	"use another disk, or better another machine")

// CheckOutside returns ErrInside if the directory of a repository, after symbolic links and mounts are resolved, lies
// inside a pool or the state directory.
func (j *Jobs) CheckOutside(ctx context.Context, r catalog.Repository) error {
	_, err := runQuery(ctx, j, Location{Node: r.Node}, child.Hooks{}, func(c *child.Child) (struct{}, error) {
		return struct{}{}, j.checkOutside(c, r)
	})
	return err
}

// checkOutside returns ErrInside if the repository's directory lies inside a pool or the state directory. It asks the
// child process c, which runs on the repository's node. If the child cannot answer, the directory is accepted: it has
// died, and its next call fails anyway.
func (j *Jobs) checkOutside(c *child.Child, r catalog.Repository) error {
	n, ok := j.cfg.Cluster.State().RepositoryNode(r.RepositorySettings)
	if !ok || !strings.HasPrefix(r.Address, "/") {
		return nil
	}
	var own []string
	for _, p := range n.Pools {
		own = append(own, p.Path)
	}
	if n.ID != j.cfg.Cluster.Self() {
		own = append(own, OwnState)
	}
	if j.cfg.State != "" {
		own = append(own, j.cfg.State)
	}
	place, _ := c.Locate(r.Address)
	for _, dir := range own {
		if around, _ := c.Locate(dir); around.Contains(place) {
			return fault.Because(ErrInside, "%s is in %s, which belongs to the cluster: backups there would be lost "+
				"with it", r.Address, cmp.Or(dir, around.Path))
		}
	}
	return nil
}
