package snapshot

import (
	"context"
	"errors"
	"time"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// If the sender and the receiver of a snapshot share no snapshot point, as after a split brain, no undo log says where
// they differ. The copy then skips what is a hole on both sides, and compares the rest by digests.

// openUnsharedBase returns a Device for queries about the point Base on the receiving replica, or nil if a sender may
// have that point, too.
func (b *replicaCopy) openUnsharedBase(ctx context.Context) *Device {
	probe := peer.Command{Kind: peer.SnapshotDiff, BasePoint: b.Base, Len: min(b.d.cfg.Geometry.Size, undoChunk),
		MaxExtents: 1}
	if _, err := b.d.queryWithin(ctx, 0, probe); !errors.Is(err, ErrNowhere) {
		return nil
	}

	cfg := b.d.cfg
	cfg.Point, cfg.Nodes = b.Base, func() []ids.Node { return []ids.Node{b.To} }

	return &Device{cfg: cfg, failed: map[ids.Node]time.Time{}}
}

// eachAllocated calls fn, in ascending order, for the ranges from b.next on in which the snapshot or the base has data.
func (b *replicaCopy) eachAllocated(ctx context.Context, fn func(block.Extent) error) error {
	at, size := b.next, b.d.cfg.Geometry.Size

	err := b.d.Data(ctx, at, size, func(x block.Extent) error {
		if err := b.base.Data(ctx, at, x.Off, fn); err != nil {
			return err
		}

		at = x.Off + x.Len

		return fn(x)
	})
	if err != nil {
		return err
	}

	return b.base.Data(ctx, at, size, fn)
}

// readUnequal is like read, but leaves out the chunks whose digests are those of an unshared base.
func (b *replicaCopy) readUnequal(ctx context.Context, x block.Extent) error {
	if b.base == nil {
		return b.read(ctx, x)
	}

	for off, end := x.Off, x.Off+x.Len; off < end; off += copyStep {
		for _, unequal := range b.compareDigests(ctx, block.Extent{Off: off, Len: min(end-off, copyStep)}) {
			if err := b.read(ctx, unequal); err != nil {
				return err
			}
		}
	}

	return nil
}

// compareDigests returns the parts of a range in which the snapshot differs from the base. If either cannot be read, it
// returns the whole range.
func (b *replicaCopy) compareDigests(ctx context.Context, x block.Extent) (unequal []block.Extent) {
	ask := peer.Command{Kind: peer.SnapshotDigests, Off: x.Off, Len: x.Len}
	want, wantErr := b.d.queryWithin(ctx, 0, ask)
	have, haveErr := b.base.queryWithin(ctx, 0, ask)
	if wantErr != nil || haveErr != nil || len(want.Digests) != len(have.Digests) || ctx.Err() != nil {
		return []block.Extent{x}
	}

	for i, digest := range want.Digests {
		if digest != have.Digests[i] {
			at := int64(i) * peer.DigestBlock
			unequal = appendExtent(unequal, block.Extent{Off: x.Off + at, Len: min(peer.DigestBlock, x.Len-at)})
		}
	}

	return unequal
}
