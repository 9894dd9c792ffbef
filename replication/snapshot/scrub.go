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

// ScrubTarget is a snapshot that Scrub has to check.
type ScrubTarget struct {
	Point ids.ID     // the id of the snapshot point
	Size  int64      // the size of the snapshot, in bytes
	Nodes []ids.Node // the nodes on which it is complete
}

// ScrubOptions says what Scrub has to check, and has the functions that it calls with the results. These must not call
// Scrub.
type ScrubOptions struct {
	Volume    ids.Volume
	Snapshots []ScrubTarget // all snapshots of the volume, the oldest first
	Sessions  Sessions
	// Wait is the rate limiter: it blocks until each node may read n more bytes, or returns the error of ctx.
	Wait func(ctx context.Context, n int64) error
	// Repaired is called when a node could not read these bytes, and was repaired with those of another node.
	Repaired func(x ScrubTarget, n ids.Node, at block.Extent)
	// Lost is called for bytes that no node can read.
	Lost func(x ScrubTarget, at block.Extent)
	// Mismatch is called for bytes that differ between nodes, although each node's bytes match their checksums. They
	// are not changed.
	Mismatch func(x ScrubTarget, at block.Extent)
	// EntriesLost is called when a node has lost undo log entries, the records that say which chunks it has saved for
	// the snapshot.
	EntriesLost func(x ScrubTarget, n ids.Node)
	// Undecided is called for bytes that no reachable node can read, while another node that may have them is
	// unreachable.
	Undecided func(x ScrubTarget, at block.Extent)
	// Only restricts the scrub to these ranges, unless it is empty. It is used to recheck what an earlier Scrub has
	// reported as Undecided.
	Only []Range
	// From is where an interrupted scrub resumes. It has no effect on Only.
	From Position
	// Progress, if it is not nil, is called when everything before an offset of the snapshot x was checked. The nodes
	// in x are those that have taken part all the way, and sum is the result so far. It is not called for Only.
	Progress func(x ScrubTarget, offset int64, sum ScrubResult)
}

// Position is an offset in one of ScrubOptions.Snapshots.
type Position struct {
	Snapshot int // the index in the list
	Off      int64
}

// Before tells whether a scrub reaches p before o.
func (p Position) Before(o Position) bool {
	return p.Snapshot < o.Snapshot || p.Snapshot == o.Snapshot && p.Off < o.Off
}

// Range is a range of a snapshot.
type Range struct {
	Point ids.ID
	At    block.Extent
}

// ScrubResult is the result of Scrub, in bytes. Repaired, Lost, Mismatch and Undecided count the bytes in each of the
// outcomes that the callbacks of the same names in ScrubOptions report.
type ScrubResult struct {
	Read      int64 // how many bytes all nodes together have read
	Repaired  int64
	Lost      int64
	Mismatch  int64
	Undecided int64
}

const (
	// scrubStep is how many bytes each node reads at a time, at most.
	scrubStep = 256 << 10
	// While a replica is merging its undo logs, it refuses a repair. The repair is then tried again up to repairTries
	// times, with a pause of repairPause before each.
	repairTries = 5
	repairPause = 200 * time.Millisecond
	// maxFailedRepairs is how many repairs of a replica may fail in a row. After that no repair of this replica is
	// tried until the scrub reaches the next snapshot.
	maxFailedRepairs = 8
)

// Scrub scrubs the snapshots of a volume. It reads the old bytes that copy-on-write has saved in the undo logs,
// compares these between all replicas that have the complete snapshots, and repairs what a replica cannot read. Each
// chunk is read only once, for the snapshot in whose undo log it lies. So the cost depends on the size of the logs, not
// on that of the snapshots. Scrub ends early only if ctx ends.
func Scrub(ctx context.Context, p ScrubOptions) (ScrubResult, error) {
	q := scrubber{ScrubOptions: p, offline: map[ids.Node]bool{}, failedRepairs: map[ids.Node]int{}}
	for _, spot := range p.Only {
		i := slices.IndexFunc(p.Snapshots, func(x ScrubTarget) bool { return x.Point == spot.Point })
		if i < 0 {
			continue // the snapshot was deleted
		}
		if err := q.scrubRange(ctx, i, p.Snapshots[i], spot.At); err != nil {
			return q.out, err
		}
	}
	if len(p.Only) > 0 {
		return q.out, nil
	}
	for at := p.From; at.Snapshot < len(p.Snapshots); at = (Position{Snapshot: at.Snapshot + 1}) {
		clear(q.offline)
		clear(q.failedRepairs)
		if err := q.scrubSnapshot(ctx, at); err != nil {
			return q.out, err
		}
	}
	return q.out, nil
}

// scrubber is the state of a Scrub.
type scrubber struct {
	ScrubOptions
	out ScrubResult
	// offline has the nodes that could not be reached. Each attempt takes a while, so they are not asked again until
	// the scrub reaches the next snapshot.
	offline       map[ids.Node]bool
	failedRepairs map[ids.Node]int // by node: how many repairs have failed in a row that might succeed later
}

// scrubRange checks a range of the i-th snapshot on all its nodes, scrubStep bytes at a time.
func (q *scrubber) scrubRange(ctx context.Context, i int, x ScrubTarget, at block.Extent) error {
	for from := at.Off; from < at.Off+at.Len; from += scrubStep {
		chunk := block.Extent{Off: from, Len: min(scrubStep, at.Off+at.Len-from)}
		if err := q.Wait(ctx, chunk.Len); err != nil {
			return err
		}
		q.compare(ctx, i, x, chunk)
		q.reportProgress(ctx, x, chunk.Off+chunk.Len)
	}
	return nil
}

// reportProgress calls Progress, unless the end of ctx may have cut the last step short.
func (q *scrubber) reportProgress(ctx context.Context, x ScrubTarget, offset int64) {
	if q.Progress != nil && len(q.Only) == 0 && ctx.Err() == nil {
		x.Nodes = slices.DeleteFunc(slices.Clone(x.Nodes), func(n ids.Node) bool { return q.offline[n] })
		q.Progress(x, offset, q.out)
	}
}

// scrubSnapshot checks the old bytes that copy-on-write has saved between a snapshot and the next one, from an offset
// on.
func (q *scrubber) scrubSnapshot(ctx context.Context, from Position) error {
	i, x, window := from.Snapshot, q.Snapshots[from.Snapshot], int64(firstWindow)
	x.Nodes = slices.Clone(x.Nodes)
	for off := from.Off; off < x.Size; {
		n := min(window, x.Size-off)
		list, full := q.savedRanges(ctx, i, &x, off, n)
		if full && n > firstWindow {
			window = max(window/4, firstWindow)
			continue
		}
		named := int64(0)
		for _, at := range list {
			named += at.Len
			if err := q.scrubRange(ctx, i, x, at); err != nil {
				return err
			}
		}
		off += n
		q.reportProgress(ctx, x, off)
		if len(list) < maxRangesPerResponse/8 && named <= n/2 {
			window = min(window*4, lastWindow)
		}
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
	}
	return nil
}

// savedRanges returns the ranges for which at least one replica has old bytes in the undo log that begins at the i-th
// snapshot. The result full is true if there are more ranges than fit into one response. If a replica has lost undo log
// entries, so that it does not know which chunks it has saved, nothing on it can be checked, and it is removed from
// x.Nodes.
func (q *scrubber) savedRanges(ctx context.Context, i int, x *ScrubTarget, off, n int64) (list []block.Extent,
	full bool) {
	for _, node := range slices.Clone(x.Nodes) {
		c := peer.Command{Kind: peer.SnapshotDiff, Point: peer.SnapshotPoint{ID: x.Point}, Off: off, Len: n,
			MaxExtents: maxRangesPerResponse}
		for _, y := range q.Snapshots[i+1:] {
			if slices.Contains(y.Nodes, node) {
				c.BasePoint = y.Point
				break
			}
		}
		a := q.query(ctx, node, c)
		if errors.Is(a.Err, peer.ErrMedium) && pause(ctx, rereadPause) { // the disk may have failed only for a moment
			a = q.query(ctx, node, c)
		}
		if ctx.Err() != nil {
			return nil, false
		}
		if errors.Is(a.Err, peer.ErrMedium) {
			q.EntriesLost(*x, node)
			x.Nodes = slices.DeleteFunc(x.Nodes, func(o ids.Node) bool { return o == node })
			if len(x.Nodes) == 0 {
				q.out.Lost += n
				q.Lost(*x, block.Extent{Off: off, Len: n})
			}
		}
		// A replica scans a limited number of undo log entries for one response, and includes the whole rest of the
		// range unchecked.
		k := len(a.Extents)
		full = full || k >= maxRangesPerResponse ||
			k > 0 && a.Extents[k-1].Len > firstWindow && a.Extents[k-1].Off+a.Extents[k-1].Len == off+n
		list = append(list, a.Extents...)
	}
	slices.SortFunc(list, func(a, b block.Extent) int { return int(min(max(a.Off-b.Off, -1), 1)) })
	out := list[:0]
	for _, e := range list {
		if k := len(out); k > 0 && e.Off <= out[k-1].Off+out[k-1].Len {
			out[k-1].Len = max(out[k-1].Len, e.Off+e.Len-out[k-1].Off)
		} else {
			out = append(out, e)
		}
	}
	return out, full
}

// query sends a command to a node, and returns the response. A node that was unreachable is not asked again.
func (q *scrubber) query(ctx context.Context, n ids.Node, c peer.Command) peer.Response {
	if q.offline[n] {
		return peer.Response{Err: peer.ErrLost}
	}
	c.Volume = q.Volume
	a := queryNode(ctx, q.Sessions, n, c)
	q.offline[n] = isUnreachable(a.Err)
	return a
}

// readDigests makes a node read a range of a snapshot. CRCs would not do for comparing the results, because they are
// equal for all versions of a block that ends with its own CRC.
func (q *scrubber) readDigests(ctx context.Context, n ids.Node, x ScrubTarget, at block.Extent) peer.Response {
	return q.query(ctx, n, peer.Command{Kind: peer.SnapshotDigests, Point: peer.SnapshotPoint{ID: x.Point},
		Off: at.Off, Len: at.Len})
}

// isUnreachable reports whether an error means that a node or its pool is unreachable. Such an error says nothing about
// the old bytes.
func isUnreachable(err error) bool {
	return err != nil && !errors.Is(err, peer.ErrMedium) && !errors.Is(err, peer.ErrInvalid)
}

// compare makes all nodes read the same range of a snapshot. If a node cannot read some blocks, it repairs them with
// those of another node.
func (q *scrubber) compare(ctx context.Context, i int, x ScrubTarget, at block.Extent) {
	var good, bad []ids.Node
	var digests []peer.Digest
	differ, away := false, false
	for _, n := range x.Nodes {
		a := q.readDigests(ctx, n, x, at)
		switch {
		case a.Err == nil && len(good) == 0:
			good, digests = append(good, n), a.Digests
		case a.Err == nil:
			good, differ = append(good, n), differ || !slices.Equal(digests, a.Digests)
		case errors.Is(a.Err, peer.ErrMedium):
			bad = append(bad, n)
		default:
			away = away || isUnreachable(a.Err)
		}
	}
	q.out.Read += at.Len * int64(len(good)+len(bad))
	half := at.Len / 2 / blockSize * blockSize
	switch {
	case half > 0 && (differ || len(bad) > 0): // search for the blocks that are wrong
		q.compare(ctx, i, x, block.Extent{Off: at.Off, Len: half})
		q.compare(ctx, i, x, block.Extent{Off: at.Off + half, Len: at.Len - half})
	case differ:
		q.out.Mismatch += at.Len
		q.Mismatch(x, at)
	case len(bad) > 0 && len(good) == 0 && away:
		q.out.Undecided += at.Len
		q.Undecided(x, at)
	case len(bad) > 0 && len(good) == 0:
		q.reportLost(ctx, i, x, at)
	case len(bad) > 0:
		q.repair(ctx, i, x, at, good[0], bad)
	}
}

// repair copies a block from a node that can read it to the nodes that cannot.
func (q *scrubber) repair(ctx context.Context, i int, x ScrubTarget, at block.Extent, from ids.Node, bad []ids.Node) {
	data := block.Get(int(at.Len))
	defer block.Put(data)
	if q.query(ctx, from, peer.Command{Kind: peer.ReadSnapshot, Point: peer.SnapshotPoint{ID: x.Point}, Off: at.Off,
		Len:  at.Len,
		Data: data}).Err != nil {
		return // the next scrub will find the block again
	}
	for _, n := range bad {
		if q.failedRepairs[n] < maxFailedRepairs && q.repairOn(ctx, x, at, n, data) {
			q.out.Repaired += at.Len
			q.Repaired(x, n, at)
		}
	}
}

// repairOn writes a block to a node, and returns whether the node can read it after that.
func (q *scrubber) repairOn(ctx context.Context, x ScrubTarget, at block.Extent, n ids.Node, data []byte) bool {
	c := peer.Command{Kind: peer.RepairSnapshot, Point: peer.SnapshotPoint{ID: x.Point}, Off: at.Off, Len: at.Len,
		Data: data}
	for range repairTries {
		a := q.query(ctx, n, c)
		if a.Err == nil {
			q.failedRepairs[n] = 0
			a = q.readDigests(ctx, n, x, at)
			return a.Err == nil // if the block has not changed since the snapshot, a scrub of the volume repairs it
		}
		if !errors.Is(a.Err, peer.ErrMedium) {
			return false
		}
		if !pause(ctx, repairPause) {
			return false
		}
	}
	q.failedRepairs[n]++
	return false
}

// pause waits for the time d. It returns false if ctx ends first.
func pause(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}

// reportLost reports a block that no node can read. It reports it for the i-th snapshot, and for all older ones that
// have the same block.
func (q *scrubber) reportLost(ctx context.Context, i int, x ScrubTarget, at block.Extent) {
	q.out.Lost += at.Len
	q.Lost(x, at)
	for _, y := range slices.Backward(q.Snapshots[:i]) {
		if at.Off+at.Len > y.Size {
			continue
		}
		some, read := false, false // a node that is unreachable counts as one that can read the block
		for _, n := range y.Nodes {
			a := q.readDigests(ctx, n, y, at)
			some, read = some || errors.Is(a.Err, peer.ErrMedium), read || a.Err == nil || isUnreachable(a.Err)
		}
		if read || !some {
			return // this snapshot, and so all older ones, have another block there
		}
		q.Lost(y, at)
	}
}
