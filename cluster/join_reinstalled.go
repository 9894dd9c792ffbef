package cluster

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/fault"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// A machine that was reinstalled has lost its identity. With a join token it can take the place of the node that it
// was. See DESIGN.md, "A reinstalled machine".

// reinstalledAs returns the node that a reinstalled machine replaces. The token is not used up.
func (c *Cluster) reinstalledAs(ctx context.Context, req joinRequest) (catalog.Node, error) {
	st := c.State()
	if err := st.DryRun(time.Now(), c.redeemTokenCommand(req)); err != nil { // first, so strangers learn nothing
		return catalog.Node{}, explainTokenRefusal(err)
	}
	refuse := func(format string, a ...any) (catalog.Node, error) {
		return catalog.Node{}, fault.In("reinstalled", fmt.Errorf("%w, and is still valid: %s", ErrToken,
			fmt.Sprintf(format, a...)))
	}
	old, exists := st.NodeLike(req.Name)
	switch {
	case !exists:
		return refuse("the cluster has no node named %s: give this machine the name that it had, or let it join as a "+
			"new node", req.Name)
	case old.Witness && !req.Witness:
		return refuse("%s is a witness: let this machine join as one, with a token for a witness", old.Name)
	case req.Witness && !old.Witness:
		return refuse("%s is a storage node: let this machine join as one, with a token for a storage node", old.Name)
	case c.isRunning(ctx, old.ID):
		return refuse("%s runs at %s, so this machine cannot take its place: switch that machine off for good, or let "+
			"this one join as a new node with another name", old.Name, old.Address)
	}
	if err := context.Cause(ctx); err != nil { // a cancelled call does not show that a node is dead
		return catalog.Node{}, fmt.Errorf("calling %s: %w", old.Name, err)
	}
	return old, nil
}

// isRunning tells whether a process has the identity of a node. Every node is asked to probe that process, because the
// link from this node to it may be down.
func (c *Cluster) isRunning(ctx context.Context, node ids.Node) bool {
	ctx, cancel := context.WithTimeout(ctx, 2*reachTime)
	defer cancel()
	var found atomic.Bool
	var all sync.WaitGroup
	for _, n := range c.presentNodes() {
		all.Go(func() {
			h, err := Call(ctx, c, n.ID, holderMethod, identityQuery{Node: node})
			if err == nil && h.Address != "" {
				found.Store(true)
				cancel()
			}
		})
	}
	all.Wait()
	return node == c.Self() || found.Load()
}

// putNode adds a node to the catalog. The parameter former is an identity that the node replaces, or zero. The node
// inherits that identity's home address. Before the upgrade to version 15 is finished, PutNode transfers the address
// only together with pools, so putNode assigns it with a separate AddHomes if necessary.
func (c *Cluster) putNode(ctx context.Context, n catalog.Node, former ids.Node) error {
	home, had := c.State().HomeOf(former)
	if _, err := c.Propose(ctx, catalog.Command{Body: catalog.PutNode{Node: n, Former: former}}); err != nil {
		return err
	}
	if _, has := c.State().HomeOf(n.ID); has || !had || n.Witness {
		return nil
	}
	_, err := c.Propose(ctx, catalog.Command{Body: catalog.AddHomes{Homes: []catalog.HomeAddress{{Address: home.Address,
		Node: n.ID}}}})
	return err
}

// freeAddress removes the old node at addr from Raft's configuration when a new node has taken that address, because
// Raft refuses two nodes at one address. The old node stays in the catalog, and registers again if it comes back at
// another address. The caller holds the mutex c.voting.
func (c *Cluster) freeAddress(ctx context.Context, servers []raft.Server, addr raft.ServerAddress) error {
	i := slices.IndexFunc(servers, func(s raft.Server) bool { return s.Address == addr })
	if i < 0 {
		return nil
	}
	old, err := ids.Parse(string(servers[i].ID))
	if err != nil {
		return fmt.Errorf("the server at %s: %w", addr, err)
	}
	name := c.State().Nodes[ids.Node(old)].Name
	if c.isRunning(ctx, ids.Node(old)) {
		return fmt.Errorf("%w: %s runs, and has the address %s, too", ErrCall, name, addr)
	}
	if err := context.Cause(ctx); err != nil { // a cancelled call does not show that a node is dead
		return fmt.Errorf("calling %s: %w", name, err)
	}
	c.log.Warn("a new node has the address of one that does not answer, so that one loses its vote", "address", addr,
		"old", name)
	return c.awaitFuture(c.ctx, c.raft.RemoveServer(servers[i].ID, 0, 5*time.Second))
}
