package sim

import (
	"slices"

	"github.com/pmsapp/pmsapp/replication/peer"
)

// These faults are planted in the comparison by digests, and in the record of the blocks that were written.
const (
	BreakChunkDigest   PlantedFault = "13: the digest of a chunk covers only its first block"
	BreakBlockDigests  PlantedFault = "15: the last block of a range always has the same digest"
	BreakWrittenBlocks PlantedFault = "12: a write to an active region is not noted among its written blocks"
	BreakCrashedBlocks PlantedFault = "12: after a crash, no block of an active region counts as written"
	BreakLastRun       PlantedFault = "15: a joiner's stop record is trusted, although it may be from an earlier stop"
)

func digestFaults() []PlantedFault {
	return []PlantedFault{BreakChunkDigest, BreakBlockDigests, BreakWrittenBlocks, BreakCrashedBlocks, BreakLastRun}
}

// These statistics show that runs compare by digests. A test fails if one of them stays 0.
const (
	statDigests      = "ranges that were compared by digests"
	statMissedBlocks = "missed blocks that replicas have named"
	statOrderlyStops = "processes that have left their written blocks to the next one"
)

// digestsOf answers peer.Digests.
func (c *Cluster) digestsOf(r *simReplica, cmd *peer.Command) []peer.Digest {
	c.stats[statDigests]++
	b := r.data.Read(cmd.Off, cmd.Len)
	if c.isPlanted(BreakChunkDigest) && cmd.Grain >= cmd.Len {
		b = b[:blockSize]
	}
	list := peer.DigestsOf(b, cmd.Grain)
	if c.isPlanted(BreakBlockDigests) && len(list) > 1 {
		list[len(list)-1] = peer.Digest{}
	}
	return list
}

// forgetWrittenBlocks is called when the node's process ends. Every other process whose machine stays up has stopped
// in order, so its replicas keep what they know about the written blocks, unless a write was under way.
func (n *node) forgetWrittenBlocks(power bool) {
	n.stops++
	isOrderly := !power && n.stops%2 == 0 &&
		!slices.ContainsFunc(n.pools, func(p *simPool) bool { return p.running > 0 })
	if isOrderly {
		n.c.stats[statOrderlyStops]++
	}
	for _, p := range n.pools {
		for _, r := range p.replicas {
			switch {
			case isOrderly:
				r.outOfSync.NoteStop(r.intentBits)
			case n.c.isPlanted(BreakCrashedBlocks):
				r.outOfSync.NoteCrash(nil)
			default:
				r.outOfSync.NoteCrash(r.intentBits)
			}
		}
	}
}
