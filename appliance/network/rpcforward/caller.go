// Package rpcforward calls another node even if the link to it is down, as long as a third node reaches both.
//
// The leader and the nodes that serve volumes in its place talk this way. So such a node keeps its volumes, and its
// proposals reach the catalog, while only the link between the two is broken. A call may arrive several times, by
// several ways, and late. So use this package only for calls that tolerate duplicates and delays, as in
// replication/delegation.
package rpcforward

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"syscall"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// Cluster is the part of *cluster.Cluster that this package uses.
type Cluster interface {
	Self() ids.Node
	State() *catalog.State
	CallIdempotent(ctx context.Context, to ids.Node, method string, in, out any) error
}

// Caller makes RPCs to other nodes, and also sends them through third nodes after a direct call has failed. Its methods
// are safe for concurrent use.
type Caller struct {
	cluster Cluster

	mu          sync.Mutex        // guards unreachable
	unreachable map[ids.Node]bool // the nodes that have not answered the last call directly
}

// NewCaller returns a Caller. At first it assumes that all links work.
func NewCaller(c Cluster) *Caller { return &Caller{cluster: c, unreachable: map[ids.Node]bool{}} }

// Call calls a method of a node, and decodes the answer into out. If the last call to that node was not answered
// directly, this one also goes by way of all other nodes, and the first answer counts. So forwarding costs nothing
// while the link works. But the first call after a link failure fails, and the caller has to retry it. The error is
// that of the direct call.
func (c *Caller) Call(ctx context.Context, to ids.Node, method string, in, out any) (err error) {
	c.mu.Lock()
	isCut := c.unreachable[to]
	c.mu.Unlock()
	isDirect := true
	if isCut {
		isDirect, err = c.callByAllRoutes(ctx, to, method, in, out)
	} else {
		err = c.cluster.CallIdempotent(ctx, to, method, in, out)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if err == nil && isDirect {
		delete(c.unreachable, to)
	} else {
		c.unreachable[to] = true
	}
	return err
}

// callResult is the outcome of one copy of a call, sent either directly or through a third node.
type callResult struct {
	isDirect bool
	body     json.RawMessage
	err      error
}

// callByAllRoutes calls a node directly, and by way of each other node. isDirect is true if the direct call was
// answered first.
func (c *Caller) callByAllRoutes(ctx context.Context, to ids.Node, method string, in, out any) (isDirect bool,
	err error) {
	body, err := json.Marshal(in)
	if err != nil {
		return false, fmt.Errorf("encoding a call: %w", err)
	}
	self, nodes := c.cluster.Self(), c.cluster.State().Nodes
	answers, ways := make(chan callResult, len(nodes)+1), 0
	ctx, cancel := context.WithCancel(ctx)
	defer cancel() // ends the waits for the calls that are still under way
	try := func(node ids.Node, method string, in any) {
		ways++
		go func() {
			a := callResult{isDirect: node == to}
			a.err = c.cluster.CallIdempotent(ctx, node, method, in, &a.body)
			answers <- a
		}()
	}
	try(to, method, json.RawMessage(body))
	for by := range nodes {
		if by != self && by != to {
			try(by, string(forwardMethod), envelope{Node: to, Method: method, Body: body})
		}
	}
	for range ways {
		switch a := <-answers; {
		case a.err == nil && out == nil:
			return a.isDirect, nil
		case a.err == nil:
			return a.isDirect, json.Unmarshal(a.body, out)
		case a.isDirect && errors.Is(a.err, syscall.ECONNREFUSED):
			return false, a.err // the link works, and the node's process has ended
		case a.isDirect:
			err = a.err
		}
	}
	return false, err
}
