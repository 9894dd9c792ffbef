package replica

import (
	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// This file lets a flatten or a stream take over the holes of a clone without reading or writing them: DESIGN.md,
// "Clones".

// extentFinder is a function like replica.extents.
type extentFinder func(off, end, grain, most int64) ([]peer.Extent, error)

// allocateHoles allocates those chunks of some ranges that are holes in the source, and in which ownData finds nothing
// in the replica's data file. Neither bytes nor checksums change, so the regions need no write-intent bits. Where it
// cannot be found out whether a chunk is a hole, the chunk is left to its first write. It runs step as commitWith does.
func (r *replica) allocateHoles(list []block.Extent, ownData extentFinder, step commitStep) error {
	if r.allocation == nil {
		return step.run()
	}

	var holes []chunkRange
	for _, x := range list {
		holes = append(holes, r.sharedHoles(x.Off, x.End(), r.extents)...)
	}
	if len(holes) == 0 {
		return step.run()
	}

	// A copy-on-write that failed or crashed may have left bytes of an unallocated chunk in the data file, so that file
	// is checked for holes, too. The claim keeps other writes away from these chunks meanwhile.
	defer r.allocation.claim(holes...)()
	var blank []chunkRange
	for _, x := range holes {
		blank = append(blank, r.sharedHoles(x.first*peer.CloneChunk, r.endOf(x), ownData)...)
	}
	if len(blank) == 0 {
		return step.run()
	}

	if err := r.flushAbandonedChunks(); err != nil {
		return err
	}
	for _, x := range blank { // A crash may have left entries.
		if err := r.allocation.setBadBlocks(x.first*peer.CloneChunk, r.endOf(x), nil); err != nil {
			return brokenError(err)
		}
	}
	if err := r.allocateChunks(blank, step); err != nil {
		return brokenError(err)
	}

	r.prober.noteDurable()
	return nil
}

// nonZeroChunks is dataExtents for a short range of whole chunks, without those that have only zeros and their
// checksums. On a block device, the chunks ahead of a stream count as data as soon as it has entered their unit.
func (r *replica) nonZeroChunks(off, end, grain, most int64) (list []peer.Extent, err error) {
	data, err := r.dataExtents(off, end, grain, most)
	if err != nil || len(data) == 0 {
		return data, err
	}

	list, err = r.dataByChecksums(block.Extent{Off: off, Len: end - off})
	if err != nil {
		return nil, err
	}

	for _, x := range block.Subtract(data, list) {
		b := block.Get(int(x.Len))
		if r.data.ReadAt(b, x.Off) != nil || !block.IsZero(b) {
			list = append(list, x)
		}
		block.Put(b)
	}

	return block.Union(list), nil
}

// flushAbandonedChunks makes the zeros of unallocated chunks durable. Only a first write that has not ended with its
// allocation bit can have changed these, in this process or in a former one. The caller has claimed its chunks.
func (r *replica) flushAbandonedChunks() error {
	o := r.allocation

	abandoned := o.abandoned.Load()
	if o.abandonedFlushed.Load() == abandoned {
		return nil
	}

	if err := r.sync(); err != nil {
		return err
	}
	o.abandonedFlushed.Store(abandoned)

	return nil
}

// endOf returns the offset at which a range of chunks ends.
func (r *replica) endOf(x chunkRange) int64 { return min((x.last+1)*peer.CloneChunk, r.spec.Size) }

// sharedHoles returns the whole unallocated chunks between off and end in which the function extents finds no data.
func (r *replica) sharedHoles(off, end int64, extents extentFinder) (out []chunkRange) {
	for at := off; at < end; {
		to, mine := r.allocation.runEnd(at, end)
		// Skip blocks of the bad-block list: they are read from the source, but their chunk is allocated already.
		if !mine && !r.allocation.isAllocated(chunksTouched(at, 1)) {
			if data, err := extents(at, to, peer.CloneChunk, 0); err == nil {
				out = append(out, chunksBetween(data, at, to, r.spec.Size)...)
			}
		}
		at = to
	}
	return out
}

// chunksBetween returns the chunks that lie wholly between off and end, and touch none of the extents. The parameter
// size is the replica's size in bytes; the last chunk may be short.
func chunksBetween(data []peer.Extent, off, end, size int64) (out []chunkRange) {
	for _, x := range append(data, peer.Extent{Off: end}) {
		first, after := (off+peer.CloneChunk-1)/peer.CloneChunk, x.Off/peer.CloneChunk
		if x.Off == size {
			after = (size + peer.CloneChunk - 1) / peer.CloneChunk
		}
		if first < after {
			out = append(out, chunkRange{first, after - 1})
		}
		off = max(off, x.Off+x.Len)
	}
	return out
}
