package snapshot

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
)

const (
	// sessionWait is how long a read waits for the session with one node before it tries the next node.
	sessionWait = 250 * time.Millisecond
	// failurePenalty is how long a node stays at the end of the query order after it was unreachable or lacked the
	// snapshot.
	failurePenalty = 5 * time.Second
	// retryPause is the pause before a read asks all nodes once more.
	retryPause = 200 * time.Millisecond
)

// ReadInBackground says that no host uses the device, so a full link may compress its reads (peer.Command.Background).
func (d *Device) ReadInBackground() { d.isBackground.Store(true) }

// query sends a command to one node after the other, and returns the first response without an error. If no node could
// carry the command out, but one that may have the snapshot was unreachable, query tries again. It does so for at most
// Config.Hold, and then returns block.ErrHeld. It returns block.ErrMedium if all nodes have answered, and none has the
// bytes.
func (d *Device) query(ctx context.Context, c peer.Command) (peer.Response, error) {
	return d.queryWithin(ctx, d.cfg.Hold, c)
}

// queryWithin asks one node after the other, as query does. The parameter hold replaces Config.Hold as the longest wait
// for an unreachable node.
func (d *Device) queryWithin(ctx context.Context, hold time.Duration, c peer.Command) (peer.Response, error) {
	c.Volume, c.Point.ID = d.cfg.Volume, d.cfg.Point
	if c.Kind == peer.ReadSnapshot {
		d.noteReading()
		c.Background = d.isBackground.Load()
	}
	among := d.cfg.Nodes
	if c.Kind == peer.SnapshotDiff && c.BasePoint.IsZero() {
		// The node compares with its live bytes, so it must be a member of the in-sync set.
		among = d.cfg.Members
	}
	until := time.Now().Add(hold)
	for {
		medium, missing := false, false
		for _, n := range d.queryOrder(among()) {
			a := d.queryNode(ctx, n, c)
			switch {
			case a.Err == nil:
				return a, nil
			case errors.Is(a.Err, peer.ErrMedium):
				medium = true
				continue
			case errors.Is(a.Err, peer.ErrInvalid):
			default: // the node or its pool is unreachable, or not fenced yet
				missing = true
			}
			d.mu.Lock()
			d.failed[n] = time.Now()
			d.mu.Unlock()
		}
		if medium && c.Kind == peer.ReadSnapshot && d.cfg.ReadFailed != nil {
			d.cfg.ReadFailed(block.Extent{Off: c.Off, Len: c.Len})
		}
		switch {
		case ctx.Err() != nil:
			return peer.Response{}, context.Cause(ctx)
		case medium && (!missing || d.cfg.SkipsAbsent && c.Kind == peer.ReadSnapshot):
			return peer.Response{}, block.ErrMedium
		case !missing:
			return peer.Response{}, ErrNowhere
		case !time.Now().Before(until):
			return peer.Response{}, block.ErrHeld
		}
		select {
		case <-time.After(retryPause):
		case <-ctx.Done():
			return peer.Response{}, context.Cause(ctx)
		}
	}
}

// queryOrder returns the nodes in the order in which they are asked. That is the order of the list, except that nodes
// that have failed recently come last.
func (d *Device) queryOrder(list []ids.Node) []ids.Node {
	list = slices.Clone(list)
	d.mu.Lock()
	defer d.mu.Unlock()
	late := func(n ids.Node) int {
		if at, ok := d.failed[n]; ok && time.Since(at) < failurePenalty {
			return 1
		}
		return 0
	}
	slices.SortStableFunc(list, func(a, b ids.Node) int { return late(a) - late(b) })
	return list
}

// queryNode sends a command to a node, and returns the response. ctx bounds only the time to get a session. After that
// queryNode always waits for the response, because the session uses c.Data until then. If the session ends, that counts
// as a response, too.
func (d *Device) queryNode(ctx context.Context, n ids.Node, c peer.Command) peer.Response {
	return queryNode(ctx, d.cfg.Sessions, n, c)
}

func queryNode(ctx context.Context, all Sessions, n ids.Node, c peer.Command) peer.Response {
	short, cancel := context.WithTimeout(ctx, sessionWait)
	defer cancel()
	s, err := all.Session(short, n)
	if err != nil {
		return peer.Response{Err: err}
	}
	return peer.Do(s, c)
}
