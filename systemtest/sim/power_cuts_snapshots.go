package sim

import (
	"bytes"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
)

// This file has the power cuts after which one member makes a snapshot alone, goes off, and returns as the joiner of
// the other one (invariants 23 and 44).

// These statistics count the power cuts of this file that have run to their end.
const (
	statSnapshotOfUnfinished = "snapshots of an unfinished write before a readmission"
	statFormerBytesRestored  = "writes of former bytes after a snapshot and a readmission"
)

// snapshotUnfinishedWrite cuts the power when a write has reached one member, which then makes the snapshot.
func (c *Cluster) snapshotUnfinishedWrite(members []*node) error {
	if len(members) != 2 {
		return nil
	}

	b := c.nearbySumBlock()

	_, err := c.writeAndSettle(b)
	if err != nil {
		return err
	}

	before := slices.Clone(c.firstVolumeOn(members[0]).data.Read(b*sumBlock, sumBlock))
	hasChanged := func(n *node) bool { return !bytes.Equal(c.firstVolumeOn(n).data.Read(b*sumBlock, sumBlock), before) }

	err = c.issue(sumBlockWrite(b, 0))
	if err != nil {
		return err
	}

	c.w.RunUntil(c.w.Now()+time.Second, func() bool { return slices.ContainsFunc(members, hasChanged) })
	if !hasChanged(members[0]) {
		slices.Reverse(members)
	}

	c.cutAllPower()

	isReadmitted, err := c.snapshotAndExchange(members[0], members[1])
	if isReadmitted {
		c.stats[statSnapshotOfUnfinished]++
	}

	return err
}

// restoreFormerBytes cuts the power after an acknowledged write. When a snapshot has that write, a host puts the block
// back to its former bytes.
func (c *Cluster) restoreFormerBytes(members []*node) error {
	if len(members) != 2 {
		return nil
	}

	b := c.nearbySumBlock()

	former, err := c.writeAndSettle(b)
	if err != nil {
		return err
	}

	_, err = c.writeSumBlock(b, 0)
	if err != nil {
		return err
	}

	c.cutAllPower()

	isReadmitted, err := c.snapshotAndExchange(members[0], members[1])
	if !isReadmitted {
		return err
	}

	c.stats[statFormerBytesRestored]++
	_, err = c.writeSumBlock(b, former)

	return err
}

// writeAndSettle writes a block, and waits until its region is clean, so that its checksum is durable.
func (c *Cluster) writeAndSettle(b int64) (uint32, error) {
	value, err := c.writeSumBlock(b, 0)
	if err != nil {
		return 0, err
	}

	return value, c.runUntil("the regions are clean", 120*time.Second, c.isSettled)
}

// snapshotAndExchange is called when all nodes are off. The first member serves alone and makes a snapshot. Then it
// goes off, and the second one starts. The result tells whether that one was readmitted.
func (c *Cluster) snapshotAndExchange(first, second *node) (bool, error) {
	c.startAllBut(second)

	err := c.awaitServedBy(first)
	if err != nil {
		return false, err
	}

	// The admin tries again, because the volume may not be open yet, or may have moved.
	for made, tries := len(c.snapshots.made), 0; len(c.snapshots.made) == made && tries < 5; tries++ {
		c.newSnapshot(c.volIDs[0])
		c.w.RunUntil(c.w.Now()+time.Second, c.never)
	}

	left, _ := c.committedVolume(0).StaleReplicaIn(second.pools[0].id)
	if !left.Eligible || !catalog.HasNode(c.committedVolume(0).InSync, first.id()) {
		return false, c.w.Failed()
	}

	first.stop(c.w.Rand.Chance(0.5))
	c.w.RunUntil(c.w.Now()+5*time.Second, c.never) // A leader that has not noticed the stop would begin a resync.
	second.start()

	err = c.awaitServedBy(second)

	return err == nil, err
}
