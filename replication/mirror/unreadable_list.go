package mirror

import (
	"slices"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

// The mirror lists the blocks that no member can read, for admins. The list begins as the catalog has it, and the
// leader copies it back there from Status. It decides nothing about I/O. DESIGN.md, "The list of unreadable ranges",
// says when a block enters and leaves it.

// maxRangesToVerify bounds the ranges that wait for Verify. Further ones are dropped; a scrub finds them again.
const maxRangesToVerify = 4 * catalog.MaxCorruptRanges

// Verify reads some ranges from the disks, block by block and in the background. It repairs what it can, and brings the
// list of unreadable ranges up to date.
func (c *Core) Verify(ranges []block.Extent) {
	c.queueVerification(ranges)
	c.runPending()
}

// Verify reads some ranges from the disks in the background; see Core.Verify.
func (m *Mirror) Verify(ranges []block.Extent) { m.withCore(func(c *Core) { c.Verify(ranges) }) }

func (c *Core) queueVerification(ranges []block.Extent) {
	all := block.Union(slices.Concat(c.toVerify, ranges))
	all = block.Intersect(all, []block.Extent{{Len: c.p.Volume.Size}})
	c.toVerify = all[:min(len(all), maxRangesToVerify)]
}

// pumpVerification turns the next chunk that is to be verified into a read repair, once no other repair is left.
func (c *Core) pumpVerification() {
	if len(c.toVerify) == 0 || c.repair != nil || len(c.repairQueue) > 0 || c.draining {
		return
	}

	// At a dirty region it would wait with its range locked, and keep real repairs waiting, too.
	if c.demand.n+c.backlog.n > 0 {
		return
	}

	from := c.healthySlots(c.members)
	if from == 0 {
		return
	}

	next := c.toVerify[0]
	next.Len = min(next.Len, c.t.Chunk-next.Off%c.t.Chunk)
	c.toVerify = block.Subtract(c.toVerify, []block.Extent{next})

	c.queueRepair(lowestSlot(from), next.Off, next.Len)
	for i := range c.repairQueue {
		c.repairQueue[i].isVerification = true
	}
}

// repairOthersIfListed is called when the member of a repair has read the present block. If that was unreadable, the
// other members may still need it. The rest of the range is queued with it, because the queue is short.
func (c *Core) repairOthersIfListed(m *readRepair) {
	if !c.isListed(m.at, m.blockLen(c)) {
		return
	}

	for i := range c.slots {
		if i != m.slot {
			c.queueRepair(i, m.at, m.end-m.at)
		}
	}
}

// isListed tells whether the list of unreadable ranges has any of n bytes at off.
func (c *Core) isListed(off, n int64) bool {
	return c.corruption != nil && block.Overlaps(c.corruption.Unreadable, block.Extent{Off: off, Len: n})
}

// listUnreadable adds n bytes at off to the list.
func (c *Core) listUnreadable(off, n int64) {
	ranges := block.Union(slices.Concat(c.corruption.OrNone().Unreadable, []block.Extent{{Off: off, Len: n}}))
	c.corruption = c.corruption.WithUnreadable(ranges, catalog.MaxCorruptRanges)
}

// listAndMark lists blocks that no repair has read, and has one give them their corruption marks.
func (c *Core) listAndMark(off, n int64) {
	wasListed := c.isListed(off, n)
	c.listUnreadable(off, n)

	if !wasListed {
		c.verifyListed(off, n)
	}
}

// unlistReadable takes the whole blocks within n bytes at off from the list. They were written, or read from a disk. A
// block of which only a part was written stays corrupt.
func (c *Core) unlistReadable(off, n int64) {
	from, to := (off+sumBlock-1)/sumBlock*sumBlock, (off+n)/sumBlock*sumBlock
	if !c.isListed(from, to-from) || c.unreadable > 0 && c.touchesUnreadable(from, to-from, false) {
		return
	}

	ranges := block.Subtract(c.corruption.Unreadable, []block.Extent{{Off: from, Len: to - from}})
	c.corruption = c.corruption.WithUnreadable(ranges, catalog.MaxCorruptRanges)
}

// verifyListed has the listed parts of n bytes at off verified. It is for evidence that they may be readable, but no
// proof: a host's read may have come from a cache, and a scrub may skip what a clone shares with its source.
func (c *Core) verifyListed(off, n int64) {
	if c.isListed(off, n) {
		c.queueVerification(block.Intersect(c.corruption.Unreadable, []block.Extent{{Off: off, Len: n}}))
		c.rescan = true
	}
}

// noteUnreadable notes a block that a repair has found unreadable, if it is in the chunk that the scrub reads again.
// Each bad member's repair finds the block, and does so after both reads of the chunk.
func (sc *scrub) noteUnreadable(x block.Extent, chunkLen int64) {
	if x.Off < sc.repeatedEnd && x.Off >= sc.repeatedEnd-chunkLen {
		sc.unreadable = block.Union(append(sc.unreadable, x))
	}
}

// countUnreadable adds the unreadable blocks of a finished chunk to the report, unless they were counted before.
func (sc *scrub) countUnreadable(k *scrubChunk) {
	from, to := max(k.off, sc.countedEnd), k.off+k.len
	if k.bad && from < to {
		sc.rep.Unreadable += block.TotalLen(block.Intersect(sc.unreadable, []block.Extent{{Off: from, Len: to - from}}))
	}

	sc.unreadable, sc.countedEnd = nil, max(sc.countedEnd, to)
}
