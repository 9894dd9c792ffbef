package cluster

import (
	"errors"
	"os"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// An admin may move or erase the state directory of a node that runs. The node goes on with the files that it has open.
// But what it writes there is lost when it exits, and its next start finds no identity. So another node should lead.

// CheckStateDir returns ErrNoState if the files that this node has open are no longer in its state directory. The files
// may be back later.
func (c *Cluster) CheckStateDir() error {
	now, err := os.Stat(c.store.path)
	if errors.Is(err, os.ErrNotExist) || err == nil && !os.SameFile(now, c.store.file) {
		return ErrNoState
	}
	if _, err := os.Stat(identityPath(c.cfg.Dir)); errors.Is(err, os.ErrNotExist) {
		return ErrNoState
	}
	return nil // any other error does not show that the files are gone
}

// mustNotServe tells whether this node must not serve although it was elected. That is the case if it has lost its
// state directory, and the cluster has another storage node, even one that does not run now. Hosts then wait for that
// node. Otherwise they would write to this node, which cannot come back as a member of the cluster after its next
// restart.
func (c *Cluster) mustNotServe() bool {
	if c.CheckStateDir() == nil {
		return false
	}
	nodes := c.State().Nodes
	for id, votes := range c.Voters() {
		if n, known := nodes[id]; votes && known && !n.Witness && id != c.Self() {
			return true
		}
	}
	return false
}

// ServingLeader returns the leader that this node knows. It returns the zero value if this node is itself Raft's
// leader, but must not serve because it has lost its state directory.
func (c *Cluster) ServingLeader() ids.Node {
	l := c.Leader()
	if l == c.Self() && !c.leadsRaft() && c.mustNotServe() {
		return ids.Node{}
	}
	return l
}
