package controller

import (
	"time"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// coldStartGrace is how long the first leader after a start of the whole cluster waits for the other nodes (invariant
// 7). They are probably starting, too. A disk may have been reverted to an earlier state while its machine was off, and
// only the other members can show that. Hosts have been waiting anyway.
const coldStartGrace = 5 * time.Second

// LeadFirst is called instead of Lead if no leader has reached this node since its process started.
func (r *Controller) LeadFirst() { r.lead(true) }

// removableAt returns when the member of a volume on a node may be removed, if it is still not fenced by then.
func (c *Core) removableAt(v ids.Volume, id ids.Node) time.Duration {
	at := c.current.fenceDeadline(v, id)
	if n := c.current.nodes[id]; n != nil && len(n.fenced) == 0 {
		return max(at, c.coldUntil)
	}
	return at
}
