package cluster

import (
	"sync/atomic"

	"github.com/hashicorp/raft"
)

// Raft's pipeline sends one batch for each new command, and otherwise one in 100 to 200 ms. So on a quiet cluster, a
// node that has missed some thousand entries would need many seconds for them. Without a pipeline, Raft sends one batch
// after the other until the node has the log. This file therefore refuses the pipeline while a node catches up.

// appendBatchEntries is the most entries that Raft sends in one request.
const appendBatchEntries = 64

// catchUp follows the backlog of one node, which is the number of entries that it has not acknowledged.
type catchUp struct {
	backlog atomic.Uint64 // at the last refusal; 0 if the pipeline was allowed since
}

// continues tells whether the node should get its backlog without a pipeline. If that has not reduced the backlog, new
// commands arrive faster than single requests carry them. Then they also keep the pipeline busy, which is faster.
func (c *catchUp) continues(backlog uint64) bool {
	former := c.backlog.Swap(0)
	if backlog <= appendBatchEntries || former != 0 && backlog >= former {
		return false
	}

	c.backlog.Store(backlog)

	return true
}

// restart is called when a request has failed. What piles up while a node is offline says nothing about its speed.
func (c *catchUp) restart() { c.backlog.Store(0) }

// isCatchingUp tells whether Raft should send to a node without a pipeline. Raft asks again after its next round.
func (t *watchedTransport) isCatchingUp(id raft.ServerID) bool {
	r := t.raft.Load()
	if r == nil {
		return false
	}

	last := r.LastIndex()
	backlog := last - min(last, t.evidenceOf(id).Index)

	return t.paces.to(id).catchUp.continues(backlog)
}
