package sim

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// This file has the power cuts with which a rot run ends, when everything is in sync and quiet. Random faults hardly
// ever strike in these orders, and they flip no bit where the product may rightly miss it.

// These statistics count the power cuts of this file.
const (
	statRotInBlackout    = "blackouts with rot near the last write"
	statSpoiledWrites    = "blackouts in which disks have spoiled their last writes"
	statRotInTurn        = "power cuts in turn with rot"
	statServedAloneAtCut = "power cuts after which a member has served alone"
)

// powerCut is a sequence of faults for volume 0. It gets the nodes of the members in a random order, and may leave
// nodes stopped.
type powerCut func(c *Cluster, members []*node) error

// powerCuts returns the power cuts that a run chooses from. A planted fault gets the one that is made for it.
func (c *Cluster) powerCuts() []powerCut {
	switch c.planted {
	case BreakServedSuspect:
		return []powerCut{(*Cluster).snapshotUnfinishedWrite}
	case BreakRepairByHint, BreakOlderVersion:
		return []powerCut{(*Cluster).restoreFormerBytes}
	case BreakChecksumLog:
		return []powerCut{(*Cluster).spoilLastWrites}
	case BreakJoinerCorrects:
		return []powerCut{(*Cluster).cutInTurnWithRot}
	}

	return []powerCut{(*Cluster).rotInBlackout, (*Cluster).spoilLastWrites, (*Cluster).cutInTurnWithRot,
		(*Cluster).snapshotUnfinishedWrite, (*Cluster).restoreFormerBytes}
}

// endWithPowerCuts is the last fault of a rot run. An upgrade is finished halfway, so that it has cuts on both sides.
func (c *Cluster) endWithPowerCuts() error {
	const rounds = 6

	if !c.plan.rot {
		return nil
	}

	c.isRotCovered = true
	cuts := c.powerCuts()

	for round := range rounds {
		if round == rounds/2 && c.plan.version < catalog.Version {
			c.finishUpgrade()
		}

		err := c.runPowerCut(cuts[c.w.Rand.Intn(len(cuts))])
		if err != nil {
			return err
		}
	}

	return nil
}

// runPowerCut runs one power cut, starts all nodes again, and checks that no member is left with a corrupt block.
func (c *Cluster) runPowerCut(cut powerCut) error {
	c.w.RunUntil(c.w.Now()+3*time.Second, c.never) // The members record each other as present.

	v := c.committedVolume(0)
	if len(v.InSync) < 2 || len(v.InSync) < len(v.Replicas) || v.Memory || len(v.Volatile) > 0 {
		return c.w.Failed()
	}

	if !c.allAreVoters(nil) { // The others would have no quorum without a member.
		return c.w.Failed()
	}

	hasNoMember := func(n *node) bool { return !catalog.HasNode(v.InSync, n.id()) }
	members := slices.DeleteFunc(slices.Clone(c.nodes), hasNoMember)
	first := c.w.Rand.Intn(len(members))

	err := cut(c, slices.Concat(members[first:], members[:first]))
	if err != nil {
		return err
	}

	c.startAllBut(nil)

	for range 2 { // A mirror that has just been opened has not found its active regions yet.
		c.w.RunUntil(c.w.Now()+time.Second, c.never)

		err = c.runUntil("all is in sync after a power cut", 120*time.Second, c.isSettled)
		if err != nil {
			return err
		}
	}

	return cmp.Or(c.checkNoCorruption(), c.compareSnapshots())
}

// checkNoCorruption checks that each block of each member of volume 0 has bytes that a host has written there.
func (c *Cluster) checkNoCorruption() error {
	v := c.committedVolume(0)

	for _, p := range v.InSync {
		data := c.replicaAt(p, 0).data.Read(0, v.Size)

		for b := range len(data) / blockSize {
			_, err := readBlock(data[b*blockSize:][:blockSize], b)
			if err != nil {
				return fmt.Errorf("invariant 16: after a power cut %s has corrupt bytes: %w", c.nameOf(p.Node), err)
			}
		}
	}

	return nil
}

// rotInBlackout has a host write, all nodes lose their power, and a block near the write rot on one member.
func (c *Cluster) rotInBlackout(members []*node) error {
	_, err := c.writeSumBlock(0, 0)
	if err != nil {
		return err
	}

	// Without a durable checksum only an intact member helps, so it has to start in time.
	b := c.nearbySumBlock()
	isDurable := c.hasDurableSum(members[0], b)
	_, isUnflushed := c.firstVolumeOn(members[1]).hints.unflushed[b]

	if isUnflushed || !c.rot(members[0], b) {
		return nil
	}

	c.stats[statRotInBlackout]++
	c.cutAllPower()

	if isDurable {
		c.perhapsStartWithoutOne(members)
	}

	return nil
}

// spoilLastWrites has two writes acknowledged. Then all nodes lose their power, and two members have garbage in one of
// these blocks each.
func (c *Cluster) spoilLastWrites(members []*node) error {
	blocks := []int64{0, c.nearbySumBlock()}

	for _, b := range blocks {
		_, err := c.writeSumBlock(b, 0)
		if err != nil {
			return err
		}
	}

	for i, b := range blocks {
		if c.hasDurableSum(members[i], b) && c.rot(members[i], b) {
			c.stats[statSpoiledWrites]++
		}
	}

	c.cutAllPower()
	c.perhapsStartWithoutOne(members)

	return nil
}

// cutInTurnWithRot has one of two members lose its power first, and the other a few writes later. That one has a rotten
// block near these writes.
func (c *Cluster) cutInTurnWithRot(members []*node) error {
	if len(members) != 2 {
		return nil
	}

	rotten := c.nearbySumBlock()

	_, err := c.writeSumBlock(rotten, 0)
	if err != nil {
		return err
	}

	c.w.RunUntil(c.w.Now()+c.w.Rand.Between(0, 5*time.Second), c.never)
	members[0].stop(true)

	for range 1 + c.w.Rand.Intn(3) {
		_, err = c.writeSumBlock(0, 0)
		if err != nil {
			return err
		}
	}

	if c.hasDurableSum(members[1], rotten) && c.rot(members[1], rotten) {
		c.stats[statRotInTurn]++
	}

	c.cutAllPower()

	return nil
}

// nearbySumBlock returns a random block with a checksum in the first region, except the first block.
func (c *Cluster) nearbySumBlock() int64 { return int64(1 + c.w.Rand.Intn(region/sumBlock-1)) }

// rot flips a bit in a block of a node's replica, if its region is active.
func (c *Cluster) rot(n *node, b int64) bool {
	r := c.firstVolumeOn(n)
	if r.intentBits[0] == 0 {
		return false
	}

	c.trace(n.host, "pool: block %d of volume 0 rots", b*sumBlock/blockSize)
	c.flipBit(r, b*sumBlock)
	r.flips.blocks[b*sumBlock/blockSize].isRepairable = c.hasDurableSum(n, b)

	return true
}

// hasDurableSum tells whether the product promises to repair a block of a node's replica from any other one.
func (c *Cluster) hasDurableSum(n *node, b int64) bool {
	h := &c.firstVolumeOn(n).hints

	return h.hasLog && !h.isCRC[b]
}

// firstVolumeOn returns a node's replica of volume 0.
func (c *Cluster) firstVolumeOn(n *node) *simReplica { return n.pools[0].replicas[c.volIDs[0]] }

// writeSumBlock has a host overwrite a whole block with a checksum, until that is acknowledged. It writes a new value,
// or a former one if that is not 0, and returns it.
func (c *Cluster) writeSumBlock(b int64, former uint32) (uint32, error) {
	for range 50 { // The first writes may only show the client that its session is dead, or has the wrong node.
		o := sumBlockWrite(b, former)

		err := c.issue(o)
		if err == nil {
			err = c.runUntil("a write is answered", 20*time.Second, c.clients[0].isIdle)
		}

		if err != nil || o.ret != 0 {
			return o.value(), err
		}
	}

	return 0, fmt.Errorf("liveness: no write is acknowledged\n%s", c.describeState())
}

func sumBlockWrite(b int64, former uint32) *op {
	const n = peer.CheckedBlock / blockSize

	return &op{kind: opWrite, block: int(b) * n, n: n, former: former}
}

func (c *Cluster) cutAllPower() {
	for _, n := range c.nodes {
		n.stop(true)
	}
}

func (c *Cluster) startAllBut(late *node) {
	for _, n := range c.nodes {
		if n != late {
			c.startIfStopped(n)
		}
	}
}

// perhapsStartWithoutOne starts, half of the time, all nodes but one member, and lets them go on without it.
func (c *Cluster) perhapsStartWithoutOne(members []*node) {
	if c.w.Rand.Chance(0.5) {
		return
	}

	late := members[c.w.Rand.Intn(len(members))]
	c.startAllBut(late)

	hasLeft := func() bool { return !catalog.HasNode(c.committedVolume(0).InSync, late.id()) }
	if c.w.RunUntil(c.w.Now()+20*time.Second, hasLeft) {
		c.stats[statServedAloneAtCut]++
	}

	c.w.RunUntil(c.w.Now()+time.Second, c.never)
}
