package mirror

import (
	"errors"
	"fmt"
	"slices"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// ErrUnreadable is the error of a resync that has failed because no member can read some blocks. That error is a
// peer.ErrMedium, too.
var ErrUnreadable = errors.New("mirror: no member can read some blocks")

// errNoneReads aborts a resync at once, without copying the rest, when it needs a block that no member can read.
var errNoneReads = fmt.Errorf("%w: %w", ErrUnreadable, peer.ErrMedium)

// unreadableBlocks lists the blocks that a resync could not copy because no member can read them, and that it could
// neither repair nor poison. It is also the error with which that resync ends. The joiner must not become a member: it
// may have stale data in these blocks, and hosts would read that instead of getting an error. The rest was copied.
type unreadableBlocks struct {
	n       int64           // how many bytes these blocks have
	first   int64           // offset of the first of these blocks
	regions map[uint32]bool // the regions that have such blocks: they stay in the out-of-sync bitmaps
}

func (l *unreadableBlocks) Error() string {
	return fmt.Sprintf("no replica can read %d bytes, the first at offset %d; everything else was copied, and the "+
		"replica joins when these bytes have been written again", l.n, l.first)
}

func (l *unreadableBlocks) Is(t error) bool { return t == ErrUnreadable || t == peer.ErrMedium }

// resyncChunkUnreadable is called when every member has failed to read a chunk that was to be copied to the joiner. The
// chunk is copied again block by block, so that only blocks that are bad on every member count as lost.
func (c *Core) resyncChunkUnreadable(k *chunkCopy) {
	rs, step := k.rs, c.compareBlockSize()

	switch next, hasNext := c.otherBlock(k.off); {
	case k.kind == sealing && hasNext:
		c.copyChunk(rs, sealing, next.Off, next.Len)
	case k.kind == sealing:
		c.abortResync(errNoneReads)
	case k.len > step:
		for at := k.off; at < k.off+k.len; {
			n := min(step-at%step, k.off+k.len-at)
			rs.singleBlocks = append(rs.singleBlocks, block.Extent{Off: at, Len: n})
			at += n
		}
	default:
		c.beginLostBlock(k)
		return
	}

	c.copyDone(k, ErrStopped)
}

// otherBlock returns the block to try after the unreadable one at off, for a write that any block will do for. After
// many bad blocks it leaps, because the bad range may be long.
func (c *Core) otherBlock(off int64) (next block.Extent, hasNext bool) {
	step := c.compareBlockSize()

	next.Off = off + step
	if next.Off > 64*step {
		next.Off = 2 * off
	}

	next.Len = min(step, c.p.Volume.Size-next.Off)

	return next, next.Len > 0
}

// leaveOutBlock ends the copy of a block that no member can read, and that the joiner must not be read in. The resync
// copies the rest, and then fails.
func (c *Core) leaveOutBlock(k *chunkCopy) {
	left := &k.rs.unreadable
	if left.n == 0 {
		left.first, left.regions = k.off, map[uint32]bool{}
	}

	left.n += k.len
	first, last := c.regionRange(k.off, k.len)
	for r := first; r <= last; r++ {
		left.regions[r] = true
	}

	c.listAndMark(k.off, k.len)
	c.copyDone(k, ErrStopped)
}

// appendRange adds x to a sorted list of ranges, whose length it bounds by joining neighbours.
func appendRange(list []block.Extent, x block.Extent) []block.Extent {
	return block.Coarsen(block.Union(append(slices.Clone(list), x)), catalog.MaxCorruptRanges)
}

// copyNextBlock begins to copy the next block of a chunk that no member could read as a whole.
func (c *Core) copyNextBlock(rs *resync) {
	p := rs.singleBlocks[0]
	rs.singleBlocks = rs.singleBlocks[1:]
	c.copyChunk(rs, resyncing, p.Off, p.Len)
}

// reconcileChunkUnreadable is called when every member has failed to read a chunk of a dirty region. The region is
// reconciled again, block by block, and blocks that are bad on every member are noted as unreadable. If there is a
// resync, it ends, because the joiner may have other bytes in such a block.
func (c *Core) reconcileChunkUnreadable(k *chunkCopy) {
	e := k.reg
	if k.len > c.compareBlockSize() {
		e.blockByBlock = true
		c.copyDone(k, errRetryCopy)
		return
	}
	if c.joiner >= 0 {
		c.abortResync(errNoneReads)
	}
	e.unreadable = append(e.unreadable, k.off)
	c.unreadable++
	c.listAndMark(k.off, k.len)
	c.copyDone(k, nil)
}

// reportUnreadable reports which blocks of a region no member can read. The rest of the region was reconciled.
func (c *Core) reportUnreadable(e *region) {
	slices.Sort(e.unreadable)
	var members []ids.Node
	for i := range c.slots {
		if c.members.has(i) {
			members = append(members, c.slots[i].node)
		}
	}
	step := c.compareBlockSize()
	for i := 0; i < len(e.unreadable); {
		n := Notice{Code: Unreadable, Node: members[0], Nodes: members, Off: e.unreadable[i]}
		for ; i < len(e.unreadable) && e.unreadable[i] == n.Off+n.Len; i++ {
			n.Len += min(step, c.p.Volume.Size-e.unreadable[i])
		}
		c.report(n)
	}
}

// touchesUnreadable tells whether a range touches a block that no member can read. If the parameter partly is set,
// blocks that the range covers completely are ignored, because a write replaces those.
func (c *Core) touchesUnreadable(off, n int64, partly bool) bool {
	step := c.compareBlockSize()
	first, last := c.regionRange(off, n)
	for i := first; i <= last; i++ {
		e := c.regions[i]
		if e == nil {
			continue
		}
		for _, at := range e.unreadable {
			end := min(at+step, c.p.Volume.Size)
			if off < end && at < off+n && (!partly || at < off || off+n < end) {
				return true
			}
		}
	}
	return false
}

// noteRewritten is called when a write is on every member. Unreadable blocks that it covers can be read again from now
// on.
func (c *Core) noteRewritten(off, n int64) {
	if c.unreadable == 0 {
		return
	}
	first, last := c.regionRange(off, n)
	for i := first; i <= last; i++ {
		e := c.regions[i]
		if len(e.unreadable) == 0 {
			continue
		}
		was := len(e.unreadable)
		e.unreadable = slices.DeleteFunc(e.unreadable, func(at int64) bool { return off <= at && at < off+n })
		c.unreadable -= was - len(e.unreadable)
		if len(e.unreadable) == 0 && e.list == nil && e.clearingSeq == 0 {
			c.hot.pushFront(e)
		}
	}
}

// forgetUnreadable forgets which blocks of a region could not be read, because the region is read again.
func (c *Core) forgetUnreadable(e *region) {
	for _, at := range e.unreadable {
		c.verifyListed(at, c.compareBlockSize())
	}
	c.unreadable -= len(e.unreadable)
	e.unreadable = nil
}
