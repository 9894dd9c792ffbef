package appliance

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/pmsapp/pmsapp/appliance/base"
	"github.com/pmsapp/pmsapp/appliance/base/calls"
	"github.com/pmsapp/pmsapp/appliance/hosts/vip"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// These are the times at which the node that has the virtual address tells the other nodes which clients are connected
// to it.
const (
	clientsEvery = 250 * time.Millisecond // how often it checks whether the connections have changed
	// After this time a node is told again without a change: it may have restarted.
	clientsAgain = 10 * time.Second
	// How long it waits for a node's answer, and until it tries again if there was none.
	clientsWithin = time.Second
)

// clients keeps the connections to the virtual address while another node has that address. If this node takes the
// address over, it tells those clients that their connections are gone (package vip). The list is only a help: a
// client that is not told notices by its own timeouts, which takes longer.
type clients struct {
	mu     sync.Mutex
	former []vip.Connection // the connections that the node with the address has reported
	heard  time.Time        // when it last reported them
}

// Former returns these connections. It is a function of vip.Config.
func (c *clients) Former() []vip.Connection {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.former
}

// heardWithin reports whether another node had the virtual address within the last d.
func (c *clients) heardWithin(d time.Duration) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return !c.heard.IsZero() && time.Since(c.heard) < d
}

// handleClients takes the connections that the node with the virtual address reports.
func (c *clients) handleClients(_ context.Context, _ ids.Node, all []vip.Connection) (struct{}, error) {
	if len(all) > vip.MaxConnections {
		return struct{}{}, fmt.Errorf("%d connections, and at most %d can be reported", len(all), vip.MaxConnections)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.former, c.heard = all, time.Now()
	return struct{}{}, nil
}

// toldClients is what one other node was told.
type toldClients struct {
	heard bool // the node has answered
	all   []vip.Connection
	next  time.Time // when to tell it again in any case
}

// clientsLoop tells the other nodes which clients are connected to the virtual address, while this node has it.
func (n *node) clientsLoop() base.Loop {
	known := map[ids.Node]toldClients{}
	failed := false
	step := func(ctx context.Context) error {
		all, err := n.virtual.Connections()
		if err == nil {
			n.tellAll(ctx, known, all)
		} else if !failed {
			n.log.Warn("the connections to the virtual address cannot be listed; if this host loses power, "+
				"clients may take a minute to find the next leader", "err", err)
		}
		failed = err != nil
		return err
	}
	return base.Loop{Name: "telling-clients", Every: clientsEvery, While: n.virtual.Bound,
		Begin: func() { clear(known) }, Step: step}
}

// tellAll tells the connections to those storage nodes that do not know them yet.
func (n *node) tellAll(ctx context.Context, known map[ids.Node]toldClients, all []vip.Connection) {
	now := time.Now()
	var to []ids.Node
	for _, id := range calls.Others(n.cluster) {
		if t := known[id]; !n.cluster.State().Nodes[id].Witness &&
			(!now.Before(t.next) || t.heard && !slices.Equal(t.all, all)) {
			to = append(to, id)
		}
	}
	_, failed := calls.Ask[struct{}](ctx, n.cluster, clientsWithin, to, "clients", all)
	for _, id := range to {
		known[id] = toldClients{heard: true, all: all, next: now.Add(clientsAgain)}
	}
	for id := range failed { // the node is out of reach, or of an older release that does not know the question
		known[id] = toldClients{next: now.Add(clientsWithin)}
	}
}

// formerlyHeld reports whether another node had the virtual address so recently that its kernel may still have it.
// That node kept telling the others of its clients, and a node that starts asks them (askclients.go). If it was cut off
// since, the address expires there after the configured lifetime.
func (n *node) formerlyHeld() bool {
	return n.clients.heardWithin(clientsAgain + clientsWithin + n.cfg.Virtual.Lifetime)
}
