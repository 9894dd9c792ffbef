package replica

import (
	"cmp"
	"errors"
	"fmt"
	"iter"
	"sync"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/replication/peer"
	"github.com/pmsapp/pmsapp/replication/replica/vfs"
)

// This file implements copy-on-write for clones: writes that cannot simply overwrite bytes, because some of these are
// still in the source. DESIGN.md, "Clones", argues why the order of the steps is right.

// parallelReads is how many writes of a batch read from the source at the same time.
const parallelReads = 8

// beginRound moves writes from x.waiting to x.round, and returns the chunks that they have to claim. If several write
// to the same unallocated chunk, the first one allocates it, and the others wait for the next round.
func (r *replica) beginRound(x *writeBatch) (claimed []chunkRange) {
	waiting := x.waiting
	x.round, x.waiting = x.round[:0], waiting[:0]

	for _, w := range waiting {
		if !r.readsSource(w.c) {
			x.round = append(x.round, w)
			continue
		}

		chunks := chunksTouched(w.c.Off, w.c.Len)
		if w.c.Kind == peer.Flatten {
			off, end := r.nextFlattenRange(w)
			chunks = chunksTouched(off, end-off)
		}

		if !r.allocation.isAllocated(chunks) && chunks.touches(claimed) {
			x.waiting = append(x.waiting, w)
		} else {
			x.round, claimed = append(x.round, w), append(claimed, chunks)
		}
	}

	return claimed
}

// copyChunks pads the writes of a round with bytes from the source, and writes those parts to the data file that nobody
// reads there yet. Their checksums have to be as durable as they are before the chunks are allocated.
func (r *replica) copyChunks(x *writeBatch) {
	r.readChunks(x)
	r.writeHiddenParts(x)

	for _, p := range x.hiddenParts() {
		r.noteChecksums(p.off, p.n, p.data)
	}
}

// readChunks calls readChunksOf concurrently for the writes of a round that need it.
func (r *replica) readChunks(x *writeBatch) {
	var list []*batchedWrite
	for _, w := range x.round {
		if w.needs.chunks && w.err == nil {
			list = append(list, w)
		}
	}

	work := func(first int) {
		for i := first; i < len(list); i += parallelReads {
			list[i].err = r.readChunksOf(list[i])
		}
	}

	var others sync.WaitGroup
	for first := 1; first < min(len(list), parallelReads); first++ {
		others.Go(func() { work(first) })
	}
	work(0)
	others.Wait()
}

// readChunksOf reads from the source what a write does not cover of its chunks.
func (r *replica) readChunksOf(w *batchedWrite) (err error) {
	if w.c.Kind == peer.Flatten {
		w.chunks, err = r.readUnallocated(r.nextFlattenRange(w))
	} else {
		w.chunks, err = r.widen(w.c)
	}
	if err == nil {
		w.chunks.sortParts(r.allocation)
	}

	return err
}

// writeHiddenParts writes all hidden parts of a round together, so that the new units which they cover need no zeroing.
func (r *replica) writeHiddenParts(x *writeBatch) {
	var ios []vfs.IO
	var owners []*batchedWrite
	for w, p := range x.hiddenParts() {
		if p.data == nil {
			w.err = diskError("writing", r.store(p.off, p.n, nil))
			continue
		}

		r.cache.BeginWrite(r.number, p.off, p.n)
		ios, owners = append(ios, vfs.IO{Off: p.off, Data: p.data}), append(owners, w)
	}

	units := vfs.FillNewUnits(r.data, r.aioQueues(), ios, false)
	defer units.Release()

	units.Attach(ios)
	vfs.DoBatch(r.data, r.aioQueues(), ios)

	for i, io := range ios {
		r.cache.EndWrite(r.number, io.Off, int64(len(io.Data)))
		owners[i].err = cmp.Or(owners[i].err, diskError("writing", io.Err))
	}
}

// hiddenParts returns the hidden parts of the round's writes. It leaves out the rest of a write once that has failed.
func (x *writeBatch) hiddenParts() iter.Seq2[*batchedWrite, widenedPart] {
	return func(yield func(*batchedWrite, widenedPart) bool) {
		for _, w := range x.round {
			for i := 0; w.hasHiddenParts() && i < len(w.chunks.hidden); i++ {
				if !yield(w, w.chunks.hidden[i]) {
					return
				}
			}
		}
	}
}

// writeVisibleParts writes the parts of a widened write that lie in the clone's own data.
func (r *replica) writeVisibleParts(w *widenedWrite) error {
	for _, p := range w.visible {
		if err := r.write(p.off, p.n, p.data, false); err != nil {
			return diskError("writing", err)
		}
	}

	return nil
}

// prepareAllocation durably updates the bad-block list for the chunks that a round has copied.
// It returns the chunks whose bits are to be set. If the list is too full for a write, only that write fails.
func (r *replica) prepareAllocation(x *writeBatch) (chunks []chunkRange, err error) {
	for _, w := range x.round {
		if !w.hasHiddenParts() {
			continue
		}

		off, end := w.chunks.off, w.chunks.end
		if w.c.Kind == peer.Zero {
			r.freeEmptyEnds(off, end-off)
		}

		switch err := r.allocation.setBadBlocks(off, end, w.chunks.lost); {
		case err == nil:
			chunks = append(chunks, chunksTouched(off, end-off))
		case errors.Is(err, errTooManyBadBlocks):
			w.err = brokenError(err)
		default:
			return nil, err
		}
	}

	return chunks, nil
}

// endCopyOnWrite frees what a write has copied in a round, whose chunks are still claimed. It reports whether the write
// needs another round.
func (r *replica) endCopyOnWrite(w *batchedWrite) (isUnfinished bool) {
	chunks := w.chunks
	if chunks == nil {
		return false
	}
	chunks.free()
	w.chunks = nil

	if w.err != nil {
		r.allocation.abandoned.Add(1)
	}

	return w.err == nil && w.c.Kind == peer.Flatten && r.advanceFlatten(w, chunks)
}

// widenedWrite is a write to a clone, padded to whole chunks and blocks with bytes from the clone's source.
type widenedWrite struct {
	off, end int64
	parts    []widenedPart // in ascending order
	lost     []int64       // the blocks that could not be read in the source, by their index

	// These have the bytes of parts. The hidden ones are whole blocks that are still read from the source.
	hidden, visible []widenedPart
}

type widenedPart struct {
	off, n int64
	data   []byte // nil: zeros
	copied bool   // data belongs to the write
}

// sortParts cuts the parts into hidden and visible ones. Chunks that have got only zeros from the source become holes,
// so that they take no space.
func (w *widenedWrite) sortParts(o *allocationBitmap) {
	for _, p := range w.parts {
		for at, end := p.off, p.off+p.n; at < end; {
			to, isVisible := o.runEnd(at, end)
			if isVisible {
				w.visible = append(w.visible, p.slice(at, to))
			} else {
				w.hidden = p.slice(at, to).appendSparse(w.hidden)
			}
			at = to
		}
	}
}

func (p widenedPart) slice(off, end int64) widenedPart {
	if p.data != nil {
		p.data = p.data[off-p.off : end-p.off]
	}
	p.off, p.n = off, end-off

	return p
}

// appendSparse appends a part to a list. If it has bytes from the source, each run of all-zero chunks gets no data.
func (p widenedPart) appendSparse(list []widenedPart) []widenedPart {
	if !p.copied {
		return append(list, p)
	}

	end := p.off + p.n
	isZero := func(at int64) bool { return block.IsZero(p.slice(at, min(end, at+peer.CloneChunk)).data) }
	for at := p.off; at < end; {
		to, zeros := min(end, at+peer.CloneChunk), isZero(at)
		for to < end && isZero(to) == zeros {
			to = min(end, to+peer.CloneChunk)
		}

		run := p.slice(at, to)
		if zeros {
			run.data = nil
		}
		list, at = append(list, run), to
	}

	return list
}

func (w *widenedWrite) free() {
	for _, p := range w.parts {
		if p.copied {
			block.Put(p.data)
		}
	}
}

// widen pads a write to whole chunks: it reads the bytes that the write does not cover from the clone's source. Only
// the first and the last chunk can need such bytes.
func (r *replica) widen(c *peer.Call) (*widenedWrite, error) {
	o, end := r.allocation, c.Off+c.Len
	w := &widenedWrite{}
	w.off, w.end = o.widenedRange(c.Off, end)
	from, to := c.Off, end // the part that needs nothing from the source
	if w.off < c.Off {
		from = min((c.Off/peer.CloneChunk+1)*peer.CloneChunk, w.end)
		if err := r.addEdgeChunk(w, c, w.off, from); err != nil {
			return w, err
		}
	}
	if w.end > end && from < w.end {
		to = max(from, (end-1)/peer.CloneChunk*peer.CloneChunk)
	}
	if from < to {
		p := widenedPart{off: from, n: to - from}
		if c.Kind == peer.Write {
			p.data = c.Data[from-c.Off : to-c.Off]
		}
		w.parts = append(w.parts, p)
	}
	if w.end > end && from < w.end {
		return w, r.addEdgeChunk(w, c, to, w.end)
	}
	return w, nil
}

// widenedRange returns the range that has to be written so that a write from off to end leaves no chunk partly
// allocated, and no block partly in the source.
func (o *allocationBitmap) widenedRange(off, end int64) (from, to int64) {
	from, to = off, end
	x := chunksTouched(off, end-off)
	if !o.isAllocated(chunkRange{x.first, x.first}) {
		from = x.first * peer.CloneChunk
	} else if at := o.firstBadBlock(off, off+1); at >= 0 {
		from = at
	}
	if !o.isAllocated(chunkRange{x.last, x.last}) {
		to = (x.last + 1) * peer.CloneChunk
	} else if at := o.firstBadBlock(end-1, end); at >= 0 {
		to = at + sumBlock
	}
	return from, min(to, o.size)
}

// addEdgeChunk adds to w the part from off to end, which lies within one chunk. Some bytes of the part come from the
// write c, and the others from the source.
func (r *replica) addEdgeChunk(w *widenedWrite, c *peer.Call, off, end int64) error {
	b := block.Get(int(end - off))
	w.parts = append(w.parts, widenedPart{off: off, n: end - off, data: b, copied: true})
	from, to := max(off, c.Off), min(end, c.Off+c.Len)
	lost, err := r.copySource(b, off) // with a single read, although the write replaces some of it
	if err != nil {
		return err
	}
	for _, k := range lost {
		switch first, next := max(k*sumBlock, off), min((k+1)*sumBlock, end); {
		case next <= from || first >= to:
			w.lost = append(w.lost, k)
		case first < from || next > to:
			return fmt.Errorf("a part of a block is written whose other part cannot be read: %w", peer.ErrMedium)
		}
	}
	if c.Kind == peer.Write {
		copy(b[from-off:], c.Data[from-c.Off:to-c.Off])
	} else {
		clear(b[from-off : to-off])
	}
	return nil
}

// copySource reads a range of the clone's source into b. It returns the indexes of the blocks that are unreadable, and
// fills these blocks with zeros in b.
func (r *replica) copySource(b []byte, off int64) (lost []int64, err error) {
	err = r.readSource(b, off, sourceReader.ReadAt)
	if !errors.Is(err, peer.ErrMedium) {
		return nil, err
	}
	for len(b) > 0 {
		part := b[:min(int64(len(b)), sumBlock-off%sumBlock)]
		err := r.readSource(part, off, sourceReader.ReadAt)
		if errors.Is(err, peer.ErrMedium) {
			clear(part)
			lost = append(lost, off/sumBlock)
		} else if err != nil {
			return nil, err
		}
		b, off = b[len(part):], off+int64(len(part))
	}
	return lost, nil
}
