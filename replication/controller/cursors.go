package controller

import (
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// This file records in the catalog how far scrubs and rollbacks have come, so that they resume there under the next
// mirror of their volume (docs/adr/cursors.md).

const (
	// cursorInterval is how often the cursors are recorded. A crash repeats at most this much work.
	cursorInterval = 2 * time.Minute
	// cursorWait bounds how long a hand-over or a shutdown waits for that. Hosts may be waiting, too.
	cursorWait = 250 * time.Millisecond
)

// newestCursors has the progress of the work that the leader itself does on a volume. The work replaces the values, and
// never changes them in place. The progress of the volume's scrub is in the status of its mirror.
type newestCursors struct {
	snapshotScrub atomic.Pointer[catalog.ScrubCursor]
	rollback      atomic.Pointer[catalog.RollbackProgress]
}

// keepCursors records the cursors regularly, until the controller ends.
func (r *Controller) keepCursors() {
	for {
		select {
		case <-time.After(cursorInterval):
			r.saveAllCursors(r.cfg.CallTimeout)
		case <-r.ctx.Done():
			return
		}
	}
}

// SaveCursors records how far the work on all volumes has come. It is for a leader that stops without a hand-over, and
// has to be called before the mirrors are drained. It gives up after a fraction of a second.
func (r *Controller) SaveCursors() { r.saveAllCursors(cursorWait) }

func (r *Controller) saveAllCursors(within time.Duration) {
	r.mu.Lock()
	open := maps.Clone(r.mirrors)
	maps.DeleteFunc(open, func(_ ids.Volume, h *mirrorHandle) bool { return h.m == nil })
	r.mu.Unlock()
	var work sync.WaitGroup
	for v, h := range open {
		if b, isNew := r.progressOf(v, h); isNew {
			work.Go(func() { r.proposeCursor(b, within) })
		}
	}
	work.Wait()
}

// drainSavingCursors drains a mirror, and meanwhile records how far the work on its volume has come.
func (r *Controller) drainSavingCursors(ctx context.Context, v ids.Volume, h *mirrorHandle) error {
	var saving sync.WaitGroup
	defer saving.Wait()
	if b, isNew := r.progressOf(v, h); isNew { // before the drain, which ends the scrub
		saving.Go(func() { r.proposeCursor(b, cursorWait) })
	}
	return h.m.Drain(ctx)
}

// progressOf returns the command that records the progress of the work on a volume whose mirror is open. The result
// isNew is false if the catalog has that progress already.
func (r *Controller) progressOf(v ids.Volume, h *mirrorHandle) (b catalog.AdvanceCursors, isNew bool) {
	now, _ := volumeIn(r.d.Catalog.View(), v)
	b = catalog.AdvanceCursors{Epoch: h.epoch, Volume: v}
	if now.Cursors.Scrub != nil {
		if s := h.m.Status().Scrub; s != nil {
			b.Scrub = ifAdvanced(now.Cursors.Scrub, s.Cursor())
		}
	}
	b.SnapshotScrub = ifAdvanced(now.Cursors.SnapshotScrub, h.cursors.snapshotScrub.Load())
	if p := h.cursors.rollback.Load(); p != nil && now.Rollback != nil && p.Offset > now.Cursors.Rollback {
		b.Rollback = p
	}
	return b, b.Scrub != nil || b.SnapshotScrub != nil || b.Rollback != nil
}

// ifAdvanced returns next if it belongs to the same scrub as the stored cursor and has other marks, and otherwise nil.
func ifAdvanced(stored, next *catalog.ScrubCursor) *catalog.ScrubCursor {
	if next == nil || !stored.BeganAt(next.Report.Began) || slices.Equal(stored.Marks, next.Marks) {
		return nil
	}
	return next
}

// proposeCursor proposes a command about cursors once. If it is lost, some work is done twice.
func (r *Controller) proposeCursor(b catalog.Body, within time.Duration) {
	ctx, cancel := context.WithTimeout(r.ctx, within)
	defer cancel()
	if _, err := r.d.Catalog.Propose(ctx, b); err != nil {
		r.log.Debug("a cursor may not be recorded", "error", err)
	}
}
