package controller

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/event"
	"github.com/pmsapp/pmsapp/internal/ids"
	reader "github.com/pmsapp/pmsapp/replication/snapshot"
)

// This file has the rollback of a volume to a snapshot (invariant 26). The catalog records the rollback before the
// first byte changes, and records again when it is complete. In between, the leader that serves the volume copies
// everything that differs.

const (
	// rollbackRetryPause is the pause after an attempt that failed.
	rollbackRetryPause = 5 * time.Second
	// minRollbackProgress is how many more bytes an attempt must copy than the last one to count as progress. The
	// margin is needed because many ranges are copied in parallel, so attempts that fail at the same offset have
	// slightly different byte counts.
	minRollbackProgress = 16 << 20
)

// RollbackStatus is the progress of a volume that is being rolled back to a snapshot.
type RollbackStatus struct {
	To          ids.ID  // the snapshot
	Done, Total int64   // bytes that may differ
	Seconds     float64 // the estimated time that is left; below 0: unknown
	// Waits is why the last attempt failed. It is empty if no attempt has failed, or if a later attempt has got past
	// the point of failure.
	Waits string
	Full  bool // it failed because a pool is full
}

// rollbackSet has the volumes that this node is rolling back.
type rollbackSet struct {
	mu  sync.Mutex // guards all and its entries
	all map[ids.Volume]*rollback
}

// rollback is a volume that is being rolled back to a snapshot. The entry lasts as long as the volume's mirror is open.
type rollback struct {
	RollbackStatus
	m       Mirror
	cursors *newestCursors
	skipped int64     // how many of the bytes in Done earlier attempts have done
	begun   time.Time // when the present attempt began to copy
	reached int64     // the highest number of bytes that an attempt had done when it failed
}

// noteFailure notes that an attempt has ended with an error. It returns true for the first failure, and for the first
// one after real progress. The caller logs only these, because a rollback that waits for space fails every few seconds
// at about the same offset.
func (p *rollback) noteFailure(err error) (isNews bool) {
	isNews = p.Waits == ""
	p.Waits, p.Full, p.Seconds = err.Error(), errors.Is(err, block.ErrNoSpace), -1
	p.reached = max(p.reached, p.Done)
	return isNews
}

// begin notes that an attempt begins to copy.
func (p *rollback) begin(to ids.ID, total int64, now time.Time) {
	if p.To != to {
		p.Waits, p.Full, p.reached = "", false, 0
	}
	p.To, p.Total, p.Done, p.Seconds, p.begun, p.skipped = to, total, 0, -1, now, 0
}

// addProgress notes that another n bytes are done.
func (p *rollback) addProgress(n int64, now time.Time) {
	p.Done += n
	if p.Waits != "" && p.Done <= p.reached+minRollbackProgress {
		return
	}
	p.Waits, p.Full = "", false
	p.Seconds = now.Sub(p.begun).Seconds() * float64(max(p.Total-p.Done, 0)) / float64(p.Done-p.skipped)
}

// StartRollback begins, or continues, to roll a volume back to a snapshot, if the catalog says that this is to be done.
// It is called when the mirror of the volume is open, and no host is served any more. It returns at once, and may be
// called again.
func (r *Controller) StartRollback(v ids.Volume) {
	r.mu.Lock()
	defer r.mu.Unlock()
	h := r.mirrors[v]
	if r.closed || h == nil || h.m == nil || h.closed {
		return
	}
	r.rollbacks.mu.Lock()
	defer r.rollbacks.mu.Unlock()
	// An entry for a former mirror does not count. That mirror has ended and writes nothing more, but its goroutine
	// may still wait for a disk.
	if p := r.rollbacks.all[v]; p != nil && p.m == h.m {
		return
	}
	if r.rollbacks.all == nil {
		r.rollbacks.all = map[ids.Volume]*rollback{}
	}
	p := &rollback{m: h.m, cursors: &h.cursors}
	r.rollbacks.all[v] = p
	r.wg.Go(func() {
		ctx, stop := r.whileOpen(h.m)
		defer stop()
		r.runRollback(ctx, v, p)
		r.rollbacks.mu.Lock()
		if r.rollbacks.all[v] == p {
			delete(r.rollbacks.all, v)
		}
		r.rollbacks.mu.Unlock()
		// If StartRollback was called again meanwhile, that call has returned without effect, because the entry was
		// still there. So the catalog is checked once more.
		if now, _ := volumeIn(r.d.Catalog.View(), v); ctx.Err() == nil && now.Rollback != nil {
			r.StartRollback(v)
		}
	})
}

// runRollback copies the snapshot's content back to the volume, and retries after failures, until the rollback is
// complete, or ctx ends. If ctx ends, the catalog still records the rollback, so it is resumed when the volume is
// served again.
func (r *Controller) runRollback(ctx context.Context, v ids.Volume, p *rollback) {
	for ctx.Err() == nil {
		view := r.d.Catalog.View()
		now, isThere := volumeIn(view, v)
		if !isThere || now.Rollback == nil {
			return
		}
		g := *now.Rollback
		attempt, stop := r.untilRedirected(ctx, v, g)
		err := r.copyFromSnapshot(attempt, now, p)
		isRedirected := errors.Is(context.Cause(attempt), errRedirected)
		stop()
		switch {
		case ctx.Err() != nil:
			return
		case isRedirected:
			continue
		case err == nil:
			err = r.proposeForRollback(ctx, v, g, catalog.FinishRollback{Epoch: view.Epoch, Volume: v, To: g.To})
			if err == nil {
				r.logEvent(event.RollbackDone, v, ids.Node{}, event.Args{Snapshot: snapshotNameIn(view, v, g.To)})
				return
			}
		case errors.Is(err, reader.ErrLost) && g.To != g.Before:
			// A volume that is only partly rolled back would be worse than both its old content and the snapshot's. So
			// it is rolled back to the snapshot that was made before the rollback began.
			err = r.proposeForRollback(ctx, v, g, catalog.BeginRollback{Epoch: view.Epoch, Volume: v,
				Rollback: catalog.Rollback{To: g.Before, Before: g.Before}})
			if err == nil {
				r.logEvent(event.RollbackStarted, v, ids.Node{}, event.Args{Case: event.InSnapshot,
					Snapshot: snapshotNameIn(view,
						v,
						g.To), To: snapshotNameIn(view, v, g.Before)})
				continue
			}
		}
		r.rollbacks.mu.Lock()
		isNews := p.noteFailure(err)
		r.rollbacks.mu.Unlock()
		if isNews {
			r.logEvent(event.RollbackStarted, v, ids.Node{}, event.Args{}.With(err))
		}
		select {
		case <-time.After(rollbackRetryPause):
		case <-ctx.Done():
		}
	}
}

// copyFromSnapshot copies to a volume everything that differs from the snapshot to which it is being rolled back.
func (r *Controller) copyFromSnapshot(ctx context.Context, v catalog.Volume, p *rollback) (err error) {
	to := v.Rollback.To
	x, isThere := snapshotIn(r.d.Catalog.View(), v.ID, to)
	if !isThere {
		return fmt.Errorf("snapshot %s is not there: %w", to, reader.ErrLost)
	}
	// If a loss is accepted, a block that no member can read is lost. Otherwise hosts would wait for a dead node.
	d, err := r.openSnapshot(x, nil, func() []ids.Node { return r.snapshotReadNodes(v.ID, to, v.Rollback.AcceptLoss) })
	if err != nil {
		return err
	}
	defer d.Close()
	total, err := d.RollbackBytes(ctx, p.m)
	if err != nil {
		return err
	}
	r.rollbacks.mu.Lock()
	p.begin(to, total, time.Now())
	r.rollbacks.mu.Unlock()
	if v.Rollback.Discard {
		return r.rollBackDiscarding(ctx, v, x, d, p)
	}
	defer func() { // the next attempt starts at the catalog's cursor, and may write another snapshot
		// An attempt may outlive its mirror by any time. The next mirror may then have written another snapshot below
		// this cursor, and have been sent back to this one.
		last := p.cursors.rollback.Swap(nil)
		if last != nil && err != nil && ctx.Err() == nil {
			r.proposeCursor(catalog.AdvanceCursors{Epoch: v.LastServed, Volume: v.ID, Rollback: last}, cursorWait)
		}
	}()
	return d.Rollback(ctx, p.m, reader.RollbackOptions{
		From: v.Cursors.Rollback,
		Skipped: func(n int64) {
			r.rollbacks.mu.Lock()
			defer r.rollbacks.mu.Unlock()
			p.Done, p.skipped = p.Done+n, p.skipped+n
		},
		Progress: func(n int64) {
			r.rollbacks.mu.Lock()
			defer r.rollbacks.mu.Unlock()
			p.addProgress(n, time.Now())
		},
		Durable: func(offset int64) {
			p.cursors.rollback.Store(&catalog.RollbackProgress{Of: *v.Rollback, Losses: v.Losses, Offset: offset})
		},
	})
}

// Rollbacks returns the volumes that are being rolled back to a snapshot by this node.
func (r *Controller) Rollbacks() map[ids.Volume]RollbackStatus {
	r.rollbacks.mu.Lock()
	defer r.rollbacks.mu.Unlock()
	out := map[ids.Volume]RollbackStatus{}
	for v, p := range r.rollbacks.all {
		out[v] = p.RollbackStatus
	}
	return out
}

// proposeForRollback proposes a command about the rollback g of a volume, and repeats it until its outcome is known. If
// the catalog no longer shows the rollback g, the command was applied, and must not be repeated. Somebody may have
// begun another rollback to the same snapshot meanwhile, and a repeated command would end that rollback before anything
// was copied.
func (r *Controller) proposeForRollback(ctx context.Context, v ids.Volume, g catalog.Rollback, b catalog.Body) error {
	for {
		_, err := r.d.Catalog.Propose(ctx, b)
		if !errors.Is(err, catalog.ErrUnknown) || ctx.Err() != nil {
			return err
		}
		select {
		case <-time.After(100 * time.Millisecond):
		case <-ctx.Done():
		}
		if now, _ := volumeIn(r.d.Catalog.View(), v); now.Rollback == nil || *now.Rollback != g {
			return nil
		}
	}
}

// logEvent writes an event to the event log, unless the controller is closed.
func (r *Controller) logEvent(k event.Kind, v ids.Volume, n ids.Node, a event.Args) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.closed {
		LogEvent{r.core.withNames(event.Event{Kind: k, Volume: v, Node: n, Args: a})}.carryOut(r)
	}
}

// snapshotNameIn returns the name of a snapshot, or its id if the catalog does not list it.
func snapshotNameIn(view *catalog.View, v ids.Volume, id ids.ID) string {
	if x, isThere := snapshotIn(view, v, id); isThere {
		return x.Name
	}
	return id.String()
}
