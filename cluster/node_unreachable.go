package cluster

import (
	"context"
	"sync"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// This file tells a node that cannot be reached from one that is off. A node that hears from no leader keeps
// registering, so the leader calls it back after a registration, until it gets through or the registrations end.

const (
	// registrationValidity is how long a registration shows that a node runs. One can last for promotionTimeout.
	registrationValidity = 2 * promotionTimeout
	// callbackInterval is the pause between two attempts.
	callbackInterval = 2 * time.Second
)

// callbacks has the nodes that have registered, and that this leader has not reached since.
type callbacks struct {
	mu      sync.Mutex // guards pending and its values
	pending map[ids.Node]*callback
}

type callback struct {
	address    string
	registered time.Time // the latest registration
	hasFailed  bool
	// isUnreachable is set by a registration after a failure. A failure alone may mean that the node has stopped.
	isUnreachable bool
}

// noteRegistration reports whether the node needs a new callback, because none is pending.
func (b *callbacks) noteRegistration(n catalog.Node) (isFirst bool) {
	b.mu.Lock()
	defer b.mu.Unlock()

	call, isPending := b.pending[n.ID]
	if !isPending {
		call = &callback{}
		b.pending[n.ID] = call
	}

	call.address = n.Address
	call.registered = time.Now()
	call.isUnreachable = call.hasFailed

	return !isPending
}

// noteAttempt returns the address for the next attempt, or "" if the callback has ended.
func (b *callbacks) noteAttempt(node ids.Node, err error) (next string) {
	b.mu.Lock()
	defer b.mu.Unlock()

	call := b.pending[node]
	if err == nil || time.Since(call.registered) > registrationValidity {
		delete(b.pending, node)
		return ""
	}

	call.hasFailed = true

	return call.address
}

func (b *callbacks) isUnreachable(node ids.Node) bool {
	b.mu.Lock()
	defer b.mu.Unlock()

	call, isPending := b.pending[node]

	return isPending && call.isUnreachable
}

// callBack connects to a node that has just registered, in the background.
func (c *Cluster) callBack(n catalog.Node) {
	if n.ID == c.Self() || !c.callbacks.noteRegistration(n) {
		return
	}

	go func() { // It ends with the callback, or when the cluster is closed.
		for address := n.Address; ; {
			ctx, cancel := context.WithTimeout(c.ctx, handshakeTimeout)
			err := c.tryConnection(ctx, n.ID, address)
			cancel()

			address = c.callbacks.noteAttempt(n.ID, err)
			if address == "" {
				return
			}

			select {
			case <-c.ctx.Done():
				return
			case <-time.After(callbackInterval):
			}
		}
	}()
}

// tryConnection returns nil if a node accepts a new connection.
func (c *Cluster) tryConnection(ctx context.Context, node ids.Node, address string) error {
	conn, err := c.dialNode(ctx, node, address, streamCall)
	if err != nil {
		return err
	}

	conn.Close()

	return nil
}

// IsUnreachable reports whether a node runs and calls this leader, which cannot connect to the node's address.
func (c *Cluster) IsUnreachable(node ids.Node) bool {
	return c.leadsRaft() && c.callbacks.isUnreachable(node)
}
