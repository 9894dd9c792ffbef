package cluster

import (
	"context"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"github.com/pmsapp/pmsapp/internal/await"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/twonodes"
)

// This file has the only way in which a non-voter gets a vote. See DESIGN.md, "Who gets a vote".

const (
	// caughtUp is how many Raft log entries a node's state machine may lag behind when the node is promoted.
	caughtUp = 64
	// promotionTimeout is how long the leader waits for a non-voter to acknowledge the log and to accept a connection.
	promotionTimeout = 10 * time.Second
)

// promote makes a voter of the non-voter n, if it may vote and the leader can replicate to it. The parameter applied is
// the index of the last entry that the node has applied.
func (c *Cluster) promote(ctx context.Context, n catalog.Node, applied uint64) error {
	if applied+caughtUp < c.raft.AppliedIndex() || !c.awaitsVote(n) {
		return nil
	}

	if err := c.verifyReplication(ctx, n); err != nil {
		return fmt.Errorf("%s gets no vote yet: %w", n.Name, err)
	}

	c.voting.Lock()
	defer c.voting.Unlock()

	if !c.awaitsVote(n) { // It may have been removed, or put into maintenance, during the check.
		return nil
	}

	defer c.wakeVoteWatcher()

	added := c.raft.AddVoter(raft.ServerID(n.ID.String()), raft.ServerAddress(n.Address), 0, votesLimit)
	err := c.awaitFuture(c.ctx, added)
	if err != nil {
		return fmt.Errorf("giving %s a vote: %w", n.Name, err)
	}

	return nil
}

// awaitsVote tells whether Raft has n as a non-voter at its present address, and the catalog lets it vote.
func (c *Cluster) awaitsVote(n catalog.Node) bool {
	servers := c.Voters()
	votes, isListed := servers[n.ID]

	return isListed && !votes && c.Addresses()[n.ID] == n.Address && !c.wasRemoved(n.ID) &&
		twonodes.MayVote(c.State(), servers, n.ID)
}

// verifyReplication returns nil once n has acknowledged this leader's present log, and has accepted a new connection.
func (c *Cluster) verifyReplication(ctx context.Context, n catalog.Node) error {
	ctx, cancel := context.WithTimeout(ctx, promotionTimeout)
	defer cancel()

	term, last := c.raft.CurrentTerm(), c.raft.LastIndex()
	hasLog := func() bool { return c.transport.hasAcknowledged(raft.ServerID(n.ID.String()), term, last) }

	await.True(ctx, func() bool { return hasLog() || !c.leadsRaft() })
	if !hasLog() {
		return fmt.Errorf("%w: it has not acknowledged the log at %s", ErrCall, n.Address)
	}

	return c.tryConnection(ctx, n.ID, n.Address)
}
