package corruption

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/fault"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/controller"
	"github.com/pmsapp/pmsapp/replication/mirror"
	"github.com/pmsapp/pmsapp/replication/peer"
)

var errKeptUnreadable = fault.New(fault.Conflict, "no node in reach can read some of its blocks; the others were taken",
	"start the nodes that are offline and try again, or delete that snapshot")

// keptRanges returns the parts of some unreadable ranges of which the snapshots keep a version.
func keptRanges(snapshots []catalog.Snapshot, unreadable []block.Extent) []block.Extent {
	var all []block.Extent
	for _, x := range catalog.KeptSnapshots(snapshots, unreadable) {
		all = append(all, x.KeptBlocks...)
	}

	return block.Intersect(block.Union(all), unreadable)
}

// TakeKept replaces the unreadable blocks of a volume by the versions that its snapshots keep of them, and returns how
// many bytes it has replaced. The snapshot that was made last comes first. The mirror overwrites no readable block, so
// the call can be repeated. A block that cannot be read from its newest snapshot is left for such a repetition, because
// an older version could not be replaced afterwards.
func (t *Tracker) TakeKept(ctx context.Context, id ids.Volume) (taken int64, err error) {
	m := t.cfg.Replication.Mirrors()[id]
	if m == nil {
		return 0, controller.ErrNotServed
	}

	unreadable := m.Status().Corruption.OrNone().Unreadable

	var skipped error
	for _, x := range catalog.KeptSnapshots(t.cfg.Cluster.State().Snapshots[id], unreadable) {
		n, err := t.takeFrom(ctx, m, x, block.Intersect(x.KeptBlocks, unreadable))
		taken += n
		unreadable = block.Subtract(unreadable, x.KeptBlocks)

		if err == nil {
			continue
		}

		err = fmt.Errorf("taking blocks from snapshot %s: %w", x.Name, err)
		if !errors.Is(err, errKeptUnreadable) {
			return taken, err
		}

		skipped = cmp.Or(skipped, err)
	}

	return taken, skipped
}

func (t *Tracker) takeFrom(ctx context.Context, m controller.Mirror, x catalog.Snapshot,
	ranges []block.Extent) (taken int64, err error) {
	snapshot, err := t.cfg.Replication.OpenSnapshot(x)
	if err != nil {
		return 0, err
	}
	defer snapshot.Close()

	var skipped error
	for _, r := range ranges {
		for off := r.Off; off < r.End(); off += peer.CheckedBlock {
			data := make([]byte, min(peer.CheckedBlock, r.End()-off))

			lost, err := snapshot.ReadAvailable(ctx, data, off)
			if err != nil {
				return taken, err
			}
			if len(lost) > 0 {
				skipped = errKeptUnreadable
				continue
			}

			switch err := m.ReplaceUnreadable(ctx, off, data); {
			case err == nil:
				taken += int64(len(data))
			case !errors.Is(err, mirror.ErrReadable):
				return taken, err
			}
		}
	}

	return taken, skipped
}
