package cluster

import (
	"github.com/hashicorp/raft"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// A node whose catalog differs from that of the others is odd. If it is elected, it passes the leadership on, as a
// witness does. It does not step down instead, because it may have the longest log, and then nobody else can be elected
// (appliance/admin/catalogcheck/DESIGN.md).

// maxOddTransfers is how often an odd node tries to pass the leadership on while nobody takes over. The limit ends the
// attempts if the others refuse the leadership, or hand it back.
const maxOddTransfers = 3

// oddTransfers counts these attempts.
type oddTransfers struct {
	epoch uint64 // of the newest take-over at the last attempt
	count int
}

// take tells whether another attempt is due, and counts it. Just after an election, Raft may not have heard from a
// successor that runs. So only the first attempt needs no sign of life.
func (t *oddTransfers) take(epoch uint64, isSuccessorHeard bool) bool {
	if t.epoch != epoch {
		*t = oddTransfers{epoch: epoch}
	}

	if t.count >= maxOddTransfers || t.count > 0 && !isSuccessorHeard {
		return false
	}

	t.count++

	return true
}

// hasOddCatalog tells whether this node's catalog says that a node is odd.
func (c *Cluster) hasOddCatalog(n ids.Node) bool {
	return c.cfg.HasOddCatalog != nil && c.cfg.HasOddCatalog(c.State(), n)
}

// passOnIfOdd tries to transfer the leadership if this node is odd. It returns false if this node is to lead. The node
// that has led last goes on, because its catalog describes what is on the disks.
func (c *Cluster) passOnIfOdd(attempts *oddTransfers) bool {
	st := c.State()
	if !c.hasOddCatalog(c.Self()) || st.Leader == c.Self() {
		return false
	}

	isHeard := false

	for id, votes := range c.Voters() {
		if votes && !st.Nodes[id].Witness && !c.hasOddCatalog(id) {
			isHeard = isHeard || c.transport.silentFor(raft.ServerID(id.String())) <= c.cfg.LeaseTimeout
		}
	}

	if !attempts.take(st.Epoch, isHeard) {
		c.log.Warn("this node leads although its catalog differs, because no other storage node can")
		return false
	}

	c.transferToStorageNode(false)

	return true
}
