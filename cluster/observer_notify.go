package cluster

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// watchLeadership tells the observer whether this node leads. It calls Leads only after a Raft barrier, when all log
// entries that were committed before the election are applied, and the catalog is at the floor.
func (c *Cluster) watchLeadership() {
	leading := false
	var term uint64 // the term in which this node leads, or led last
	var retry <-chan time.Time
	var passedOn oddTransfers
	announced := false // Leads was called, and Follows was not called since
	follows := func() {
		c.leads.Store(false)
		if announced {
			announced = false
			c.cfg.Observer.Follows()
		}
	}
	leads := func() {
		if announced = c.raiseToFloor(); announced {
			c.cfg.Observer.Leads()
		} else {
			retry = time.After(raisePause)
		}
	}
	for {
		select {
		case <-c.ctx.Done():
			follows()
			return
		case now := <-c.notify:
			if now {
				c.transferTarget.Store(nil)
				term = c.raft.CurrentTerm()
			} else if leading {
				d := c.leadershipLoss(term)
				follows()
				d.logReason(c.log)
			}
			leading = now
		case <-retry:
		}
		retry = nil
		if !leading || announced {
			continue
		}
		if c.leads.Load() {
			leads()
			continue
		}
		if err := c.awaitFuture(c.ctx, c.raft.Barrier(10*time.Second)); err != nil {
			c.log.Info("this node was elected, but does not reach a quorum of the nodes yet", "err", err)
			if c.raft.State() == raft.Leader {
				retry = time.After(100 * time.Millisecond)
			}
			continue
		}
		if c.isSuperseded() {
			continue
		}
		if c.id.Witness || c.mustNotServe() {
			c.transferToStorageNode(true)
			if c.raft.State() == raft.Leader {
				retry = time.After(time.Second)
			}
			continue
		}
		if c.passOnIfOdd(&passedOn) {
			if c.raft.State() == raft.Leader {
				retry = time.After(100 * time.Millisecond)
			}
			continue
		}
		if !c.mayLead() || !c.reunite() {
			continue
		}
		c.leads.Store(true)
		leads()
	}
}

// transferToStorageNode transfers the leadership to another storage node. A witness calls it because it never serves
// (invariant 19). A storage node calls it if it has lost its state directory. Raft first brings the other node's log up
// to date. Odd nodes (odd_catalog.go) are tried only if acceptsOdd is set, and after others that answer.
func (c *Cluster) transferToStorageNode(acceptsOdd bool) {
	opinions, voters, nodes := c.Liveness(), c.Voters(), c.State().Nodes
	// Nodes that Raft has heard from within the lease, such as those that have just voted, are tried first.
	// That puts a dead former leader last, even if gossip does not suspect it yet. Within each group, the nodes that
	// gossip sees alive come first. Gossip only affects the order, because it sees no node at all if the network drops
	// its packets.
	silent := func(id ids.Node) int {
		if c.transport.silentFor(raft.ServerID(id.String())) > c.cfg.LeaseTimeout {
			return 1
		}
		return 0
	}
	odd := func(id ids.Node) int {
		if c.hasOddCatalog(id) {
			return 1
		}
		return 0
	}
	order := slices.SortedFunc(maps.Keys(nodes), func(a, b ids.Node) int {
		return cmp.Or(cmp.Compare(silent(a), silent(b)), cmp.Compare(odd(a), odd(b)),
			-cmp.Compare(livenessRank(opinions[a]), livenessRank(opinions[b])),
			slices.Compare(a[:], b[:]))
	})
	for _, id := range order {
		n := nodes[id]
		if n.Witness || !voters[id] || id == c.Self() || c.hasOddCatalog(id) && !acceptsOdd {
			continue
		}
		ctx, cancel := context.WithTimeout(c.ctx, 10*time.Second)
		err := c.Transfer(ctx, id)
		cancel()
		if err == nil {
			c.log.Info("this node was elected, may not serve, and has handed the leadership to another", "to", n.Name)
			return
		}
		c.log.Warn("this node was elected, may not serve, and could not hand the leadership to another", "to", n.Name,
			"err", err)
	}
}

func livenessRank(l Liveness) int { return map[Liveness]int{Alive: 2, Suspect: 1}[l] }

// watchChanges calls Observer.Changed whenever this node has applied a change of the catalog. It also reports if the
// change has removed this node.
func (c *Cluster) watchChanges() {
	resting := false // this node is in maintenance
	for {
		select {
		case <-c.ctx.Done():
			return
		case <-c.change:
			if c.wasRemoved(c.Self()) {
				c.cfg.Observer.Failed(c.removalError(c.id.Name, c.cfg.DescribeNode().Pools))
			}
			c.savePeerAddresses()
			c.settleFormerNodes()
			c.wakeVoteWatcher()
			was := resting
			if resting = c.State().InMaintenance(c.Self()); was && !resting {
				c.Refresh() // it asks for its vote at once
			}
			index := c.State().Index
			c.cfg.Observer.Changed()
			c.fsm.observed.set(index)
		}
	}
}

// savePeerAddresses stores the other nodes' addresses in the file with the identity. They are needed when the catalog
// is lost.
func (c *Cluster) savePeerAddresses() {
	var addrs []string
	for id, n := range c.State().Nodes {
		if id != c.Self() && n.Address != "" {
			addrs = append(addrs, n.Address)
		}
	}
	slices.Sort(addrs)
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(addrs) == 0 || slices.Equal(addrs, c.id.Peers) {
		return
	}
	c.id.Peers = addrs
	if err := c.id.save(c.cfg.Dir); err != nil {
		c.log.Error("the addresses of the other nodes could not be saved", "err", err)
	}
}

// A node searches for the nodes that gossip does not know. The first search is meetFirst after its start, and the
// others follow at intervals of meetEvery.
const (
	meetFirst = 100 * time.Millisecond
	meetEvery = 2 * time.Second
)

// watchNodes tells the observer when gossip changes its opinion of another node.
func (c *Cluster) watchNodes() {
	meet := func() { c.gossip.joinPeers(c.otherAddresses()) }
	followGossip(c.ctx, c.gossip.seen.changed, meet, c.Liveness, func(id ids.Node, l Liveness) {
		if id != c.Self() {
			c.cfg.Observer.LivenessChanged(id, l)
		}
	})
}

// followGossip periodically calls the function meet, which joins the gossip of other nodes, until ctx ends. After each
// call, and whenever the channel changed is signalled, it calls the function notify for each node whose liveness has
// changed.
func followGossip(ctx context.Context, changed <-chan struct{}, meet func(), opinions func() map[ids.Node]Liveness,
	notify func(ids.Node, Liveness)) {
	next := time.NewTimer(meetFirst)
	defer next.Stop()
	last := map[ids.Node]Liveness{}
	for {
		select {
		case <-ctx.Done():
			return
		case <-changed:
		case <-next.C:
			meet()
			next.Reset(meetEvery)
		}
		now := opinions()
		for id := range last {
			if _, known := now[id]; !known {
				now[id] = Dead
			}
		}
		for id, l := range now {
			if last[id] != l {
				notify(id, l)
			}
		}
		last = now
	}
}

// otherAddresses returns the other nodes' addresses, from the catalog or, if that has none, from the identity.
func (c *Cluster) otherAddresses() (addrs []string) {
	for id, n := range c.State().Nodes {
		if id != c.Self() && n.Address != "" {
			addrs = append(addrs, n.Address)
		}
	}
	if len(addrs) == 0 {
		c.mu.Lock()
		defer c.mu.Unlock()
		for _, a := range c.id.Peers {
			if a != c.cfg.Advertise {
				addrs = append(addrs, a)
			}
		}
	}
	return addrs
}
