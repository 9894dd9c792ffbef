package cluster

import (
	"context"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/twonodes"
)

// In a cluster of two, this file makes the node in maintenance a non-voter, so that the other one is a quorum alone.
// See internal/twonodes/DESIGN.md.

const (
	votesPause = 250 * time.Millisecond // poll interval while a change of the voters may be due
	votesLimit = 5 * time.Second        // timeout of a catalog command, or of a change of Raft's configuration
)

// CanSpareVote tells whether the other voters are a quorum without n. Only the leader's answer is certain.
func (c *Cluster) CanSpareVote(n ids.Node) bool {
	if !c.voting.TryLock() { // n may be about to get its vote
		return false
	}
	defer c.voting.Unlock()
	return twonodes.Servers(c.Voters()).CanSpare(n)
}

// concernsVotes tells whether the voters may have to change: a node is in maintenance, has the only vote, or was
// excluded by a forced quorum.
func concernsVotes(st *catalog.State) bool {
	return !st.Maintenance.IsZero() || !st.Votes.Sole.IsZero() || !st.Votes.Excluded.IsZero()
}

// wakeVoteWatcher wakes watchVotes if it may have something to do.
func (c *Cluster) wakeVoteWatcher() {
	if concernsVotes(c.State()) {
		select {
		case c.revote <- struct{}{}:
		default:
		}
	}
}

// watchVotes keeps the voters in Raft's configuration consistent with the catalog. No other goroutine takes or returns
// a vote.
func (c *Cluster) watchVotes() {
	for {
		var again <-chan time.Time
		if concernsVotes(c.State()) {
			again = time.After(votesPause)
		}
		select {
		case <-c.ctx.Done():
			return
		case <-c.revote:
		case <-again:
		}
		if (c.leadsRaft() || c.split.Load()) && !c.reunite() {
			return
		}
		if err := c.reconcileVotes(); err != nil && c.ctx.Err() == nil {
			c.log.Debug("the votes are not yet as the catalog wants them", "err", err)
		}
	}
}

// reconcileVotes takes one step to make Raft's voters match the catalog. If the catalog wrongly names this node as the
// only voter, it proposes ReturnVote. Otherwise, on the leader of two nodes, it takes the vote of the node in
// maintenance.
func (c *Cluster) reconcileVotes() error {
	ctx, cancel := context.WithTimeout(c.ctx, votesLimit)
	defer cancel()
	st, servers, leads := c.State(), c.Voters(), c.leadsRaft()
	switch other := twonodes.VoteToTake(st, servers, c.Self()); {
	case twonodes.MustReturnVote(st, servers, c.Self(), leads):
		back := catalog.ReturnVote{Since: st.Votes.Since}
		if !leads {
			_, err := CallLeader(ctx, c, returnVoteMethod, back)
			return err
		}
		_, err := c.handleReturnVote(ctx, c.Self(), back)
		return err
	case leads && !other.IsZero():
		return c.takeVote(ctx, other)
	}
	return nil
}

// takeVote makes a non-voter of the only other voter. It first commits the catalog command TakeVote, so that the other
// node knows of the change.
func (c *Cluster) takeVote(ctx context.Context, other ids.Node) error {
	if _, err := c.Propose(ctx, catalog.Command{Body: catalog.TakeVote{Node: c.Self()}}); err != nil {
		return fmt.Errorf("announcing that this node takes a vote: %w", err)
	}
	c.voting.Lock()
	defer c.voting.Unlock()
	if twonodes.VoteToTake(c.State(), c.Voters(), c.Self()) != other {
		return nil
	}
	if err := c.awaitFuture(c.ctx, c.raft.DemoteVoter(raft.ServerID(other.String()), 0, votesLimit)); err != nil {
		return fmt.Errorf("taking a vote: %w", err)
	}
	c.log.Info("this node has the only vote while the other is in maintenance", "other", c.State().Nodes[other].Name)
	return nil
}

func (c *Cluster) handleReturnVote(ctx context.Context, _ ids.Node, back catalog.ReturnVote) (struct{}, error) {
	_, err := c.Propose(ctx, catalog.Command{Body: back})
	return struct{}{}, err
}

// hasExpectedSuffrage tells whether this node's role in Raft's configuration needs no change. Either it is a voter, or
// it is a non-voter that may not vote at present (twonodes.MayVote).
func (c *Cluster) hasExpectedSuffrage() bool {
	servers := c.Voters()
	votes, listed := servers[c.Self()]
	return votes || listed && !twonodes.MayVote(c.State(), servers, c.Self())
}
