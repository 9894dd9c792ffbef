package replica

import (
	"context"
	"errors"
	"fmt"
	"sort"
	"time"

	"github.com/pmsapp/pmsapp/replication/peer"
	"github.com/pmsapp/pmsapp/replication/replica/checksum"
	"github.com/pmsapp/pmsapp/replication/undo"
)

// This file carries out the commands of a rollback in place (replication/undo/DESIGN.md, "Pruning").

const (
	// A pruning can begin only between writes. It looks for such a moment idleAttempts times, with idlePause between.
	idleAttempts = 1000
	idlePause    = time.Millisecond
	// allocationWindow is the range for which an estimate looks up the extents of the live data at once.
	allocationWindow = 64 << 20
)

// prune carries out peer.Prune.
func (r *replica) prune(l *undo.Logs, c *peer.Call, s *Session) error {
	return r.runInterruptibly(s, func(ctx context.Context) error {
		r.pauseAhead()

		pruning, err := r.beginPrune(l, c)
		for attempt := 1; errors.Is(err, undo.ErrBusy) && attempt < idleAttempts && ctx.Err() == nil; attempt++ {
			time.Sleep(idlePause)
			pruning, err = r.beginPrune(l, c)
		}

		if err != nil {
			return err
		}

		_, freeBefore, _ := r.disk.Usage(r.dir)
		err = pruning.Run(ctx, undo.PruneRequest{
			Range:         undo.Range{Off: c.Off, Len: c.Len},
			HasMoreRounds: !c.Strict,
			ReadLive:      func(b []byte, off int64) error { return r.read(b, off, checksum.Strict) },
			FlushLive:     r.sync,
		})

		// A resync has given back what it had borrowed, so its next round may borrow again.
		if _, free, _ := r.disk.Usage(r.dir); free > freeBefore {
			r.snapshots.maintainer.pool.resetFreeAtResync()
		}

		return err
	})
}

// beginPrune begins a pruning unless a write is under way, which may rely on an entry that would be pruned.
func (r *replica) beginPrune(l *undo.Logs, c *peer.Call) (*undo.Pruning, error) {
	r.mu.Lock()
	defer r.mu.Unlock()

	if !r.intents.IsIdle() {
		return nil, fmt.Errorf("a write is under way: %w", undo.ErrBusy)
	}

	return l.BeginPrune(c.Point.ID)
}

// estimateRollback carries out peer.EstimateRollback.
func (r *replica) estimateRollback(l *undo.Logs, c *peer.Call, s *Session) (err error) {
	space := &c.RollbackSpace

	if !c.Point.ID.IsZero() {
		live := liveAllocation{r: r}
		plan := undo.RollbackPlan{Target: c.Point.ID, Kept: c.Kept, HasData: live.hasData}

		err := r.runInterruptibly(s, func(ctx context.Context) error {
			estimate, err := l.EstimateRollback(ctx, plan)
			space.Needs, space.Growth = estimate.Needs, estimate.Growth

			return err
		})
		if err != nil {
			return err
		}
	}

	space.Size, space.Free, err = r.disk.Usage(r.dir)

	return err
}

// liveAllocation tells which chunks of a replica have space, for ascending offsets.
type liveAllocation struct {
	r       *replica
	end     int64 // the end of the range that extents describes
	extents []peer.Extent
}

func (a *liveAllocation) hasData(off int64) (has bool, err error) {
	if off >= a.end {
		a.end = min(off+allocationWindow, a.r.spec.Size)
		if a.extents, err = a.r.extents(off, a.end, undo.Chunk, 0); err != nil {
			return false, err
		}
	}

	i := sort.Search(len(a.extents), func(i int) bool { return a.extents[i].Off+a.extents[i].Len > off })

	return i < len(a.extents) && a.extents[i].Off < off+undo.Chunk, nil
}
