package sim

import (
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/replication/peer"
)

const statRevertedToStop = "replicas that were reverted to an orderly stop, with no number to show it"

// revertToStop is a last fault, when everything is in sync and quiet. A member stops in order between two writes to one
// region, which share a sequence number. It comes back and gets the second write. Then it leaves the in-sync set, and
// its disk is reverted to the stop. The comparison at its join notices if the resync leaves the second write out.
func (c *Cluster) revertToStop() error {
	if !c.plan.revertsToStop {
		return nil
	}
	c.w.RunUntil(c.w.Now()+2*time.Second, c.never)
	n := c.idleMemberNode()
	if n == nil {
		return nil
	}
	pool, id := n.pools[0], c.volIDs[0]
	hasLeft := func() bool { return !isMemberPool(c.committedVolume(0), pool.id) }
	if err := c.issueWrite(0); err != nil {
		return err
	}
	if err := c.runUntil("a write is answered", 20*time.Second, c.clients[0].isIdle); err != nil {
		return err
	}
	n.stops |= 1 // so the next stop is in order (forgetWrittenBlocks)
	n.stop(false)
	was := pool.clone(c.volIDs).replicas[id]
	was.outOfSync = pool.replicas[id].outOfSync.Clone()        // with its stop record
	if err := c.issueWrite(region/blockSize - 1); err != nil { // the last block of the same region
		return err
	}
	if c.seed%2 == 0 { // otherwise it may stay a member
		c.w.RunUntil(c.w.Now()+20*time.Second, hasLeft)
	}
	n.start()
	if err := c.runUntil("all is in sync after an orderly stop", 120*time.Second, c.isSettled); err != nil {
		return err
	}
	c.w.RunUntil(c.w.Now()+time.Second, c.never) // the members record it as present
	n.stop(true)
	if c.w.RunUntil(c.w.Now()+20*time.Second, hasLeft) {
		if pool.replicas[id].durable <= was.seq {
			c.stats[statRevertedToStop]++
		}
		pool.replicas[id] = was
	}
	n.start()
	return c.runUntil("all is in sync after a revert to an orderly stop", 120*time.Second, c.isSettled)
}

// idleMemberNode returns a node that has a member of volume 0 in its first pool, and neither leads nor serves that
// volume. It returns nil if there is none.
func (c *Cluster) idleMemberNode() *node {
	v, m := c.committedVolume(0), c.mirrorOf(0)
	if v == nil || m == nil || len(v.InSync) < 2 {
		return nil
	}
	for _, n := range c.nodes {
		if n != m.n && n != c.leader() && len(n.pools) > 0 &&
			slices.Contains(v.InSync, catalog.Place{Node: n.id(), Pool: n.pools[0].id}) {
			return n
		}
	}
	return nil
}

// issueWrite makes a client write one block of volume 0. It does not wait for the answer.
func (c *Cluster) issueWrite(block int) error { return c.issue(&op{kind: opWrite, block: block, n: 1}) }

// issue gives a command its id, and has the first client send it as soon as that is logged in.
func (c *Cluster) issue(o *op) error {
	cl := c.clients[0]
	if err := c.runUntil("a client is logged in", 20*time.Second, func() bool { return cl.ready }); err != nil {
		return err
	}
	c.plan.nextID++
	o.id = c.plan.nextID
	cl.issue(o)
	return nil
}

// breakLastRun may make a mirror and its members record that every absent replica has a number from its last run.
func (c *Cluster) breakLastRun(list []peer.OtherReplica) {
	for i := range list {
		list[i].FromLastRun = list[i].FromLastRun || list[i].Absent && c.isPlanted(BreakLastRun)
	}
}
