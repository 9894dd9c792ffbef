package cluster

import (
	"context"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// ConfirmTerm tells whether this node has led at some moment of the call, so that its state has everything that any
// leader has acted on before. It asks the voters for their terms. VerifyLeader is cheaper, but Raft also counts answers
// to heartbeats that were sent before the call, as before a suspension of this machine.
func (c *Cluster) ConfirmTerm(ctx context.Context) bool {
	term := c.raft.CurrentTerm()
	if !c.IsLeader() {
		return false
	}

	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	nodes := c.Voters()
	answers := make(chan bool, len(nodes))
	voters := 0
	for id, votes := range nodes {
		if votes {
			voters++
			go func() { answers <- c.hasNoLaterTerm(ctx, id, term) }() // ends with ctx at the latest
		}
	}

	agreeing := 0
	for range voters {
		if <-answers {
			agreeing++
		}

		if agreeing > voters/2 {
			return c.IsLeader() && c.raft.CurrentTerm() == term
		}
	}

	return false
}

// hasNoLaterTerm tells whether a node answers with a term that is at most the given one.
func (c *Cluster) hasNoLaterTerm(ctx context.Context, node ids.Node, term uint64) bool {
	if node == c.Self() {
		return c.raft.CurrentTerm() <= term
	}

	theirs, err := Call(ctx, c, node, termMethod, struct{}{})

	return err == nil && theirs <= term
}

// handleTerm answers ConfirmTerm.
func (c *Cluster) handleTerm(context.Context, ids.Node, struct{}) (uint64, error) {
	return c.raft.CurrentTerm(), nil
}
