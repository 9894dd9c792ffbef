package controller

import (
	"context"
	"sync"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/event"
	"github.com/pmsapp/pmsapp/internal/ids"
	reader "github.com/pmsapp/pmsapp/replication/snapshot"
)

// transferProgress has the progress of the snapshots that this leader sends to replicas which have missed them.
type transferProgress struct {
	mu   sync.Mutex           // guards left
	left map[ids.Volume]int64 // by volume: bytes that are still to be sent; below 0: unknown
}

func (a *transferProgress) set(v ids.Volume, left int64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.left == nil {
		a.left = map[ids.Volume]int64{}
	}
	a.left[v] = left
}

// bytesLeft returns how many bytes of a volume's snapshot are still to be sent, or -1 if that is not known.
func (a *transferProgress) bytesLeft(v ids.Volume) int64 {
	a.mu.Lock()
	defer a.mu.Unlock()
	if left, ok := a.left[v]; ok {
		return left
	}
	return -1
}

// transferSnapshot sends a snapshot to a replica that has missed it. It stops when this node does not serve the volume
// any more. The lock of Controller is held.
func (r *Controller) transferSnapshot(e TransferSnapshot) {
	v, h := e.Snapshot.Volume, r.mirrors[e.Snapshot.Volume]
	var bytes int64
	end := func(err error) { r.step(SnapshotTransferred{Volume: v, Epoch: e.Epoch, Bytes: bytes, Err: err}) }
	if h == nil || h.m == nil || h.closed || h.epoch != e.Epoch {
		r.wg.Go(func() { end(ErrNotServed) })
		return
	}
	m := h.m
	r.transferProgress.set(v, -1)
	r.wg.Go(func() {
		ctx, stop := r.whileOpen(m)
		defer stop()
		d, err := r.openSnapshot(e.Snapshot, nil, func() []ids.Node { return e.From })
		bad, first := int64(0), int64(-1)
		if err == nil {
			d.ReadInBackground()
			a := reader.CopyOptions{To: e.To, Base: e.Base, Older: e.Older}
			a.Remaining = func(n int64) {
				bytes = max(bytes, n)
				r.transferProgress.set(v, n)
			}
			a.Unreadable = func(x block.Extent) {
				if bad += x.Len; first < 0 {
					first = x.Off
				}
			}
			if r.d.Budget != nil {
				a.Wait = r.d.Budget.Wait
			}
			err = d.CopyToReplica(ctx, a)
			d.Close()
		}
		if err == nil && bad > 0 {
			r.logUnreadableBytes(e, bad, first)
		}
		end(err)
	})
}

// whileOpen returns a context that ends when the mirror or the controller ends, or when stop is called.
func (r *Controller) whileOpen(m Mirror) (ctx context.Context, stop func()) {
	ctx, stop = context.WithCancel(r.ctx)
	r.wg.Go(func() {
		select {
		case <-m.Done():
		case <-ctx.Done():
		}
		stop()
	})
	return ctx, stop
}

// logUnreadableBytes writes an event about bytes that no node could read while a snapshot was sent.
func (r *Controller) logUnreadableBytes(e TransferSnapshot, bad, first int64) {
	r.logEvent(event.Unreadable, e.Snapshot.Volume, e.To, event.Args{Case: event.WhileCopied, Snapshot: e.Snapshot.Name,
		Bytes: bad, Offset: first})
}
