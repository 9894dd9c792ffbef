package sim

import (
	"hash/crc32"
	"maps"
	"slices"

	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// checksumHints models the checksums that a power cut takes from a replica. A block that was written shortly before
// then differs from its stored checksum, just as a block with a flipped bit does.
type checksumHints struct {
	unflushed map[int64]uint32 // for each block whose new checksum is not durable: the durable one
	outdated  map[int64]uint32 // for each block whose checksum a power cut has taken: the hint
	read      map[int64]bool   // the blocks with hints that somebody has read
	seqs      map[uint32]peer.Seq
	inSync    map[ids.ID]bool // by Birth: the replicas that have left with all acknowledged writes
}

func newChecksumHints() checksumHints {
	return checksumHints{unflushed: map[int64]uint32{}, outdated: map[int64]uint32{}, read: map[int64]bool{},
		inSync: map[ids.ID]bool{}}
}

func blockSum(b []byte) uint32 { return crc32.Checksum(b, crc32.MakeTable(crc32.Castagnoli)) }

// sumBlock is the length of a block in this file. It has one checksum, and several of the hosts' blocks.
const sumBlock = peer.CheckedBlock

func blocksIn(off, n int64) (first, end int64) {
	return off / sumBlock, (off + n + sumBlock - 1) / sumBlock
}

// sumsOf returns the checksum of a block, and the one that it would have if no bit had flipped.
func (r *simReplica) sumsOf(b int64) (sum, unflipped uint32) {
	off := b * sumBlock
	n := min(sumBlock, r.spec.Size-off)
	bytes := r.data.Read(off, n)

	return blockSum(bytes), blockSum(r.unflipped(bytes, off, n))
}

// noteOverwrite is called before a command changes bytes.
func (r *simReplica) noteOverwrite(c *Cluster, off, n int64) {
	if !c.plan.losesChecksums {
		return
	}

	h := &r.hints
	for b, end := blocksIn(off, n); b < end; b++ {
		h.endHint(b)

		if _, has := h.unflushed[b]; !has {
			_, h.unflushed[b] = r.sumsOf(b)
		}
	}
}

// endHint gives a block a current checksum. The hint stays on the disk until the next flush.
func (h *checksumHints) endHint(b int64) {
	if hint, has := h.outdated[b]; has {
		h.unflushed[b] = hint
	}

	delete(h.outdated, b)
	delete(h.read, b)
}

// loseChecksums is called when the node's process ends. A power cut takes most unflushed checksums.
func (n *node) loseChecksums(power bool) {
	for _, p := range n.pools {
		for _, r := range p.replicas {
			h := &r.hints

			for b, sum := range h.unflushed {
				if power && (b+int64(n.stops))%3 != 0 {
					h.outdated[b] = sum
				}
			}
			if power {
				clear(h.unflushed)
			}

			h.seqs = maps.Clone(r.intentBits)
			clear(h.read)
			clear(h.inSync)
		}
	}
}

// checkBlock says how a block relates to its stored checksum.
func (r *simReplica) checkBlock(b int64) peer.BlockCheck {
	var check peer.BlockCheck
	check.Hash, check.Stored = r.sumsOf(b)
	check.CRC = check.Hash

	hint, isHint := r.hints.outdated[b]
	if isHint {
		check.Stored = hint
	}

	isKnownCorrupt := slices.ContainsFunc(r.flippedBlocksIn(b*sumBlock, sumBlock), func(k int64) bool {
		return !r.flips.blocks[k].isMasked && !r.flips.blocks[k].sumIsHint
	})

	switch {
	case check.Hash == check.Stored:
	case isKnownCorrupt:
		check.State = peer.BlockCorrupt
	default:
		check.State = peer.BlockSuspect
	}

	return check
}

// hasOutdatedSum tells whether some block of a range differs from a checksum that a power cut has left.
func (r *simReplica) hasOutdatedSum(off, n int64) bool {
	for b, end := blocksIn(off, n); b < end && len(r.hints.outdated) > 0; b++ {
		if _, isHint := r.hints.outdated[b]; isHint && r.checkBlock(b).IsSuspect() {
			return true
		}
	}

	return false
}

// noteRead is called when somebody gets the bytes of a range.
func (r *simReplica) noteRead(off, n int64) {
	for b, end := blocksIn(off, n); b < end && len(r.hints.outdated) > 0; b++ {
		if _, isHint := r.hints.outdated[b]; isHint {
			r.hints.read[b] = true
		}
	}
}

// acceptSuspects gives the blocks of a range the checksums of their bytes.
func (r *simReplica) acceptSuspects(off, n int64) {
	for b, end := blocksIn(off, n); b < end && len(r.hints.outdated) > 0; b++ {
		r.hints.endHint(b)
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

	r.acceptSuspects(off, n)
	for b, end := blocksIn(off, n); b < end; b++ {
		delete(r.hints.unflushed, b)
	}

	return true
}

// noteLeavers is called before a SetOthers takes effect.
func (r *simReplica) noteLeavers(list []peer.OtherReplica) {
	inSync := map[ids.ID]bool{}

	for _, e := range list {
		wasPresent := slices.ContainsFunc(r.outOfSync.Others(), func(x peer.OtherReplica) bool {
			return x.ID.Birth == e.ID.Birth && !x.Absent
		})

		if e.Absent && !e.All && (wasPresent && e.FirstMissed != 0 || r.hints.inSync[e.ID.Birth]) {
			inSync[e.ID.Birth] = true
		}
	}

	r.hints.inSync = inSync
}

// checkBlocks answers peer.CheckBlocks.
func (c *Cluster) checkBlocks(r *simReplica, cmd *peer.Command) *peer.BlockChecks {
	checks := new(peer.BlockChecks)

	for b, end := blocksIn(cmd.Off, cmd.Len); b < end; b++ {
		check := r.checkBlock(b)
		if c.isPlanted(BreakSuspects) {
			check = peer.BlockCheck{CRC: check.Hash, Hash: check.Hash, Stored: check.Hash}
		}
		checks.Blocks = append(checks.Blocks, check)
	}

	return checks
}

func (c *Cluster) hasDurableSum(n *node, b int64) bool { return true }
