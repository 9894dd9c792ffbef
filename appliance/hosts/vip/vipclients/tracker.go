// Package vipclients replicates the list of connections to the virtual address to the other nodes. The node that takes
// the address over can then reset these connections, so that their clients reconnect at once.
package vipclients

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/pmsapp/pmsapp/appliance/base"
	"github.com/pmsapp/pmsapp/appliance/base/calls"
	"github.com/pmsapp/pmsapp/appliance/hosts/vip"
	"github.com/pmsapp/pmsapp/cluster"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// ReportMethod tells a node which clients are connected to the virtual address.
const ReportMethod cluster.Method[[]vip.Connection, struct{}] = "clients"

// These are the intervals of the node that has the virtual address, and reports its clients to the other nodes.
const (
	checkInterval = 250 * time.Millisecond // how often it checks whether the connections have changed
	// After this time a node gets the list again even if it has not changed, because that node may have restarted.
	resendInterval = 10 * time.Second
	// The timeout of a report to one node, and also the delay before a failed report is retried.
	callTimeout = time.Second
)

// Address is the virtual address on this node.
type Address interface {
	IsOnInterface() bool // this node has added it to an interface
	Connections() ([]vip.Connection, error)
}

// Tracker stores the list of TCP connections to the virtual address while another node has that address. If this node
// takes the address over, it tells those clients that their connections are gone (package vip). The list is only a
// help: a client that is not told notices by its own timeouts, which takes longer.
type Tracker struct {
	mu         sync.Mutex
	former     []vip.Connection // the connections that the node with the address has reported
	lastReport time.Time        // when it last reported them
}

// Former returns the connections that the former holder of the address has reported. It implements
// vip.Config.FormerConnections.
func (c *Tracker) Former() []vip.Connection {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.former
}

// reportedWithin reports whether another node had the virtual address within the last d.
func (c *Tracker) reportedWithin(d time.Duration) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return !c.lastReport.IsZero() && time.Since(c.lastReport) < d
}

// HandleReport stores the connections that the node with the virtual address reports.
func (c *Tracker) HandleReport(_ context.Context, _ ids.Node, all []vip.Connection) (struct{}, error) {
	if len(all) > vip.MaxConnections {
		return struct{}{}, fmt.Errorf("%d connections, and at most %d can be reported", len(all), vip.MaxConnections)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.former, c.lastReport = all, time.Now()
	return struct{}{}, nil
}

// sentReport is the last report that was sent to one other node.
type sentReport struct {
	acknowledged bool // the node has answered
	all          []vip.Connection
	next         time.Time // when to tell it again in any case
}

// reportLoop tells the other nodes which clients are connected to the virtual address, while this node has it.
func reportLoop(cl calls.Cluster, virtual Address, log *slog.Logger) base.Loop {
	known := map[ids.Node]sentReport{}
	failed := false
	step := func(ctx context.Context) error {
		if !virtual.IsOnInterface() {
			clear(known)
			return nil
		}

		all, err := virtual.Connections()
		if err == nil {
			reportToAll(ctx, cl, known, all)
		} else if !failed {
			log.Warn("the connections to the virtual address cannot be listed; if this host loses power, "+
				"clients may take a minute to find the next leader", "err", err)
		}
		failed = err != nil
		return err
	}

	// Nothing announces that the address was taken, but only a leader takes it.
	mayHaveAddress := func() bool { return cl.IsLeader() || virtual.IsOnInterface() }

	return base.Loop{Name: "telling-clients", Every: checkInterval, While: mayHaveAddress,
		Begin: func() { clear(known) }, Step: step}
}

// reportToAll sends the list of connections to each storage node that has an outdated list, or whose next report is
// due.
func reportToAll(ctx context.Context, cl calls.Cluster, known map[ids.Node]sentReport, all []vip.Connection) {
	now := time.Now()
	var to []ids.Node
	for _, id := range calls.Others(cl) {
		if t := known[id]; !cl.State().Nodes[id].Witness &&
			(!now.Before(t.next) || t.acknowledged && !slices.Equal(t.all, all)) {
			to = append(to, id)
		}
	}
	_, failed := calls.CallAll(ctx, cl, callTimeout, to, ReportMethod, all)
	for _, id := range to {
		known[id] = sentReport{acknowledged: true, all: all, next: now.Add(resendInterval)}
	}
	for id := range failed { // the node is out of reach
		known[id] = sentReport{next: now.Add(callTimeout)}
	}
}

// WasHeldRecently reports whether another node had the virtual address so recently that its kernel may still have it.
// It goes by the time of that node's last report of its clients, or by what the other nodes have answered at this
// node's start (query.go). If the holder was partitioned after its last report, the address expires there after the
// configured lifetime.
func (c *Tracker) WasHeldRecently(lifetime time.Duration) bool {
	return c.reportedWithin(resendInterval + callTimeout + lifetime)
}

// Loops returns the background work of a node that can hold the virtual address.
func (c *Tracker) Loops(cl calls.Cluster, virtual Address, log *slog.Logger) []base.Loop {
	return []base.Loop{reportLoop(cl, virtual, log), {Name: "asking-for-clients",
		Step: func(ctx context.Context) error { c.queryPeers(ctx, cl, log); return nil }}}
}
