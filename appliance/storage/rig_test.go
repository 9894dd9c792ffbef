package storage

import (
	"context"
	"log/slog"
	"slices"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base/events"
	"github.com/pmsapp/pmsapp/appliance/change/memcluster"
	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/replica"
)

const gib = 1 << 30

// site is a cluster in memory whose two nodes handle each other's calls. Each has one pool of 100 GiB.
type site struct {
	*memcluster.Cluster
	on []*node
}

// node is a Manager, with stand-ins for the rest of its node. What no test needs of those is nil.
type node struct {
	*Manager
	disks *fakeDisks
}

func newSite(t *testing.T) *site {
	s, log := &site{Cluster: memcluster.New(t, memcluster.Shape{})}, slog.New(slog.DiscardHandler)
	for _, c := range s.Nodes {
		p := s.State().Nodes[c.Self()].Pools[0]
		open := []replica.PoolInfo{{ID: p.ID, Path: p.Path, Size: 100 * gib, Free: 90 * gib}}
		n := &node{disks: &fakeDisks{open: open}}
		n.Manager = New(Config{Name: c.Name, Node: n.disks, Pools: n.disks, Admin: fakeAdmin{c: c, n: n},
			Cluster: fakeCluster{c}, Requests: c.Requests(), EventLog: events.New(nil, c.State, log), Log: log})
		c.HandleRPC(n.registerRPC)
		s.on = append(s.on, n)
	}
	return s
}

// addPool gives node2 a second pool.
func (s *site) addPool(path string, free int64) ids.Pool {
	n, id := s.State().Nodes[s.Nodes[1].Self()], ids.NewPool()
	n.Pools = append(slices.Clone(n.Pools), catalog.Pool{ID: id, Path: path})
	s.Do(catalog.PutNode{Node: n})
	d := s.on[1].disks
	d.open = append(d.open, replica.PoolInfo{ID: id, Path: path, Size: 100 * gib, Free: free})
	return id
}

// fakeDisks implements Node and Pools.
type fakeDisks struct {
	Node
	Pools
	open  []replica.PoolInfo
	taken func() []replica.SpaceUsage
}

func (d *fakeDisks) Open() []replica.PoolInfo    { return slices.Clone(d.open) }
func (d *fakeDisks) AwaitsScrub(ids.Pool) bool   { return false }
func (d *fakeDisks) Missing() []replica.PoolInfo { return nil }
func (d *fakeDisks) Paths() []string             { return nil }

func (d *fakeDisks) SpaceUsageOf([]ids.Volume) []replica.SpaceUsage {
	if d.taken == nil {
		return nil
	}
	return d.taken()
}

func (d *fakeDisks) Tunables() (c config.Reloadable) {
	c.Volumes.OverSubscription = 2
	return c
}

type fakeCluster struct{ *memcluster.Node }

func (fakeCluster) CheckPool(context.Context, ids.Pool, string) error { return nil }
func (fakeCluster) Refresh()                                          {}

type fakeAdmin struct {
	Admin
	c *memcluster.Node
	n *node
}

func (a fakeAdmin) Named(name string) (catalog.Node, error) {
	if n, has := a.c.State().NodeNamed(name); has {
		return n, nil
	}
	return catalog.Node{}, api.ErrNotFound
}

func (a fakeAdmin) ShowPools(ctx context.Context, n ids.Node) []api.Pool {
	return a.n.PoolsOf(ctx, time.Second)[n]
}
