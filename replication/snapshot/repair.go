package snapshot

import (
	"context"
	"errors"
	"fmt"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// Repair scrubs some ranges of the snapshot. It returns nil if all nodes that have the snapshot can read them then.
func (d *Device) Repair(ctx context.Context, ranges []block.Extent) error {
	x := ScrubTarget{Point: d.cfg.Point, Size: d.cfg.Geometry.Size, Nodes: d.cfg.Nodes()}
	ignore := func(ScrubTarget, block.Extent) {}
	q := scrubber{offline: map[ids.Node]bool{}, failedRepairs: map[ids.Node]int{},
		Volume: d.cfg.Volume, Sessions: d.cfg.Sessions, Lost: ignore, Mismatch: ignore,
		Undecided: ignore, Repaired: func(ScrubTarget, ids.Node, block.Extent) {}}

	var failure error
	for _, at := range ranges {
		for off := at.Off; off < at.End() && ctx.Err() == nil; off += scrubStep {
			step := block.Extent{Off: off, Len: min(scrubStep, at.End()-off)}
			q.compare(ctx, 0, x, step)

			if failure == nil {
				failure = q.checkReadable(ctx, x, step)
			}
		}
	}

	return errors.Join(failure, context.Cause(ctx))
}

// checkReadable returns an error if a node that may have the snapshot cannot read a range, or does not answer.
func (q *scrubber) checkReadable(ctx context.Context, x ScrubTarget, at block.Extent) error {
	for _, n := range x.Nodes {
		a := q.readDigests(ctx, n, x, at)
		if a.Err != nil && !errors.Is(a.Err, peer.ErrInvalid) {
			return fmt.Errorf("a replica is not repaired yet at offset %d: %w", at.Off, a.Err)
		}
	}

	return nil
}
