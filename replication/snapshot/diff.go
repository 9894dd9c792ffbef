package snapshot

import (
	"context"
	"errors"
	"time"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
)

const (
	// maxRangesPerResponse is how many ranges one response may have, at most.
	maxRangesPerResponse = 8192
	// firstWindow and lastWindow are the smallest and the largest range that one query is about. firstWindow is so
	// small that all of its ranges fit into one response.
	firstWindow = maxRangesPerResponse * 16 << 10
	lastWindow  = 1 << 40
)

// Diff calls fn, in ascending order, for the ranges of [off, end) in which the snapshot may differ from the snapshot
// base, or from the current volume if base is zero. Everywhere else the two are equal. The ranges consist of chunks of
// 16 KiB, and may touch. If fn returns an error, Diff ends with it.
func (d *Device) Diff(ctx context.Context, base ids.ID, off, end int64, fn func(block.Extent) error) error {
	return d.walk(ctx, peer.Command{Kind: peer.SnapshotDiff, BasePoint: base}, false, off, end, fn)
}

// Changed calls fn for the ranges in which the snapshot may differ from the snapshot base. Unlike Diff, it is for a
// caller that uses the result only to read less, such as a backup. If no reachable node has both snapshots, it waits
// only briefly for the others, and then reports the whole range.
func (d *Device) Changed(ctx context.Context, base ids.ID, off, end int64, fn func(block.Extent) error) error {
	at := off // everything before it was reported
	isHeld := func(hold time.Duration) (held bool, err error) {
		var stop error
		err = d.walkWithin(ctx, hold, peer.Command{Kind: peer.SnapshotDiff, BasePoint: base}, false, at, end,
			func(x block.Extent) error {
				at, stop = x.Off+x.Len, fn(x)
				return stop
			})
		return stop == nil && errors.Is(err, block.ErrHeld), err
	}
	if !d.lacksBase.Load() {
		if held, err := isHeld(min(d.cfg.Hold, failurePenalty)); !held {
			return err
		}
	}
	// The caller needs the snapshot itself in any case, so wait for a node that has it. That node may have the base
	// snapshot, too, so the diff is tried once more afterwards.
	_, err := d.query(ctx, peer.Command{Kind: peer.SnapshotExtents, Off: off, Len: min(end-off, firstWindow),
		MaxExtents: maxRangesPerResponse})
	if err != nil && !errors.Is(err, block.ErrMedium) {
		return err
	}
	if held, err := isHeld(0); !held {
		return err
	}
	d.lacksBase.Store(true)
	if at == end {
		return nil
	}
	return fn(block.Extent{Off: at, Len: end - at})
}

// ExactDiff is like Diff, but it is for a caller that has a cheaper way than reading everything. If no node has both
// snapshots, it returns ErrNowhere, where Diff would report the whole range.
func (d *Device) ExactDiff(ctx context.Context, base ids.ID, off, end int64, fn func(block.Extent) error) error {
	if off >= end {
		return nil
	}
	c := peer.Command{Kind: peer.SnapshotDiff, BasePoint: base, Off: off, Len: min(end-off, undoChunk), MaxExtents: 1}
	if _, err := d.query(ctx, c); err != nil {
		return err
	}
	return d.Diff(ctx, base, off, end, fn)
}

// Data calls fn, in ascending order, for the ranges in which the snapshot has data. Everything between them reads as
// zeros. Adjacent ranges are not always merged. If fn returns an error, Data ends with it.
func (d *Device) Data(ctx context.Context, off, end int64, fn func(block.Extent) error) error {
	return d.walk(ctx, peer.Command{Kind: peer.SnapshotExtents}, false, off, end, fn)
}

// walk sends the range query c (a diff or a list of extents) for [off, end), one window at a time, and calls fn for
// each range in the responses. It enlarges the window while the responses are short. If no node can answer, fn gets the
// whole window. If the parameter exact is true, that fallback applies only when no node has both snapshot points; a
// medium error is returned instead.
func (d *Device) walk(ctx context.Context, c peer.Command, exact bool, off, end int64,
	fn func(block.Extent) error) error {
	return d.walkWithin(ctx, d.cfg.Hold, c, exact, off, end, fn)
}

// walkWithin sends a range query window by window, as walk does. The parameter hold replaces Config.Hold as the longest
// wait for an unreachable node.
func (d *Device) walkWithin(ctx context.Context, hold time.Duration, c peer.Command, exact bool, off, end int64,
	fn func(block.Extent) error) error {
	window := int64(firstWindow)
	for off < end {
		c.Off, c.Len, c.MaxExtents = off, min(window, end-off), maxRangesPerResponse
		a, err := d.queryWithin(ctx, hold, c)
		if err == nil && c.Kind == peer.SnapshotDiff && c.BasePoint.IsZero() {
			// The response depends on the current volume, so it counts only if this node still leads (invariant 11).
			err = block.Do(d.cfg.Live, &block.Request{Op: block.Read})
		}
		// ErrNowhere means here that no node has both snapshot points.
		if exact && err != nil && !errors.Is(err, ErrNowhere) {
			return err
		}
		unknown := err != nil
		list, err := extents(a, err, c.Off, c.Len)
		named := int64(0)
		for _, x := range list {
			named += x.Len
		}
		n := len(list)
		switch {
		case err != nil:
			return err
		case n == maxRangesPerResponse && window > firstWindow:
			window = max(window/4, firstWindow) // the response is full, so its last range may be too long
			continue
		case n > 0 && !unknown && list[n-1].Len > firstWindow && list[n-1].Off+list[n-1].Len == c.Off+c.Len:
			// A replica scans a limited number of undo log entries for one response, and includes the whole rest of the
			// range unchecked. So walk asks again about that part.
			list[n-1].Len, window = firstWindow, firstWindow
			c.Len = list[n-1].Off + firstWindow - c.Off
		case n < maxRangesPerResponse/8 && (unknown || named <= c.Len/2):
			window = min(window*4, lastWindow)
		}
		for _, x := range list {
			if err := fn(x); err != nil {
				return err
			}
		}
		off += c.Len
	}
	return nil
}
