package snapshot

import (
	"context"
	"errors"
	"fmt"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// This file rolls a volume back without a second copy of its data (DESIGN.md, "Rollback in place").

const (
	// borrowedPart says how much of a pool's free space a round may take before the replicas prune: one part in four.
	borrowedPart = 4
	// A batch is the work between two looks at the free space. These are the limits of its size, in bytes.
	minBatch, maxBatch = 4 << 20, 256 << 20
	// freeBatch is the least size of a batch whose writes allocate nothing.
	freeBatch = 64 << 20
	// allocationUnit is the largest unit in which a pool allocates space.
	allocationUnit = 1 << 20
	// zerosAtOnce is how many ranges are zeroed at the same time.
	zerosAtOnce = 16
)

// inPlaceRollback is one attempt of RollbackInPlace.
type inPlaceRollback struct {
	*rollbackWriter

	// isFirstPass is true while only ranges are written that need no new space.
	isFirstPass bool
	holes, data []block.Extent // the batch: ranges that become holes, and those that are compared and written
	batchBytes  int64          // how much space the batch may take
	batchEnd    int64          // the end of the last range that was added to a batch

	roundStart  int64                           // the replicas have pruned everything below this offset
	spaceBefore map[ids.Node]peer.RollbackSpace // the members' pools at the start of the round
	unpruned    map[ids.Node]error              // the members whose last pruning has failed
	batchLimit  int64                           // the size of a batch that keeps the round within what it may borrow
}

// RollbackInPlace rolls a volume back to the snapshot as Rollback does, and has the members free the space of the old
// bytes that it has written back. The snapshots that are given up must have been dropped on the members. newestKept is
// the newest snapshot that stays, which may be this one. Options.From and Options.Durable are not used: what is
// restored and pruned no longer counts as different, so another call goes on where this one has ended.
func (d *Device) RollbackInPlace(ctx context.Context, live block.Device, newestKept ids.ID, o RollbackOptions) error {
	cfg := d.cfg
	cfg.Point = newestKept
	kept := Open(cfg)
	defer kept.Close()

	r := inPlaceRollback{isFirstPass: true,
		rollbackWriter: d.newRollbackWriter(live, RollbackOptions{Progress: o.Progress})}
	whole := block.Extent{Len: live.Geometry().Size}

	if o.Lost != nil {
		r.options.Lost = func(block.Extent) {} // the second pass finds the same ranges
	}

	r.prune(ctx, block.Extent{}, false)

	err := r.pass(ctx, kept)
	if err == nil {
		r.prune(ctx, whole, false)
		r.isFirstPass, r.options.Lost = false, o.Lost
		err = r.pass(ctx, d)
	}

	if err == nil || errors.Is(err, block.ErrNoSpace) {
		r.prune(ctx, whole, err == nil)
	}

	return err
}

// pass writes back the ranges that differ between the target and the volume. The first pass leaves out those that would
// need new space: data that was deleted, and whatever has not changed after the snapshot since.
func (r *inPlaceRollback) pass(ctx context.Context, since *Device) error {
	// After the barrier all members are equal, so it does not matter which of them is asked for the differences.
	if err := awaitEarlierWrites(r.live); err != nil {
		return err
	}

	r.roundStart, r.batchEnd = 0, 0

	err := r.from.eachWindow(ctx, r.live, func(differing []block.Extent) error {
		holes, data, err := r.classify(ctx, differing, since)
		if err != nil {
			return err
		}

		return r.addToBatches(ctx, holes, data)
	})
	if err != nil {
		return err
	}

	return r.writeBatch(ctx)
}

// classify divides some differing ranges into those that have to be zeroed, and those that this pass writes.
func (r *inPlaceRollback) classify(ctx context.Context, differing []block.Extent, since *Device) (holes,
	data []block.Extent, err error) {
	off, last := differing[0].Off, differing[len(differing)-1]
	end := last.Off + last.Len

	allocated := &block.Request{Op: block.Map, Off: off, Len: end - off, Grain: undoChunk}
	if err := block.Do(r.live, allocated); err != nil {
		return nil, nil, err
	}

	var wanted, changed []block.Extent
	if err := r.from.Data(ctx, off, min(end, r.from.cfg.Geometry.Size), appendTo(&wanted)); err != nil {
		return nil, nil, err
	}

	holes = intersect(subtract(differing, wanted), wholeChunks(allocated.Extents))
	data = intersect(differing, wanted)

	if !r.isFirstPass {
		return holes, data, nil
	}

	data = intersect(data, wholeChunks(allocated.Extents))
	if since.cfg.Point == r.from.cfg.Point {
		return holes, data, nil
	}

	// Where the volume is still as in a newer snapshot that stays, writing and zeroing need copy-on-write.
	err = since.Diff(ctx, ids.ID{}, off, end, appendTo(&changed))

	return intersect(holes, changed), intersect(data, changed), err
}

// addToBatches adds ranges to the batch in the order of their offsets, and writes each batch that is full.
func (r *inPlaceRollback) addToBatches(ctx context.Context, holes, data []block.Extent) error {
	for len(holes)+len(data) > 0 {
		from, to := &data, &r.data
		if len(data) == 0 || (len(holes) > 0 && holes[0].Off < data[0].Off) {
			from, to = &holes, &r.holes
		}

		x := takePiece(from, zeroStep)
		isNewUnit := x.Off/allocationUnit != (r.batchEnd-1)/allocationUnit

		if isNewUnit && r.isBatchFull() {
			if err := r.writeBatch(ctx); err != nil {
				return err
			}

			r.pruneIfShort(ctx)
		}

		*to = append(*to, x)
		r.batchEnd = x.Off + x.Len
		r.batchBytes += x.Len

		if isNewUnit && !r.isFirstPass && x.Len < allocationUnit {
			r.batchBytes += allocationUnit - x.Len
		}
	}

	return nil
}

func (r *inPlaceRollback) isBatchFull() bool {
	return r.batchBytes >= r.batchLimit && (!r.isFirstPass || r.batchBytes >= freeBatch)
}

// writeBatch makes the ranges of the batch equal to the snapshot, durably.
func (r *inPlaceRollback) writeBatch(ctx context.Context) error {
	if err := r.checkUnpruned(ctx); err != nil {
		return err
	}

	holes, data := r.holes, r.data
	r.holes, r.data, r.batchBytes = nil, nil, 0

	for len(holes) > 0 {
		var requests []*block.Request
		bytes := int64(0)

		for len(holes) > 0 && len(requests) < zerosAtOnce && bytes < 2*zeroStep {
			requests = append(requests, &block.Request{Op: block.Zero, Off: holes[0].Off, Len: holes[0].Len})
			bytes, holes = bytes+holes[0].Len, holes[1:]
		}

		if err := errors.Join(context.Cause(ctx), r.writer.Do(requests...)); err != nil {
			return err
		}

		call(r.options.Progress, bytes)
	}

	return r.writeBack(ctx, func(fn func(off, n int64) error) error {
		for _, x := range data {
			if err := fn(x.Off, x.Len); err != nil {
				return err
			}
		}

		return nil
	})
}

// pruneIfShort ends the round if another batch might take more than the round may borrow from some pool.
func (r *inPlaceRollback) pruneIfShort(ctx context.Context) {
	for node, now := range r.from.poolSpace(ctx) {
		before, isKnown := r.spaceBefore[node]
		if isKnown && before.Free-now.Free < max(before.Free/borrowedPart/2, allocationUnit) {
			continue
		}

		r.prune(ctx, block.Extent{Off: r.roundStart, Len: r.batchEnd - r.roundStart}, false)
		r.roundStart = r.batchEnd

		return
	}
}

// prune has all members prune a range, and begins the next round. A failure only leaves space in use: checkUnpruned
// bounds that, and the leader prunes each replica once more after the rollback.
func (r *inPlaceRollback) prune(ctx context.Context, x block.Extent, isLast bool) {
	c := peer.Command{Kind: peer.Prune, Point: peer.SnapshotPoint{ID: r.from.cfg.Point}, Off: x.Off, Len: x.Len,
		Strict: isLast}

	r.unpruned = map[ids.Node]error{}
	for _, a := range r.from.askMembers(ctx, c) {
		if a.Err != nil {
			r.unpruned[a.node] = a.Err
		}
	}

	r.spaceBefore, r.batchLimit = r.from.poolSpace(ctx), maxBatch
	for _, space := range r.spaceBefore {
		r.batchLimit = max(minBatch, min(r.batchLimit, space.Free/borrowedPart/2))
	}
}

// checkUnpruned returns an error if the batch would use the reserve for hosts on a member that has failed to prune, and
// so may never give that space back.
func (r *inPlaceRollback) checkUnpruned(ctx context.Context) error {
	if len(r.unpruned) == 0 || r.isFirstPass {
		return nil
	}

	for node, space := range r.from.poolSpace(ctx) {
		space.Growth = r.batchBytes
		if err := r.unpruned[node]; err != nil && space.Lacks() > 0 {
			return fmt.Errorf("%w, and node %s cannot free the snapshot's space: %v", block.ErrNoSpace, node, err)
		}
	}

	return nil
}

// eachWindow calls fn with the ranges in which the snapshot and the volume may differ, in ascending order. The ranges
// of each call lie so close together that one query describes them exactly.
func (d *Device) eachWindow(ctx context.Context, live block.Device, fn func([]block.Extent) error) error {
	var window []block.Extent

	err := d.eachDifference(ctx, live, func(off, n int64) error {
		for rest := []block.Extent{{Off: off, Len: n}}; len(rest) > 0; {
			x := takePiece(&rest, firstWindow)
			if len(window) > 0 && window[0].Off/firstWindow != x.Off/firstWindow {
				if err := fn(window); err != nil {
					return err
				}

				window = nil
			}

			window = appendExtent(window, x)
		}

		return nil
	})
	if err != nil || len(window) == 0 {
		return err
	}

	return fn(window)
}
