package corruption

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/snapshot"
)

// readStep is how many bytes of a snapshot a check reads at a time.
const readStep = 256 << 10

// checkSnapshots brings the lists of a volume's snapshots up to date, the newest first. Each backs off by itself, so
// one that only an absent replica has does not delay the others.
func (t *Tracker) checkSnapshots(ctx context.Context, r *round) error {
	var failure error
	all, retries := r.st.Snapshots[r.volume.ID], map[ids.ID]retry{}
	for i, a := range slices.Backward(all) {
		if ctx.Err() != nil {
			return ctx.Err()
		}

		next := r.retries[a.ID]
		if time.Now().Before(next.at) {
			retries[a.ID] = next
			continue
		}

		err := t.checkSnapshot(ctx, r, i, &next)
		if err != nil {
			next.after = min(max(2*next.after, firstRetry), lastRetry)
			next.at = time.Now().Add(next.after)
			retries[a.ID] = next
			failure = cmp.Or(failure, fmt.Errorf("checking snapshot %s of %s: %w", a.Name, r.volume.Name, err))
		}
	}

	r.retries = retries
	if len(retries) == 0 && time.Now().After(r.wantedUntil) {
		r.wanted = nil
	}

	return failure
}

// checkSnapshot checks the ranges of the i-th snapshot that are in doubt, and repairs those that leave its list. It
// updates next.unrepaired.
func (t *Tracker) checkSnapshot(ctx context.Context, r *round, i int, next *retry) error {
	all := r.st.Snapshots[r.volume.ID]
	x := &all[i]

	doubtful := block.Subtract(block.Union(slices.Concat(r.wanted, r.listed[x.ID])), r.known[x.ID])
	doubtful = block.Intersect(doubtful, []block.Extent{{Len: x.Size}})
	doubtful = block.Union(slices.Concat(block.FirstBytes(doubtful, maxSuspectBytes), next.unrepaired))
	if len(doubtful) == 0 || len(x.CompleteIn) == 0 {
		return nil
	}

	d, err := t.cfg.Replication.OpenSnapshot(*x)
	if err != nil {
		return err
	}
	defer d.Close()

	lost, err := r.findLost(ctx, d, doubtful, slices.Concat(all[max(i-1, 0):i], all[i+1:min(i+2, len(all))]))
	if errors.Is(err, snapshot.ErrNowhere) { // It was just deleted, or the controller is about to notice its loss.
		return nil
	}
	if err != nil {
		return err
	}

	readable := block.Subtract(doubtful, lost)
	recovered := block.Intersect(readable, r.listed[x.ID])

	next.unrepaired = block.Union(slices.Concat(block.Subtract(next.unrepaired, lost), recovered))
	if len(next.unrepaired) > 0 {
		err = d.Repair(ctx, next.unrepaired)
	}
	if err == nil {
		next.unrepaired = nil
	}

	r.known[x.ID] = block.Subtract(block.Union(slices.Concat(r.known[x.ID], doubtful)), next.unrepaired)
	r.listed[x.ID] = block.Union(slices.Concat(block.Subtract(r.listed[x.ID], readable), lost))
	t.changeRanges(owner{x.Volume, x.ID}, lost, readable)

	if len(recovered) > 0 { // The replica that had these ranges may have the following ones, too.
		r.planReread()
	}

	return err
}

func (t *Tracker) changeRanges(o owner, lost, readable []block.Extent) {
	t.mu.Lock()
	defer t.mu.Unlock()

	st := t.cfg.Cluster.State() // The round's state may lack what was recorded meanwhile.
	if x := findSnapshot(st, o); x != nil {
		t.changeRangesLocked(st, x, lost, readable)
	}
}

// findLost returns the parts of some ranges that no replica can read. It reads only what no neighbour can answer.
func (r *round) findLost(ctx context.Context, d Snapshot, ranges []block.Extent,
	neighbours []catalog.Snapshot) (lost []block.Extent, err error) {
	for _, n := range neighbours {
		same, err := unchanged(ctx, d, n, block.Intersect(ranges, r.known[n.ID]))
		if err != nil { // An undo log may be corrupt. The comparison only saves reads.
			continue
		}

		lost = append(lost, block.Intersect(same, r.listed[n.ID])...)
		ranges = block.Subtract(ranges, same)
	}

	buffer := block.Get(readStep)
	defer block.Put(buffer)

	for _, x := range ranges {
		for off := x.Off; off < x.End(); off += readStep {
			bad, err := d.ReadAvailable(ctx, buffer[:min(readStep, x.End()-off)], off)
			if err != nil {
				return nil, err
			}

			lost = append(lost, bad...)
		}
	}

	return block.Union(lost), nil
}

// unchanged returns the parts of some ranges in which a snapshot has the same blocks as another one.
func unchanged(ctx context.Context, d Snapshot, other catalog.Snapshot, ranges []block.Extent) ([]block.Extent, error) {
	ranges = block.Intersect(ranges, []block.Extent{{Len: other.Size}})
	if len(ranges) == 0 {
		return nil, nil
	}

	var changed []block.Extent

	err := d.Diff(ctx, other.ID, ranges[0].Off, ranges[len(ranges)-1].End(), func(x block.Extent) error {
		if block.Overlaps(ranges, x) {
			changed = append(changed, x)
		}

		return nil
	})

	return block.Subtract(ranges, changed), err
}
