package vipclients

import (
	"context"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/pmsapp/pmsapp/appliance/base/calls"
	"github.com/pmsapp/pmsapp/appliance/hosts/vip"
	"github.com/pmsapp/pmsapp/cluster"
	"github.com/pmsapp/pmsapp/internal/await"
	"github.com/pmsapp/pmsapp/internal/panicguard"
)

// LastHeldMethod asks a node when the virtual address was last held.
const LastHeldMethod cluster.Method[struct{}, LastHeld] = "address"

// A node that has just started has had no report from the node with the virtual address, and the next report may take
// seconds. If the new node had to lead meanwhile, it would mistake its predecessor, whose kernel still has the address,
// for an unrelated machine with a conflicting address, and wait until the address has expired there. So a node queries
// the other nodes when it starts. Nodes that do not have the address answer with what they have heard, because the one
// that had it may be dead already.

// LastHeld is what a node knows about the last time that a node of the cluster had the virtual address.
type LastHeld struct {
	Known   bool             `json:"Known"`
	Ago     time.Duration    `json:"Ago,omitempty"` // 0: the node that answers has it now
	Clients []vip.Connection `json:"Clients,omitempty"`
}

// lastKnown returns the last reported list of connections to the virtual address, and the age of that report.
func (c *Tracker) lastKnown() LastHeld {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.lastReport.IsZero() {
		return LastHeld{}
	}
	return LastHeld{Known: true, Ago: time.Since(c.lastReport), Clients: c.former}
}

// merge stores the connections from another node's answer, unless this node already has a newer report.
func (c *Tracker) merge(x LastHeld) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if at := time.Now().Add(-max(x.Ago, 0)); at.After(c.lastReport) && len(x.Clients) <= vip.MaxConnections {
		c.former, c.lastReport = x.Clients, at
	}
}

// queryPeers asks the other storage nodes when the virtual address was last held, and repeats that until one of them
// knows. It begins as soon as this node knows of other nodes. It gives up after resendInterval, because the holder of
// the address has sent its regular report by then.
func (c *Tracker) queryPeers(ctx context.Context, cl calls.Cluster, log *slog.Logger) {
	ctx, cancel := context.WithTimeout(ctx, resendInterval)
	defer cancel()
	for await.True(ctx, func() bool { return len(calls.Others(cl)) > 0 }) {
		if c.queryPeersOnce(ctx, cl) {
			log.Info("this node has heard that the cluster has the virtual address")
			return
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(checkInterval):
		}
	}
}

// queryPeersOnce asks each other storage node, and reports whether one of them knew when the virtual address was last
// held. Each answer is stored as it arrives, so a dead node does not delay the others.
func (c *Tracker) queryPeersOnce(ctx context.Context, cl calls.Cluster) bool {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	var work panicguard.Group
	var isKnown atomic.Bool
	for _, id := range calls.Others(cl) {
		if cl.State().Nodes[id].Witness {
			continue
		}
		work.Go(func() {
			x, err := cluster.Call(ctx, cl, id, LastHeldMethod, struct{}{})
			if err == nil && x.Known {
				c.merge(x)
				isKnown.Store(true)
			}
		})
	}
	work.Wait()
	return isKnown.Load()
}

// LastHeld tells a node that has just started when the virtual address was last held, and which clients were connected
// to it.
func (c *Tracker) LastHeld(virtual Address) LastHeld {
	if !virtual.IsOnInterface() {
		return c.lastKnown()
	}
	all, _ := virtual.Connections() // the answer helps without them, too; reportLoop logs the error
	return LastHeld{Known: true, Clients: all}
}
