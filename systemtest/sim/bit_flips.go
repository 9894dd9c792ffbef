package sim

import (
	"bytes"
	"slices"

	"github.com/pmsapp/pmsapp/internal/catalog"
)

// bitFlips has the blocks of a replica in which bits have flipped. A checksum mismatch normally proves such corruption
// (invariant 16). In a region that was active when the process ended, a wrong checksum is only a hint, because the
// cause may also be an unfinished write.
type bitFlips struct {
	blocks map[int64]*bitFlip
}

// bitFlip is a flipped bit.
type bitFlip struct {
	before, after []byte // the sector before and after the flip
	at            int64  // the sector's offset in the volume
	sumIsHint     bool   // the block's checksum is only a hint
	// isMasked is true if the block was overwritten in memory only. Reads do not see the flipped bit then. But it is
	// still on the media, and a power loss may bring it back.
	isMasked bool
	// isRepairable says that a durable checksum proves the corruption, so no snapshot may keep it.
	isRepairable bool
}

func newBitFlips() bitFlips {
	return bitFlips{blocks: map[int64]*bitFlip{}}
}

// flipBits flips bits in blocks of an in-sync replica on the node, if the volume has other members. Only one replica
// of a volume has flipped bits at a time, so that no block loses its only good copy.
func (c *Cluster) flipBits(n *node) {
	for _, p := range n.pools {
		vol := c.w.Rand.Intn(len(c.volIDs))
		v, r := c.committedVolume(vol), p.replicas[c.volIDs[vol]]
		if v == nil || r == nil || !isMemberPool(v, p.id) || len(v.InSync) < 2 || c.otherReplicaHasFlips(v, r) ||
			c.hasJoiningReplica() {
			continue
		}
		for _, w := range r.writing {
			if w > 0 {
				return // a flush may have read the bytes already
			}
		}
		for range 1 + c.w.Rand.Intn(4) {
			b := int64(c.plan.hot[c.w.Rand.Intn(len(c.plan.hot))] + c.w.Rand.Intn(4))
			at := b*blockSize + 512*int64(c.w.Rand.Intn(blockSize/512))
			if b*blockSize >= v.Size || r.flips.blocks[b] != nil {
				continue
			}
			c.flipBit(r, at)
			c.trace(n.host, "block %d of volume %d: a bit flips", b, vol)
		}
		// If all processes end now, the checksums of the marked regions are only hints.
		if len(r.intentBits) > 0 && c.w.Rand.Chance(0.3) {
			for _, x := range c.nodes {
				c.crash(x, c.w.Rand.Chance(0.3))
			}
			return
		}
	}
}

// flipBit flips one bit in the sector at an offset.
func (c *Cluster) flipBit(r *simReplica, at int64) {
	f := &bitFlip{at: at, before: slices.Clone(r.data.Read(at, 512))}
	f.after = slices.Clone(f.before)
	f.after[c.w.Rand.Intn(512)] ^= 1 << c.w.Rand.Intn(8)

	r.flips.blocks[at/blockSize] = f
	r.setBytes(at, f.after)
	c.stats["bits that were flipped"]++
}

// otherReplicaHasFlips tells whether another replica of the volume has flipped bits.
func (c *Cluster) otherReplicaHasFlips(v *catalog.Volume, but *simReplica) bool {
	for _, n := range c.nodes {
		for _, p := range n.pools {
			if r := p.replicas[v.ID]; r != nil && r != but && len(r.flips.blocks) > 0 {
				return true
			}
		}
	}
	return false
}

// setBytes changes bytes in memory and on the media directly, without a write.
func (r *simReplica) setBytes(at int64, b []byte) {
	r.data.CorruptMedia(at, b, true)
}

// flippedBlocksIn returns the flipped blocks in a range.
func (r *simReplica) flippedBlocksIn(off, n int64) (out []int64) {
	for b := range r.flips.blocks {
		if b*blockSize < off+n && off < (b+1)*blockSize {
			out = append(out, b)
		}
	}
	slices.Sort(out)
	return out
}

// undoFlips restores the blocks that still have a flipped bit, and forgets all of them.
func (r *simReplica) undoFlips(blocks []int64) {
	for _, b := range blocks {
		f := r.flips.blocks[b]
		if bytes.Equal(r.data.Read(f.at, 512), f.after) {
			r.setBytes(f.at, f.before)
		} else if r.isFlipOnMedia(f) {
			r.data.CorruptMedia(f.at, f.before, false)
		}
		delete(r.flips.blocks, b)
	}
}

// isFlipOnMedia tells whether the flipped bit is still on the media.
func (r *simReplica) isFlipOnMedia(f *bitFlip) bool {
	return bytes.Equal(r.data.Durable(f.at, 512), f.after)
}

// demoteChecksumsToHints is called when the process ends. From then on the checksums of active regions are only hints,
// unless the process has stopped in order.
func (n *node) demoteChecksumsToHints() {
	for _, p := range n.pools {
		for _, r := range p.replicas {
			for b, f := range r.flips.blocks {
				if g := uint32(b * blockSize / r.spec.Region); r.intentBits[g] != 0 && !r.outOfSync.KnowsWritten(g) {
					f.sumIsHint = true
				}
			}
		}
	}
}

// failsChecksum tells whether a read fails with a medium error because of a wrong checksum. If proved is true,
// checksums that are only hints count, too.
func (r *simReplica) failsChecksum(c *Cluster, off, n int64, proved bool) bool {
	if proved && r.hasOutdatedSum(off, n) {
		return true
	}
	bad := slices.DeleteFunc(r.flippedBlocksIn(off, n), func(b int64) bool { return r.flips.blocks[b].isMasked })
	if len(bad) == 0 || c.isPlanted(BreakSums) {
		return false
	}
	var void []int64
	for _, b := range bad {
		if !r.flips.blocks[b].sumIsHint {
			return true
		}
		void = append(void, b)
	}
	switch {
	case proved && c.isPlanted(BreakHints):
	case proved:
		c.stats["reads that a hint refused"]++
		return true
	case c.isRotCovered:
	default:
		// The caller reads a sole member that was not compared with others, so nobody could notice the corruption. The
		// simulation does not cover that case, and repairs the block.
		r.undoFlips(void)
	}
	return false
}

// noteWritten is called when a command has written a range, either durably or only in memory (volatile).
func (r *simReplica) noteWritten(off, n int64, volatile bool) {
	for _, b := range r.flippedBlocksIn(off, n) {
		switch {
		case b*blockSize < off || (b+1)*blockSize > off+n:
		case volatile:
			r.flips.blocks[b].isMasked = true
		default:
			delete(r.flips.blocks, b)
		}
	}
}

// noteFlushed is called after a successful flush. It forgets the flips that the flush has overwritten.
func (r *simReplica) noteFlushed() {
	for b, f := range r.flips.blocks {
		if f.isMasked && !r.isFlipOnMedia(f) {
			delete(r.flips.blocks, b)
		}
	}
}

// unmaskFlips is called when reads see the content of the media again. Flips that were hidden by newer data in memory
// come back. The checksum may be from before or after the lost writes, and matches the flipped bytes in neither case.
// But the region is active, so the checksum is only a hint.
func (r *simReplica) unmaskFlips() {
	r.noteFlushed()
	for _, f := range r.flips.blocks {
		f.sumIsHint = f.sumIsHint || f.isMasked
		f.isMasked = false
	}
}

// noteRegionClean is called when a region has become clean. From then on its checksums are trusted as they are, so
// blocks whose flip was only hinted at are restored.
func (r *simReplica) noteRegionClean(region uint32) {
	for _, b := range r.flippedBlocksIn(int64(region)*r.spec.Region, r.spec.Region) {
		if r.flips.blocks[b].sumIsHint {
			r.undoFlips([]int64{b})
		}
	}
}

// undoAllFlips restores all flipped bits when the faults end.
func (c *Cluster) undoAllFlips() {
	for _, n := range c.nodes {
		for _, p := range n.pools {
			for _, r := range p.replicas {
				r.undoFlips(r.flippedBlocksIn(0, r.spec.Size))
			}
		}
	}
}

// uncorruptedBytes returns the durable bytes of a range as if no bit had flipped.
func (r *simReplica) uncorruptedBytes(off, n int64) []byte {
	return r.unflipped(r.data.Durable(off, n), off, n)
}

// sameUncorruptedBytes tells whether uncorruptedBytes returns the same bytes for two replicas. It is called very often,
// so it copies them only where a bit has flipped.
func (r *simReplica) sameUncorruptedBytes(o *simReplica, off, n int64) bool {
	if len(r.flippedBlocksIn(off, n)) == 0 && len(o.flippedBlocksIn(off, n)) == 0 {
		return r.data.SameDurable(o.data, off, n)
	}
	return bytes.Equal(r.uncorruptedBytes(off, n), o.uncorruptedBytes(off, n))
}

// unflipped returns the bytes b of a range as if no bit had flipped.
func (r *simReplica) unflipped(b []byte, off, n int64) []byte {
	bad := r.flippedBlocksIn(off, n)
	if len(bad) == 0 {
		return b
	}
	b = slices.Clone(b)
	for _, i := range bad {
		if f := r.flips.blocks[i]; f.at >= off && f.at < off+n && bytes.Equal(b[f.at-off:f.at-off+512], f.after) {
			copy(b[f.at-off:], f.before)
		}
	}
	return b
}

// hasRevertedReplica tells whether the pool of any replica of the volume was reverted to an earlier state.
func (c *Cluster) hasRevertedReplica(vol int) bool {
	for t := range c.revertedMembers {
		if t.vol == vol {
			return true
		}
	}
	return false
}
