package controller

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/event"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
	reader "github.com/pmsapp/pmsapp/replication/snapshot"
)

// This file has the rollback that frees space as it goes (replication/snapshot/DESIGN.md, "Rollback in place").

const (
	// A rollback waits until the members have dropped the deleted snapshots. It asks dropPolls times, with dropPause
	// between. After that it goes on, and only needs more space.
	dropPolls = 600
	dropPause = 50 * time.Millisecond
)

// RollBackInPlace makes a volume durably equal to its snapshot x, and frees the space of what differed. The newer
// snapshots that are given up must have been deleted in the catalog. Nobody else may write to the volume meanwhile.
// After an error, another call goes on from there. The error is ErrNotServed if the volume has no open mirror.
func (r *Controller) RollBackInPlace(ctx context.Context, x catalog.Snapshot, o reader.RollbackOptions) error {
	d, err := r.OpenSnapshot(x)
	if err != nil {
		return err
	}
	defer d.Close()

	return r.rollBackInPlace(ctx, x, d, d.Live(), o)
}

// rollBackInPlace is RollBackInPlace for a snapshot that is open, and for a particular mirror.
func (r *Controller) rollBackInPlace(ctx context.Context, x catalog.Snapshot, d *reader.Device, live block.Device,
	o reader.RollbackOptions) error {
	r.countBorrower(x.Volume, 1)
	defer r.countBorrower(x.Volume, -1)

	for poll := 0; poll < dropPolls && ctx.Err() == nil && r.hasDeletedPoints(ctx, x.Volume, d); poll++ {
		time.Sleep(dropPause)
	}

	newestKept := x.ID
	if list := r.d.Catalog.View().Snapshots[x.Volume]; len(list) > 0 {
		newestKept = list[len(list)-1].ID
	}

	return d.RollbackInPlace(ctx, live, newestKept, o)
}

// rollBackDiscarding carries out a rollback of the catalog that has discarded the volume's former state.
func (r *Controller) rollBackDiscarding(ctx context.Context, v catalog.Volume, x catalog.Snapshot, d *reader.Device,
	p *rollback) error {
	o := reader.RollbackOptions{Progress: func(n int64) {
		r.rollbacks.mu.Lock()
		defer r.rollbacks.mu.Unlock()

		p.addProgress(n, time.Now())
	}}

	var lost lostRanges
	if v.Rollback.AcceptLoss {
		o.Lost = lost.add
	}

	if v.Share {
		r.recordReuse(ctx, v)
	}

	err := r.rollBackInPlace(ctx, x, d, p.m, o)
	if errors.Is(err, reader.ErrLost) {
		return fmt.Errorf("%w; pmsapp snapshot rollback --discard-current chooses another snapshot, and with "+
			"--accept-loss it restores what can be read", err)
	}

	if err == nil && lost.bytes > 0 { // before the rollback ends, so that a crash cannot hide the loss
		r.logEvent(event.RollbackIncomplete, v.ID, ids.Node{}, event.Args{Snapshot: x.Name, Unreadable: lost.bytes,
			Offset: lost.from, Bytes: lost.to - lost.from})
	}

	return err
}

// errRedirected ends an attempt of a rollback that a discarding one has replaced.
var errRedirected = errors.New("the rollback was replaced")

// untilRedirected returns a context that also ends when a discarding rollback replaces the rollback g of a volume. That
// may have deleted the target of g. The function stop must be called.
func (r *Controller) untilRedirected(ctx context.Context, v ids.Volume, g catalog.Rollback) (_ context.Context,
	stop func()) {
	ctx, cancel := context.WithCancelCause(ctx)

	r.wg.Go(func() {
		for ctx.Err() == nil {
			now, _ := volumeIn(r.d.Catalog.View(), v)
			if now.Rollback != nil && now.Rollback.Discard && *now.Rollback != g {
				cancel(errRedirected)
			}

			select {
			case <-time.After(time.Second):
			case <-ctx.Done():
			}
		}
	})

	return ctx, func() { cancel(nil) }
}

// lostRanges sums up the parts of a snapshot that no node can read. They all lie between from and to.
type lostRanges struct {
	mu              sync.Mutex
	bytes, from, to int64
}

func (l *lostRanges) add(x block.Extent) {
	l.mu.Lock()
	defer l.mu.Unlock()

	if l.bytes == 0 || x.Off < l.from {
		l.from = x.Off
	}

	l.bytes, l.to = l.bytes+x.Len, max(l.to, x.Off+x.Len)
}

// hasDeletedPoints reports whether some member still has a snapshot that was deleted.
func (r *Controller) hasDeletedPoints(ctx context.Context, v ids.Volume, d *reader.Device) bool {
	view := r.d.Catalog.View()

	return slices.ContainsFunc(d.PointsOfMembers(ctx), func(x peer.SnapshotPoint) bool {
		_, isListed := snapshotIn(view, v, x.ID)
		return !isListed && (x.Index == 0 || view.HasListed(x.ID, x.Lineage, x.Index))
	})
}

// countBorrower tells Core that a rollback in place of a volume begins or ends.
func (r *Controller) countBorrower(v ids.Volume, change int) {
	r.mu.Lock()
	defer r.mu.Unlock()

	if r.core.borrowers == nil {
		r.core.borrowers = map[ids.Volume]int{}
	}

	r.core.borrowers[v] += change
	if r.core.borrowers[v] == 0 {
		delete(r.core.borrowers, v)
	}
}
