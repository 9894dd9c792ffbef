package sim

import (
	"maps"
	"slices"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// checksumHints models the checksums of a replica, and what a crash takes from them. A block that was written shortly
// before then differs from its stored checksum, just as a block with a flipped bit does. The blocks that no map names
// have the durable checksum that their bytes would have without a flipped bit.
type checksumHints struct {
	unflushed map[int64]uint32 // for each block whose new checksum is not durable: the durable one
	outdated  map[int64]uint32 // for each block whose checksum a crash has taken: the hint
	isCRC     map[int64]bool   // the blocks that were last written before the upgrade

	hasLog          bool // a write's checksum is durable when the write is
	areHintsDurable bool // it had a log when its last process ended
}

func newChecksumHints() checksumHints {
	return checksumHints{unflushed: map[int64]uint32{}, outdated: map[int64]uint32{}, isCRC: map[int64]bool{}}
}

// durable returns the checksums that a copy of the disk has.
func (h *checksumHints) durable() checksumHints {
	copied := newChecksumHints()
	copied.hasLog, copied.areHintsDurable = h.hasLog, h.hasLog

	maps.Copy(copied.isCRC, h.isCRC)
	maps.Copy(copied.outdated, h.outdated)
	maps.Copy(copied.outdated, h.unflushed)

	return copied
}

// sumBlock is the length of a block in this file. It has one checksum, and several of the hosts' blocks.
const sumBlock = peer.CheckedBlock

func blocksIn(off, n int64) (first, end int64) {
	return off / sumBlock, (off + n + sumBlock - 1) / sumBlock
}

func (c *Cluster) hasDurableChecksums() bool {
	return c.committed.state.Upgraded >= catalog.DurableChecksumsSince
}

// keepsLog tells whether a replica's log does its work.
func (c *Cluster) keepsLog(r *simReplica) bool {
	return r.hints.hasLog && !c.isPlanted(BreakChecksumLog) && !c.isPlanted(BreakOlderVersion)
}

// bytesOf returns the bytes of a block.
func (r *simReplica) bytesOf(b int64) []byte {
	return r.data.Read(b*sumBlock, min(sumBlock, r.spec.Size-b*sumBlock))
}

// storedSum returns the checksum or the hint of a block.
func (r *simReplica) storedSum(b int64) uint32 {
	if hint, isHint := r.hints.outdated[b]; isHint {
		return hint
	}

	bytes := r.bytesOf(b)
	bytes = r.unflipped(bytes, b*sumBlock, int64(len(bytes)))

	if r.hints.isCRC[b] {
		return peer.BlockCRC(bytes)
	}

	return peer.BlockHash(bytes)
}

// noteOverwrite is called before a command changes bytes. A log must not begin beside hints from a time without one.
func (c *Cluster) noteOverwrite(r *simReplica, cmd *peer.Command) {
	h := &r.hints

	switch {
	case cmd.OfMemoryVolume || cmd.Volatile:
		h.hasLog = false
	case !h.hasLog && c.hasDurableChecksums() && (len(h.outdated) == 0 || h.areHintsDurable):
		h.hasLog = true
		clear(h.unflushed)
	}

	for b, end := blocksIn(cmd.Off, cmd.Len); b < end; b++ {
		if _, has := h.unflushed[b]; !has && c.plan.rot {
			h.unflushed[b] = r.storedSum(b)
		}

		delete(h.outdated, b)
		h.isCRC[b] = !c.hasDurableChecksums()
	}
}

// noteWriteFlushed is called when the flush of a write has ended, even if it has failed.
func (c *Cluster) noteWriteFlushed(r *simReplica, cmd *peer.Command) {
	for b, end := blocksIn(cmd.Off, cmd.Len); b < end && c.keepsLog(r); b++ {
		delete(r.hints.unflushed, b)
	}
}

// loseChecksums is called when the node's process ends, before its disks lose data. A flush has no order, so a block
// keeps its former checksum or its new one, whatever becomes of its bytes.
func (n *node) loseChecksums(power bool) {
	c := n.c

	for _, p := range n.pools {
		for _, v := range c.volIDs {
			r := p.replicas[v]
			if r == nil {
				continue
			}

			h := &r.hints
			h.areHintsDurable = c.keepsLog(r)

			if !power && !h.areHintsDurable { // The page cache has the checksums, and nobody flushes them.
				continue
			}

			for _, b := range slices.Sorted(maps.Keys(h.unflushed)) {
				hint := h.unflushed[b]
				if c.w.Rand.Chance(0.3) {
					hint = r.storedSum(b)
				}

				h.outdated[b] = hint
			}

			clear(h.unflushed)
		}
	}
}

// checkBlock says how a block relates to its stored checksum.
func (r *simReplica) checkBlock(b int64) peer.BlockCheck {
	check := peer.CheckOf(r.bytesOf(b))
	check.Stored = r.storedSum(b)

	isKnownCorrupt := slices.ContainsFunc(r.flippedBlocksIn(b*sumBlock, sumBlock), func(k int64) bool {
		return !r.flips.blocks[k].isMasked && !r.flips.blocks[k].sumIsHint
	})

	switch {
	case check.Matches(check.Stored):
	case isKnownCorrupt:
		check.State = peer.BlockCorrupt
	default:
		check.State = peer.BlockSuspect
	}

	return check
}

// hasOutdatedSum tells whether some block of a range differs from a checksum that a crash has left.
func (r *simReplica) hasOutdatedSum(off, n int64) bool {
	for b, end := blocksIn(off, n); b < end && len(r.hints.outdated) > 0; b++ {
		if _, isHint := r.hints.outdated[b]; isHint && r.checkBlock(b).IsSuspect() {
			return true
		}
	}

	return false
}

// noteRead is called when somebody gets the bytes of a range.
func (c *Cluster) noteRead(r *simReplica, off, n int64) {
	if !c.isPlanted(BreakServedSuspect) {
		c.acceptSuspects(r, off, n)
	}
}

// acceptSuspects durably gives the blocks of a range the checksums of their bytes. In the last power cuts of a rot run
// that makes rot valid, too.
func (c *Cluster) acceptSuspects(r *simReplica, off, n int64) {
	for b, end := blocksIn(off, n); b < end && len(r.hints.outdated) > 0; b++ {
		delete(r.hints.outdated, b)
	}

	if !c.isRotCovered {
		return
	}

	for _, b := range r.flippedBlocksIn(off, n) {
		if r.flips.blocks[b].sumIsHint {
			delete(r.flips.blocks, b)
		}
	}
}

// persistChecksums prepares a region for the clearing of its bit. It returns false if the region has to stay active,
// because an absent replica may have a better version of a suspect block.
func (r *simReplica) persistChecksums(c *Cluster, g uint32) bool {
	off := int64(g) * r.spec.Region
	n := min(r.spec.Region, r.spec.Size-off)

	hasSuspects := r.hasOutdatedSum(off, n) || c.isRotCovered && r.hasFlipIn(off, n)
	if hasSuspects && slices.ContainsFunc(r.outOfSync.Others(), func(e peer.OtherReplica) bool { return e.Absent }) {
		c.stats[statClearRefused]++
		return false
	}

	c.acceptSuspects(r, off, n)
	for b, end := blocksIn(off, n); b < end; b++ {
		delete(r.hints.unflushed, b)
	}

	return true
}

// checkBlocks answers peer.CheckBlocks.
func (c *Cluster) checkBlocks(r *simReplica, cmd *peer.Command) *peer.BlockChecks {
	checks := &peer.BlockChecks{AreHintsDurable: r.hints.areHintsDurable}

	switch c.planted {
	case BreakOlderVersion:
		checks.AreHintsDurable = true
	case BreakJoinerCorrects:
		checks.AreHintsDurable = false
	}

	for b, end := blocksIn(cmd.Off, cmd.Len); b < end; b++ {
		check := r.checkBlock(b)
		if c.isPlanted(BreakSuspects) {
			check = peer.CheckOf(r.bytesOf(b))
		}

		checks.Blocks = append(checks.Blocks, check)
	}

	return checks
}

// matchesStoredSums tells whether a write or a zeroing of whole blocks has the bytes that their checksums describe.
func (r *simReplica) matchesStoredSums(cmd *peer.Command) bool {
	data := cmd.Data
	if cmd.Kind == peer.Zero {
		data = make([]byte, cmd.Len)
	}

	for at := int64(0); at < cmd.Len; at += sumBlock {
		if !peer.CheckOf(data[at:min(at+sumBlock, cmd.Len)]).Matches(r.storedSum((cmd.Off + at) / sumBlock)) {
			return false
		}
	}

	return true
}
