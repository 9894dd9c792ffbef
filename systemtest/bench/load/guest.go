package load

import (
	"context"
	"log/slog"
	"path/filepath"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/appliance/config"
)

// StartUncached starts three nodes without a cache of reads. Their pools are directories, unless the caller names
// three devices. The caller closes the cluster.
func StartUncached(ctx context.Context, program, dir string, devices ...string) (*local.Cluster, error) {
	return StartWithCache(ctx, program, dir, 0, devices...)
}

// StartWithCache is like StartUncached, but the read cache of each node may take this percentage of the memory.
func StartWithCache(ctx context.Context, program, dir string, percent int, devices ...string) (*local.Cluster, error) {
	bin, err := filepath.Abs(program)
	if err != nil {
		return nil, err
	}
	c, err := local.New(local.Config{Binary: bin, Dir: dir, Nodes: 3, Log: slog.New(slog.DiscardHandler),
		Change: func(i int, c *config.Config) {
			if c.ReadCache = percent; len(devices) > 0 {
				c.Pools = []string{devices[i]}
			}
		}})
	if err != nil {
		return nil, err
	}
	if err := c.Form(ctx); err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

// NewForGuest makes a LUN like that of a Proxmox guest: it is exclusive, and is reached at a floating address. So the
// session that has written last reads from a lease. Its replicas are on the first two nodes of NodesLeaderFirst.
func NewForGuest(ctx context.Context, c *local.Cluster, volume string, size int64) (*Disk, error) {
	on, err := NodesLeaderFirst(ctx, c)
	if err != nil {
		return nil, err
	}
	d, err := New(ctx, c, volume, size, on[:2])
	if err != nil {
		return nil, err
	}
	d.Portal = c.Virtual
	_, err = c.Client().SetUse(ctx, volume, api.UseExclusive)
	return d, err
}
