package sim

import (
	"slices"
	"time"
)

// These faults are planted in what replicas say about their suspect blocks.
const (
	BreakSuspects     PlantedFault = "16: a replica names no suspect block"
	BreakOlderVersion PlantedFault = "14: any returning replica may correct a suspect block"
)

func rotFaults() []PlantedFault {
	return []PlantedFault{BreakHints, BreakSuspects, BreakOlderVersion}
}

func (b PlantedFault) needsRotRun() bool { return slices.Contains(rotFaults(), b) }

// These statistics show that rot runs do what they are made for.
const (
	statCorrected       = "corrections of suspect blocks"
	statClearRefused    = "regions that have stayed active for their suspect blocks"
	statRotAndResync    = "blackouts with rot after which a member has served alone"
	statRotAndReconcile = "blackouts with rot after which all members were back together"
)

// makeRotRun makes a run whose power cuts take unflushed checksums, and which ends with rotInBlackout.
func (p *plan) makeRotRun() {
	p.rot, p.losesChecksums = true, true
	p.forces, p.restores, p.revertsMembers = false, false, false
	p.faultDuration, p.thinkTime, p.replace = 30*time.Second, max(p.thinkTime, 100*time.Millisecond), 0
}

// startBlackouts plans the next blackout of a rot run.
func (c *Cluster) startBlackouts() {
	if c.plan.rot {
		c.after(time.Second, 8*time.Second, func() { c.isBlackoutDue = true })
	}
}

// blackOutIfDue is called when a replica has made a write durable, which other replicas may lack. It cuts the power of
// all nodes if that is due. One storage node boots much later than the others.
func (c *Cluster) blackOutIfDue() {
	if !c.isBlackoutDue {
		return
	}
	c.isBlackoutDue = false

	c.after(0, time.Microsecond, func() {
		late := c.nodes[c.w.Rand.Intn(c.plan.storage)]
		for _, n := range c.nodes {
			if n != late {
				c.crash(n, true)
			}
		}

		if !late.isLongPaused && !c.isProtected(late.host) {
			late.stop(true)
		}
		c.after(4*time.Second, 12*time.Second, func() {
			if !late.proc.Alive() {
				late.start()
			}
			c.startBlackouts()
		})
	})
}

// rotInBlackout is a last fault, when everything is in sync and quiet. A host writes, all nodes lose their power, and a
// block near the write rots on one member. The nodes return together, or one member comes late. The last reads notice
// if the rot has won.
func (c *Cluster) rotInBlackout() error {
	v := c.committedVolume(0)
	if !c.plan.rot || v == nil || len(v.InSync) < 2 || v.Memory || len(v.Volatile) > 0 {
		return nil
	}

	c.w.RunUntil(c.w.Now()+3*time.Second, c.never) // The members record each other as present.

	// The first writes may only show the client that its session is dead.
	cl := c.clients[0]
	for before, tries := cl.done, 0; cl.done == before && tries < 5; tries++ {
		if err := c.issueWrite(0); err != nil {
			return err
		}
		if err := c.runUntil("a write is answered", 20*time.Second, cl.isIdle); err != nil {
			return err
		}
	}

	v = c.committedVolume(0)
	rotten := c.replicaAt(v.InSync[c.w.Rand.Intn(len(v.InSync))], 0)
	late := v.InSync[c.w.Rand.Intn(len(v.InSync))]

	if rotten.intentBits[0] == 0 { // The bit has expired already.
		return nil
	}

	c.isRotCovered = true
	c.flipBit(rotten, int64(1+c.w.Rand.Intn(region/sumBlock-1))*sumBlock)

	for _, n := range c.nodes {
		n.stop(true)
	}

	if c.seed%2 == 0 {
		c.stats[statRotAndReconcile]++
	} else {
		for _, n := range c.nodes {
			if n.id() != late.Node {
				n.start()
			}
		}

		hasLeft := func() bool { return !isMemberPool(c.committedVolume(0), late.Pool) }
		if c.w.RunUntil(c.w.Now()+20*time.Second, hasLeft) {
			c.stats[statRotAndResync]++
		}
		c.w.RunUntil(c.w.Now()+time.Second, c.never)
	}

	for _, n := range c.nodes {
		if !n.proc.Alive() {
			n.start()
		}
	}

	return c.runUntil("all is in sync after a blackout with rot", 120*time.Second, c.isSettled)
}
