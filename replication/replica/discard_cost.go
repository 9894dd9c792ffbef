package replica

import (
	"fmt"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/poolspace"
	"github.com/pmsapp/pmsapp/replication/peer"
	"github.com/pmsapp/pmsapp/replication/replica/vfs"
	"github.com/pmsapp/pmsapp/replication/undo"
)

// This file finds out what a discard would cost the pool (DESIGN.md, "Giving space back").

// logOverhead is for how many bytes of saved chunks an undo log takes one more byte, for their entries.
const logOverhead = 32

// readDiscardCost answers an Extents command that has peer.Command.Discard: it returns the parts of the range that a
// discard of that level has to leave out.
func (r *replica) readDiscardCost(c *peer.Call) error {
	kept, err := r.unaffordableExtents(block.Extent{Off: c.Off, Len: c.Len}, c.Discard)
	if err != nil {
		return err
	}

	out := newExtentList(c.Off+c.Len, 0, 0)
	for _, x := range kept {
		out.add(x)
	}

	c.Extents = out.list
	return nil
}

func (r *replica) unaffordableExtents(x block.Extent, level block.Discard) ([]block.Extent, error) {
	if r.snapshots.logs.Load() == nil && r.allocation == nil {
		return nil, nil
	}

	size, free, err := r.disk.Usage(r.dir)
	if err != nil {
		return nil, diskError("measuring the pool", err)
	}

	forNeutral, forGrowth := poolspace.SpaceForDiscards(size, free)
	copied, err := r.copiedByZero(x, forNeutral < 0)
	if err != nil || len(copied) == 0 || level == block.DiscardUnshared {
		return copied, diskError("looking for data", err)
	}

	overhead := block.TotalLen(copied) / logOverhead
	if overhead > forNeutral && level == block.DiscardNeutral {
		return nil, fmt.Errorf("moving discarded data to snapshots: %w", peer.ErrNoSpace)
	}
	if overhead > forNeutral {
		return copied, nil
	}

	unfreed := block.Subtract(copied, r.freedByZero(x))
	growth := overhead + block.TotalLen(unfreed) + 2*r.granule() // Each end may allocate a granule.
	if level == block.DiscardAll && growth <= forGrowth {
		return nil, nil
	}

	return unfreed, nil
}

// copiedByZero returns the parts of a range that cannot be zeroed without copy-on-write, for a snapshot or from the
// source of a clone. If isShort is set, it also looks for chunks that a former process has saved, which takes I/O.
func (r *replica) copiedByZero(x block.Extent, isShort bool) (copied []block.Extent, err error) {
	chunk := int64(undo.Chunk)
	if r.allocation != nil {
		chunk = peer.CloneChunk
	}

	add := func(off int64) {
		lo, hi := max(off/chunk*chunk, x.Off), min((off/chunk+1)*chunk, x.End())
		copied = append(copied, block.Extent{Off: lo, Len: hi - lo})
	}

	if r.allocation != nil {
		from, to := r.allocation.widenedRange(x.Off, x.End())
		if from < x.Off {
			add(x.Off)
		}
		if to > x.End() {
			add(x.End() - 1)
		}
	}

	l := r.snapshots.logs.Load()
	if l == nil || l.IsSaved(x.Off, x.Len) {
		return block.Union(copied), nil
	}

	data, err := r.rangesWithData(x)
	if err != nil {
		return nil, err
	}
	if isShort {
		l.RecoverSaved(data...)
	}

	for _, d := range data {
		for off := d.Off / undo.Chunk * undo.Chunk; off < d.Off+d.Len; off += undo.Chunk {
			if !l.IsSaved(off, undo.Chunk) {
				add(max(off, x.Off))
			}
		}
	}

	return block.Union(copied), nil
}

// rangesWithData returns the parts of a range that a Zero may change.
func (r *replica) rangesWithData(x block.Extent) ([]block.Extent, error) {
	return r.extents(x.Off, x.End(), undo.Chunk, 0)
}

// freedByZero returns the granules that a Zero of a range frees for certain: it covers them, and they are not in the
// source of a clone.
func (r *replica) freedByZero(x block.Extent) (freed []block.Extent) {
	granule := r.granule()
	for _, own := range r.allocatedExtents(x.Off, x.End(), 0, false) {
		lo, hi := (own.Off+granule-1)/granule*granule, own.Off+own.Len
		if hi < r.spec.Size {
			hi -= hi % granule
		}

		if lo < hi {
			freed = append(freed, block.Extent{Off: lo, Len: hi - lo})
		}
	}

	return freed
}

// granule returns the smallest range whose zeroing frees as many bytes as its copy-on-write takes.
func (r *replica) granule() int64 {
	if f := vfs.UnitsOf(r.data); f != nil {
		return max(f.Unit(), undo.Chunk)
	}

	return undo.Chunk
}

// rangesToSave returns the ranges whose old bytes a write has to save. A Zero does not change holes, so it saves no
// chunk for them. Otherwise a discard that has cost nothing on one replica would make a copy on another.
func (r *replica) rangesToSave(c *peer.Call) []undo.Range {
	if c.Kind == peer.Zero {
		data, err := r.rangesWithData(block.Extent{Off: c.Off, Len: c.Len})
		if err == nil {
			return data
		}
	}

	return []undo.Range{{Off: c.Off, Len: c.Len}}
}
