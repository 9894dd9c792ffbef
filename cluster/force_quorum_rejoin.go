package cluster

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/ownfile"
	"github.com/pmsapp/pmsapp/internal/twonodes"
)

// When one of two nodes forces the quorum, the other one is excluded. This file readmits the excluded node. See "The
// return" in internal/twonodes/DESIGN.md.

// ErrSplitBrain is returned when both nodes of a cluster of two have forced the quorum.
var ErrSplitBrain = errors.New("both nodes have forced quorum, so the volumes have two histories (split brain)")

// exclusionNoticeTimeout is how long a leader waits for the excluded node to answer the notice that the quorum was
// forced without it. A new leader serves no volumes during this wait.
const exclusionNoticeTimeout = 2 * time.Second

// keyNotifiedQuorums is a key in Raft's stable store. Its value is the highest count of forced quorums that an
// exclusionNotice has reported to this node (twonodes.Survivor.NotifiedQuorums).
func keyNotifiedQuorums() []byte { return []byte("pmsapp.Told") }

func (c *Cluster) notifiedQuorums() (uint64, error) {
	partings, err := c.store.GetUint64(keyNotifiedQuorums())
	if errors.Is(err, errNotFound) {
		return 0, nil
	}
	return partings, err
}

// exclusionNotice notifies a node that the quorum was forced without it.
type exclusionNotice struct {
	Partings uint64 `json:"Partings"` // Votes.ForcedQuorums in the leader's catalog
}

// exclusionResponse is the response to exclusionNotice.
type exclusionResponse struct {
	Split bool `json:"Split"` // split brain: the node has forced the quorum, too
}

// reunite is called on a leader. If a forced quorum has excluded a node, reunite notifies that node, and readmits it
// when it has responded. If this node has to exit instead, reunite notifies the observer and returns false.
func (c *Cluster) reunite() bool {
	if c.split.Load() {
		c.cfg.Observer.Failed(c.splitError())
		return false
	}
	votes := c.State().Votes
	if votes.Excluded.IsZero() {
		return true
	}
	ctx, cancel := context.WithTimeout(c.ctx, exclusionNoticeTimeout)
	defer cancel()
	answer, err := Call(ctx, c, votes.Excluded, exclusionMethod, exclusionNotice{votes.ForcedQuorums})
	switch {
	case isPermanent(err): // the other node has forced the quorum, too, and has removed this one
		c.markSplitBrain()
		c.cfg.Observer.Failed(err)
		return false
	case answer.Split:
		c.markSplitBrain()
		c.cfg.Observer.Failed(c.splitError())
		return false
	case err == nil:
		_, err = c.Propose(ctx, catalog.Command{Body: catalog.Reunite{Since: votes.Since}})
	}
	if err != nil && c.ctx.Err() == nil {
		c.log.Debug("the node without which the cluster has gone on is not back", "err", err)
	}
	return true
}

// handleExclusionNotice runs on the excluded node. Normally it persists the notice, which keeps this node from forcing
// the quorum itself until it has received the leader's log. But if this node has already forced the quorum, too, the
// response reports a split brain. The node then exits, though only at its next call of reunite, so that the response is
// sent first.
func (c *Cluster) handleExclusionNotice(ctx context.Context, _ ids.Node, w exclusionNotice) (answer exclusionResponse,
	err error) {
	err = c.transport.whilePaused(ctx, func() error {
		st, _, err := c.replayWholeLog()
		if err != nil {
			return err
		}
		if answer.Split = twonodes.IsSplitBrain(st, c.Self()); answer.Split {
			c.markSplitBrain()
			return nil
		}
		if reported, err := c.notifiedQuorums(); err != nil || reported >= w.Partings {
			return err
		}
		return c.store.SetUint64(keyNotifiedQuorums(), w.Partings)
	})
	return answer, err
}

func (c *Cluster) splitPath() string { return filepath.Join(c.cfg.Dir, "split") }

func (c *Cluster) splitError() error {
	return fmt.Errorf("%w; delete nothing, and choose one of the two nodes: keep the other off, remove %s on the "+
		"chosen one, and start pmsapp there (\"No quorum: one of two nodes is dead\" in the manual)", ErrSplitBrain,
		c.splitPath())
}

// markSplitBrain records a split brain in memory and in the file "split". That keeps this node from serving, now and
// after its next start.
func (c *Cluster) markSplitBrain() {
	c.splitOnce.Do(func() {
		if err := ownfile.ReplaceInOwnDir(c.splitPath(), []byte(ErrSplitBrain.Error()+"\n")); err != nil {
			c.log.Error("the file that keeps this node from starting could not be written", "err", err)
		}
		c.split.Store(true)
	})
}

// checkSplitBrain returns ErrSplitBrain if this node has exited because of a split brain, and the file "split" still
// exists. An admin removes that file on the node that is to continue.
func (c *Cluster) checkSplitBrain() error {
	_, err := os.Stat(c.splitPath())
	switch {
	case errors.Is(err, os.ErrNotExist):
		return nil
	case err != nil:
		return fmt.Errorf("looking whether both nodes have forced quorum: %w", err)
	}
	return c.splitError()
}
