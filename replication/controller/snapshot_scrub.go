package controller

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/event"
	"github.com/pmsapp/pmsapp/internal/ids"
	reader "github.com/pmsapp/pmsapp/replication/snapshot"
)

// snapshotScrubs has the scrubs of snapshots that this leader runs, and what they have found (invariant 25). Such a
// scrub reads all bytes that replicas keep for snapshots, and repairs what it can.
type snapshotScrubs struct {
	turn sync.Mutex // held by the scrub that is reading, so that only one reads at a time

	mu   sync.Mutex                      // guards lost and stop
	lost map[ids.Volume]map[ids.ID]int64 // how many bytes of each snapshot no replica can read
	stop map[ids.Volume]func()           // ends the newest scrub of a volume's snapshots
}

// startSnapshotScrub scrubs the snapshots of a volume after the volume itself was scrubbed. If from is not nil, it
// resumes that scrub instead. The lock of Controller is held.
func (r *Controller) startSnapshotScrub(v ids.Volume, h *mirrorHandle, from *catalog.ScrubCursor) {
	if h.m == nil || h.closed || from == nil && len(r.d.Catalog.View().Snapshots[v]) == 0 {
		return
	}
	if from == nil {
		from = &catalog.ScrubCursor{Report: catalog.ScrubReport{Began: time.Now().UTC()}}
	}
	ctx, stop := r.whileOpen(h.m)
	r.snapshotScrubs.mu.Lock()
	if r.snapshotScrubs.stop == nil {
		r.snapshotScrubs.stop, r.snapshotScrubs.lost = map[ids.Volume]func(){}, map[ids.Volume]map[ids.ID]int64{}
	}
	if stopLast := r.snapshotScrubs.stop[v]; stopLast != nil {
		stopLast() // the older scrub is still waiting, and the new one reads everything
	}
	r.snapshotScrubs.stop[v] = stop
	r.snapshotScrubs.mu.Unlock()
	r.wg.Go(func() {
		defer stop()
		r.recordSnapshotScrub(v, h, *from)
		began := from.Report.Began
		for open := r.scrubSnapshots(ctx, v, h, began); len(open) > 0; open = r.rescrubRanges(ctx, v, h, open) {
			select {
			case <-time.After(scrubRetryPause):
			case <-ctx.Done():
				return
			}
		}
	})
}

const (
	// scrubRetryPause is the pause before a deferred range is read again. A range is deferred if no reachable node
	// could read it, but an offline node may have it.
	scrubRetryPause = time.Minute
	// maxDeferredRanges bounds how many deferred ranges are remembered. The next scrub finds the rest.
	maxDeferredRanges = 1024
)

// scrubSnapshots carries out the scrub of a volume's snapshots that began at the given time, from its cursor in the
// catalog on. It returns the ranges that no reachable node could read, but that an offline node may have.
func (r *Controller) scrubSnapshots(ctx context.Context, v ids.Volume, h *mirrorHandle,
	began time.Time) (open []reader.Range) {
	r.snapshotScrubs.turn.Lock()
	defer r.snapshotScrubs.turn.Unlock()
	if ctx.Err() != nil {
		return nil
	}
	view := r.d.Catalog.View()
	volume, _ := volumeIn(view, v)
	from := catalog.ScrubCursor{Report: catalog.ScrubReport{Began: began}}
	if stored := volume.Cursors.SnapshotScrub; stored.BeganAt(began) {
		from = *stored
	}
	p, f := r.newSnapshotScrub(view, v, h)
	progress := resumeSnapshotScrub(from, volume, view.Snapshots[v], &p, f)
	p.Progress = func(x reader.ScrubTarget, offset int64, sum reader.ScrubResult) {
		h.cursors.snapshotScrub.Store(progress.advance(x, offset, sum, f))
	}
	out, err := reader.Scrub(ctx, p)
	r.reportScrubFindings(v, h, f)
	if err != nil {
		return nil
	}
	r.snapshotScrubs.mu.Lock()
	r.snapshotScrubs.lost[v] = f.lost
	r.snapshotScrubs.mu.Unlock()
	r.findings.add(Finding{Kind: SnapshotsScrubbed, Volume: v, Differing: f.differ})
	sum := progress.report(out)
	r.logEvent(event.Scrubbed, v, ids.Node{}, event.Args{Case: event.InSnapshot, Bytes: sum.Bytes,
		Repaired: sum.Repaired, Unreadable: sum.Unreadable, Differing: sum.Differing, Others: out.Undecided})
	r.proposeCursor(catalog.EndScrub{Epoch: h.epoch, Volume: v, Snapshots: true, Began: began}, r.cfg.CallTimeout)
	return f.deferred
}

// rescrubRanges reads the deferred ranges of a volume's snapshots again, and returns those that are still undecided.
func (r *Controller) rescrubRanges(ctx context.Context, v ids.Volume, h *mirrorHandle,
	only []reader.Range) (open []reader.Range) {
	r.snapshotScrubs.turn.Lock()
	defer r.snapshotScrubs.turn.Unlock()
	if ctx.Err() != nil {
		return nil
	}
	p, f := r.newSnapshotScrub(r.d.Catalog.View(), v, h)
	p.Only = only
	_, err := reader.Scrub(ctx, p)
	r.reportScrubFindings(v, h, f)
	if err != nil {
		return nil // the next scrub reads everything
	}
	r.snapshotScrubs.mu.Lock()
	defer r.snapshotScrubs.mu.Unlock()
	for id, n := range r.snapshotScrubs.lost[v] {
		f.lost[id] += n
	}
	r.snapshotScrubs.lost[v] = f.lost
	return f.deferred
}

// scrubFindings is what a scrub of a volume's snapshots has found, for each snapshot.
type scrubFindings struct {
	names    map[ids.ID]string
	lost     map[ids.ID]int64              // bytes that no replica can read
	differ   map[ids.ID]int64              // bytes that differ between replicas, despite valid checksums
	repaired map[ids.Node]map[ids.ID]int64 // bytes that a node could not read, and that were repaired from another node
	first    map[ids.ID]int64              // the offset of the first of all these bytes
	deferred []reader.Range                // ranges that only an offline node may have
	corrupt  bool                          // a replica has lost the index entries of some snapshot data
}

// newSnapshotScrub prepares a scrub of a volume's snapshots. The findings are filled in while it runs.
func (r *Controller) newSnapshotScrub(view *catalog.View, v ids.Volume, h *mirrorHandle) (reader.ScrubOptions,
	*scrubFindings) {
	volume, _ := volumeIn(view, v)
	f := &scrubFindings{names: map[ids.ID]string{}, lost: map[ids.ID]int64{}, differ: map[ids.ID]int64{},
		repaired: map[ids.Node]map[ids.ID]int64{}, first: map[ids.ID]int64{}}
	p := reader.ScrubOptions{Volume: v, Sessions: &epochSessions{r: r, epoch: h.epoch}}
	p.Wait = func(ctx context.Context, n int64) error {
		if r.d.Budget == nil {
			return ctx.Err()
		}
		return r.d.Budget.Wait(ctx, n)
	}
	for _, x := range view.Snapshots[v] {
		k := reader.ScrubTarget{Point: x.ID, Size: x.Size}
		for _, at := range volume.Replicas {
			if slices.Contains(x.CompleteIn, at.Pool) {
				k.Nodes = append(k.Nodes, at.Node)
			}
		}
		f.names[x.ID] = x.Name
		p.Snapshots = append(p.Snapshots, k)
	}
	note := func(in map[ids.ID]int64, x reader.ScrubTarget, at block.Extent) {
		if _, any := f.first[x.Point]; !any {
			f.first[x.Point] = at.Off
		}
		in[x.Point] += at.Len
	}
	began := time.Now()
	p.Repaired = func(x reader.ScrubTarget, n ids.Node, at block.Extent) {
		r.findings.add(Finding{Kind: RangeRepaired, Volume: v, Snapshot: x.Point, Node: n, Range: at, Scrub: began})
		if f.repaired[n] == nil {
			f.repaired[n] = map[ids.ID]int64{}
		}
		note(f.repaired[n], x, at)
	}
	p.Lost = func(x reader.ScrubTarget, at block.Extent) {
		r.findings.add(Finding{Kind: SnapshotRangeLost, Volume: v, Snapshot: x.Point, Range: at})
		note(f.lost, x, at)
	}
	p.Mismatch = func(x reader.ScrubTarget, at block.Extent) { note(f.differ, x, at) }
	p.EntriesLost = func(reader.ScrubTarget, ids.Node) { f.corrupt = true }
	p.Undecided = func(x reader.ScrubTarget, at block.Extent) {
		if len(f.deferred) < maxDeferredRanges {
			r.findings.add(Finding{Kind: SnapshotReadFailed, Volume: v, Snapshot: x.Point, Range: at})
			f.deferred = append(f.deferred, reader.Range{Point: x.Point, At: at})
		}
	}
	return p, f
}

// reportScrubFindings writes the findings to the event log, one entry for each snapshot, and tells Core of corrupt
// snapshots.
func (r *Controller) reportScrubFindings(v ids.Volume, h *mirrorHandle, f *scrubFindings) {
	logEvent := func(kind event.Kind, n ids.Node, in map[ids.ID]int64) {
		for id, bytes := range in {
			r.logEvent(kind, v, n, event.Args{Case: event.InSnapshot, Snapshot: f.names[id], Bytes: bytes,
				Offset: f.first[id]})
		}
	}
	for n, in := range f.repaired {
		logEvent(event.ReplicaRepaired, n, in)
	}
	logEvent(event.Unreadable, ids.Node{}, f.lost)
	logEvent(event.Differ, ids.Node{}, f.differ)
	if f.corrupt {
		r.step(SnapshotsCorrupt{Volume: v, Epoch: h.epoch})
	}
}

// LostBytes returns, for each snapshot of a volume, how many bytes no replica can read. These are the findings of the
// last scrub under this leader.
func (r *Controller) LostBytes(v ids.Volume) map[ids.ID]int64 {
	r.snapshotScrubs.mu.Lock()
	defer r.snapshotScrubs.mu.Unlock()
	return maps.Clone(r.snapshotScrubs.lost[v])
}
