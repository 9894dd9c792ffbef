package mirror

import (
	"iter"
	"math/bits"

	"github.com/pmsapp/pmsapp/replication/peer"
)

// This file finds out by digests in which blocks of a chunk the replicas differ, so that only these blocks are read and
// sent. Resyncs and reconciliations both use it. DESIGN.md, "Comparing by digests", has the argument.

// compareStage says what the replicas are asked about a chunk.
type compareStage uint8

const (
	askingBytes        compareStage = iota // the bytes of the blocks that are not known to be equal
	askingChunkDigest                      // one digest for all of the chunk
	askingBlockDigests                     // a digest for each block
)

// comparison is the part of a chunkCopy that finds the blocks in which the replicas differ.
type comparison struct {
	stage   compareStage
	digests [maxSlots][]peer.Digest // the answers in the present stage, by slot
	// The field narrowed says that all replicas have sent the digests of the blocks. The field equal then has a bit for
	// each block of compareBlockSize in which they agree. A chunk has at most 64 blocks.
	narrowed bool
	equal    uint64
}

// beginComparison asks the replicas in the set among about a chunk. Each stage reads the chunk from the disks again, so
// the digest of the whole chunk is left out if the parameter likelyDiffers is set.
func (c *Core) beginComparison(k *chunkCopy, among slotMask, likelyDiffers bool) {
	k.comparison = comparison{}
	switch {
	case among.isSingle():
	case likelyDiffers || k.len <= c.compareBlockSize():
		k.stage = askingBlockDigests
	default:
		k.stage = askingChunkDigest
	}
	c.readCopies(k, among)
}

// digestsAnswered is called when the replicas in the set among have answered a stage that asks for digests. It ends the
// copy if they are equal. Otherwise it begins the next stage, which in the end reads from the replicas in the set from.
// If a replica has sent no digests, nothing is known to be equal, and the whole chunk is read.
func (c *Core) digestsAnswered(k *chunkCopy, among, from slotMask) {
	isComplete := k.read&among == among
	for i, list := range k.digests {
		isComplete = isComplete && (!among.has(i) || int64(len(list)) == (k.len-1)/c.digestGrain(k)+1)
	}
	k.read = 0
	if isComplete {
		differing := k.differingDigests(among)
		if k.kind == resyncing && k.len == c.t.Chunk {
			k.rs.lastChunkEqual = differing == 0
		}
		switch {
		case differing == 0:
			c.copyDone(k, nil)
			return
		case k.stage == askingChunkDigest:
			k.stage = askingBlockDigests
			c.readCopies(k, among)
			return
		}
		k.narrowed, k.equal = true, ^differing
	}
	k.stage = askingBytes
	c.readCopies(k, from&^k.readFailed)
}

// differingDigests returns a bit for each digest in which some replicas of the set among differ.
func (k *comparison) differingDigests(among slotMask) (differing uint64) {
	first := k.digests[lowestSlot(among)]
	for i, other := range k.digests {
		if !among.has(i) {
			continue
		}
		for b := range first {
			if other[b] != first[b] {
				differing |= 1 << b
			}
		}
	}
	return differing
}

// digestGrain returns how many bytes each digest covers in the present stage.
func (c *Core) digestGrain(k *chunkCopy) int64 {
	if k.stage == askingChunkDigest {
		return maxChunk
	}
	return c.compareBlockSize()
}

// isEqualAt tells whether the digests have shown that the replicas are equal in the block at an offset of the chunk.
func (k *comparison) isEqualAt(at, step int64) bool { return k.equal&(1<<(at/step)) != 0 }

// unequalRuns yields the beginning and the end, as offsets in the chunk, of each run of blocks that are not known to be
// equal. The parameter step is the length of a block.
func (k *chunkCopy) unequalRuns(step int64) iter.Seq2[int64, int64] {
	return func(yield func(from, to int64) bool) {
		for b := 0; ; {
			b += bits.TrailingZeros64(^(k.equal >> b))
			from := int64(b) * step
			if b >= 64 || from >= k.len {
				return
			}
			b += bits.TrailingZeros64(k.equal >> b)
			if !yield(from, min(int64(b)*step, k.len)) {
				return
			}
		}
	}
}
