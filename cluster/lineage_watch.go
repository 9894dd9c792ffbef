package cluster

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/pmsapp/pmsapp/internal/await/tick"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/lineage"
)

// This file decides when a node exchanges lineages, and with whom. See "Before it serves" in
// internal/lineage/DESIGN.md.

const (
	// announceEvery is the interval between the lineage exchanges of a cluster with its former nodes, and of a
	// superseded node with its peers.
	announceEvery = 2 * time.Second
	// Former nodes that were replaced or removed are called less often than the others: in one of every settledEvery
	// rounds of lineage exchanges.
	settledEvery = 5
	// contactTTL is how long a contact with a former node stays valid.
	contactTTL = 12 * time.Second
	// recentWindow is how long this node remembers that it has had a leader, or a working network.
	recentWindow = 10 * time.Second
	// These are the TCP connect timeouts with which a new leader calls a node that has not answered Raft (see mayLead).
	// connectAfterStart applies if the network is known to work. Otherwise connectAfterOutage does, which is long
	// enough for one ARP retransmission.
	connectAfterStart  = 50 * time.Millisecond
	connectAfterOutage = 1200 * time.Millisecond
)

// lineageState is what a running node knows of other lineages.
type lineageState struct {
	superseded atomic.Pointer[Supersession] // nil: this node is not superseded
	// The field parked has the catalog state after all entries of the node's Raft log. It is set only if the node was
	// already superseded when it started. Such a node serves nothing, so its replicas no longer change.
	parked    atomic.Pointer[catalog.State]
	strangers chan string // addresses at which a machine with other keys has answered

	recording chanMutex // held while superseded changes, or a rejoin is prepared; guards isActive
	isActive  bool      // the node has started without being superseded

	mu        sync.Mutex                   // guards the fields below
	contacts  map[string]formerNodeContact // by the name of a former node
	hadLeader time.Time                    // when this node last knew a leader that may serve
	// hadNetwork is when the network was last seen to work, at the start of this node or of a peer.
	hadNetwork time.Time
}

func newLineageState() *lineageState {
	return &lineageState{strangers: make(chan string, catalog.MaxNodes), recording: newChanMutex(),
		contacts: map[string]formerNodeContact{}}
}

func (l *lineageState) networkWorks() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.hadNetwork = time.Now()
}

// noteUnknownPeer asks watchLineage to exchange lineages with the machine at an address. It does not block.
func (l *lineageState) noteUnknownPeer(addr string) {
	select {
	case l.strangers <- addr:
	default: // queue full; Raft or gossip will dial that address again
	}
}

// exchangeWith runs lineage exchanges with all these machines in parallel, and waits at most evidenceTimeout for them.
func (c *Cluster) exchangeWith(ctx context.Context, routes ...route) {
	ctx, cancel := context.WithTimeout(ctx, evidenceTimeout)
	defer cancel()
	var all sync.WaitGroup
	for _, to := range routes {
		all.Go(func() {
			name := ""
			for _, n := range c.id.ancestry().Nodes {
				if slices.Contains(n.Addresses(), to.addr) {
					name = n.Name
				}
			}
			if _, err := c.exchangeLineage(ctx, to, c.lineageMessageFor(name)); err != nil {
				c.log.Debug("no exchange of lineages", "address", to.addr, "err", err)
			}
		})
	}
	all.Wait()
}

// announceTargets returns the machines that this node calls periodically: the former nodes that are still expected to
// rejoin and, if this node is superseded, its peers. withSettled adds the former nodes that were replaced or removed,
// because such a machine may still come back.
func (c *Cluster) announceTargets(withSettled bool) (all []route) {
	var addrs []string
	for _, n := range c.id.ancestry().Nodes {
		isTaken := slices.ContainsFunc(c.presentNodes(), func(m catalog.Node) bool { return m.Address == n.Address })
		if !n.Settled || withSettled && !isTaken {
			addrs = append(addrs, n.Addresses()...)
		}
	}
	if c.isSuperseded() {
		addrs = append(addrs, c.otherAddresses()...)
	}
	slices.Sort(addrs)
	for _, addr := range slices.Compact(addrs) {
		if addr != c.cfg.Advertise {
			all = append(all, route{addr, c.id.connect})
		}
	}
	return all
}

// watchLineage runs lineage exchanges: periodically with the machines that announceTargets lists, and at once with any
// machine that has answered with the certificate of an unknown CA.
func (c *Cluster) watchLineage() {
	ticker := tick.New(announceEvery)
	call := func(routes ...route) { c.work.Go(func() { c.exchangeWith(c.ctx, routes...) }) }
	call(c.announceTargets(true)...)
	ticks := 0
	asked := map[string]bool{} // the addresses from the channel strangers that were called since the last tick
	for {
		select {
		case <-c.ctx.Done():
			return
		case addr := <-c.lineage.strangers:
			if !asked[addr] {
				asked[addr] = true
				call(route{addr, c.id.connect})
			}
		case <-ticker.Next():
			clear(asked)
			ticks++
			call(c.announceTargets(ticks%settledEvery == 0)...)
			c.noteLeader()
		}
	}
}

// noteLeader sets hadLeader to the present time if this node knows a leader that is a storage node.
func (c *Cluster) noteLeader() {
	if n, known := c.State().Nodes[c.Leader()]; known && !n.Witness && (n.ID != c.Self() || c.leadsRaft()) {
		c.lineage.mu.Lock()
		defer c.lineage.mu.Unlock()
		c.lineage.hadLeader = time.Now()
	}
}

// mayLead is called on a new leader, and returns false if it is superseded. After an outage it first calls the storage
// nodes that have not answered Raft, because an admin may have forced the quorum there meanwhile.
func (c *Cluster) mayLead() bool {
	c.lineage.mu.Lock()
	isFailover, limit := time.Since(c.lineage.hadLeader) < recentWindow, connectAfterOutage
	if time.Since(c.lineage.hadNetwork) < recentWindow {
		limit = connectAfterStart
	}
	c.lineage.mu.Unlock()
	var silent []route
	for _, n := range c.presentNodes() {
		if !isFailover && n.ID != c.Self() && !n.Witness &&
			c.transport.silentFor(raft.ServerID(n.ID.String())) > c.cfg.HeartbeatTimeout {
			for _, addr := range append(lineage.CableAddresses(n), n.Address) {
				silent = append(silent, route{addr, c.id.connect}.withDialTimeout(limit))
			}
		}
	}
	c.exchangeWith(c.ctx, silent...)
	return !c.isSuperseded()
}
