package cluster

import (
	"context"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
)

// Below catalog.Floor a cluster elects a leader and registers its nodes, but seems to have no leader to the callers of
// this package. See "The floor" in internal/catalog/DESIGN.md.

const (
	raisePause = 100 * time.Millisecond // between a leader's looks at the versions of the nodes
	raiseLimit = 5 * time.Second        // timeout of the command that raises the catalog
)

// raiseToFloor tells whether the catalog is at the floor. If not, Raft's leader raises it as soon as all nodes know the
// floor. It proposes nothing earlier, because even a rejected entry would keep the former programs from the log.
func (c *Cluster) raiseToFloor() bool {
	st := c.State()
	if st.IsAtFloor() || len(st.NodesOlderThan(catalog.Floor)) > 0 {
		return st.IsAtFloor()
	}

	ctx, cancel := context.WithTimeout(c.ctx, raiseLimit)
	defer cancel()

	if _, err := c.Propose(ctx, catalog.Command{Body: catalog.FinishUpgrade{To: catalog.Floor}}); err != nil {
		c.log.Debug("the catalog is not raised yet", "err", err)
		return false
	}

	c.log.Info("the catalog was raised to the oldest version that this release serves",
		"from", max(catalog.BaseVersion, st.Upgraded), "to", catalog.Floor)

	return true
}
