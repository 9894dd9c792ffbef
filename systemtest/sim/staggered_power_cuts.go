package sim

import (
	"errors"
	"fmt"
	"time"

	"github.com/pmsapp/pmsapp/replication/peer"
)

// This file ends an idle run with power cuts that strike two members in turn, just after a resync has left them with
// unequal sequence numbers. Lost writes must be noticed if a disk was reverted, and never be reported otherwise
// (invariants 14 and 44).

// Idle runs must find these planted faults.
const (
	BreakDurableAlone    PlantedFault = "14: members store a Durable that an eligible replica lacks"
	BreakDurableWithheld PlantedFault = "14: members store no Durable, although no replica is eligible"
)

// Statistics of this file.
const (
	statStaggeredCuts     = "staggered power cuts after a resync"
	statReadmittedUnequal = "replicas that were readmitted with a lower number than the former member"
	statRevertedRefused   = "reverted replicas that were not readmitted after staggered power cuts"
)

// unnoticedNumbers is how many sequence numbers a reverted disk may lose without an event (invariant 49).
const unnoticedNumbers = 2

// cutPowerAfterResync is a last fault, when everything is in sync and quiet. A member of volume 0 misses a write, and
// is resynced. Then the two members lose power in turn, and return in the same order.
func (c *Cluster) cutPowerAfterResync() error {
	if !c.plan.idle {
		return nil
	}

	c.w.RunUntil(c.w.Now()+2*time.Second, c.never) // a mirror that has just been opened finds its active regions

	first, second := c.twoMembers(0)
	if first == nil || !c.hasOnlyReplicasOn(first, second) {
		return nil
	}

	joiner := second
	if c.w.Rand.Chance(0.2) {
		joiner = first
	}
	if err := c.missWriteAndRejoin(joiner); err != nil {
		return err
	}

	if !c.hasOnlyReplicasOn(first, second) {
		return nil // a replica has moved meanwhile
	}
	c.stats[statStaggeredCuts]++

	cut := c.cutSoundDisksInTurn
	if c.w.Rand.Chance(0.25) && !c.committedVolume(0).Memory {
		cut = c.cutAndRevertInTurn
	}
	if err := cut(first, second); err != nil {
		return err
	}

	second.start()

	return c.runUntil("all is in sync after staggered power cuts", 120*time.Second, c.isSettled)
}

// hasOnlyReplicasOn tells whether volume 0 has its replicas on two nodes, and both are members.
func (c *Cluster) hasOnlyReplicasOn(a, b *node) bool {
	v := c.committedVolume(0)

	return len(v.Replicas) == 2 && isMemberPool(v, a.pools[0].id) && isMemberPool(v, b.pools[0].id)
}

// missWriteAndRejoin returns as soon as the joiner is a member again, so the region of its seal is still active.
func (c *Cluster) missWriteAndRejoin(joiner *node) error {
	joiner.stop(false)
	if err := c.awaitSuccess(op{kind: opWrite, n: 1}); err != nil {
		return err
	}

	joiner.start()

	hasJoined := func() bool { return len(c.committedVolume(0).InSync) > 1 }

	return c.runUntil("a replica has joined", 120*time.Second, hasJoined)
}

// awaitSuccess has a host repeat a command until it succeeds.
func (c *Cluster) awaitSuccess(command op) error {
	for range 40 {
		attempt := command
		if err := c.issue(&attempt); err != nil {
			return err
		}

		err := c.runUntil("a command is answered", 120*time.Second, c.clients[0].isIdle)
		if err != nil || attempt.ret != 0 {
			return err
		}
	}

	return fmt.Errorf("liveness: a command never succeeds\n%s", c.describeState())
}

// cutSoundDisksInTurn ends with the first node running, and the second one off. Each cut may interrupt a write.
func (c *Cluster) cutSoundDisksInTurn(first, second *node) error {
	for _, n := range []*node{first, second} {
		c.w.RunUntil(c.w.Now()+c.w.Rand.Between(0, 30*time.Millisecond), c.never)

		if c.w.Rand.Chance(0.2) && c.clients[0].isIdle() && c.clients[0].ready {
			if err := c.issueWrite(0); err != nil {
				return err
			}
			c.w.RunUntil(c.w.Now()+c.w.Rand.Between(0, 5*time.Millisecond), c.never)
		}

		n.stop(true)
		c.w.RunUntil(c.w.Now()+c.w.Rand.Between(5*time.Second, 9*time.Second), c.never)
	}

	id := c.volIDs[0]
	isUnequal := first.pools[0].replicas[id].seq < second.pools[0].replicas[id].seq

	if c.isServedAloneAfterStart(first) && isUnequal {
		c.stats[statReadmittedUnequal]++
	}

	return nil
}

// cutAndRevertInTurn is like cutSoundDisksInTurn, but the first node's disk loses more writes than may go unnoticed. It
// counts these by the clock, so it does not depend on what the product has recorded.
func (c *Cluster) cutAndRevertInTurn(first, second *node) error {
	id, pool := c.volIDs[0], first.pools[0]
	was := pool.clone(c.volIDs).replicas[id]

	for range unnoticedNumbers + 1 {
		c.w.RunUntil(c.w.Now()+1100*time.Millisecond, c.never) // The number rises once a second.
		if err := c.awaitSuccess(op{kind: opWrite, n: 1}); err != nil {
			return err
		}
	}

	if !c.hasOnlyReplicasOn(first, second) {
		return errors.New("a member has left without a fault")
	}

	first.stop(true)
	c.trace(first.host, "pool: volume 0 goes back from number %d to %d", pool.replicas[id].seq, was.seq)
	pool.replicas[id], pool.revertedAt = was, c.history.tick()
	c.revertedMembers[replicaKey{pool.id, 0}] = c.w.Now()

	isRemoved := func() bool { return !isMemberPool(c.committedVolume(0), pool.id) }
	if err := c.runUntil("a member without power is removed", 30*time.Second, isRemoved); err != nil {
		return err
	}

	c.w.RunUntil(c.w.Now()+c.w.Rand.Between(0, 3*time.Second), c.never)
	second.stop(true)
	c.w.RunUntil(c.w.Now()+5*time.Second, c.never)

	if c.isServedAloneAfterStart(first) {
		return fmt.Errorf("invariant 49: %s is readmitted, although it has lost the writes of %d numbers",
			c.hostName(first.host), unnoticedNumbers+1)
	}
	c.stats[statRevertedRefused]++

	return nil
}

// isServedAloneAfterStart starts a node, and tells whether its replica becomes the only member of volume 0.
func (c *Cluster) isServedAloneAfterStart(n *node) bool {
	n.start()
	c.w.RunUntil(c.w.Now()+12*time.Second, c.never)

	v := c.committedVolume(0)

	return len(v.InSync) == 1 && isMemberPool(v, n.pools[0].id)
}

// breakDurable may change the number that a command tells a replica to store as Durable.
func (m *mirrorShell) breakDurable(call *peer.Call) {
	c := m.n.c

	switch {
	case call.Kind != peer.ClearIntents && !call.Kind.ChangesData():
	case c.isPlanted(BreakDurableAlone):
		call.Durable = m.core.Status().Durable
	case c.isPlanted(BreakDurableWithheld):
		call.Durable = 0
	}
}
