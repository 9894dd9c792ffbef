package undo

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// This file removes the entries that a rollback has made needless (DESIGN.md, "Pruning").

// PruneRequest says what Pruning.Run does.
type PruneRequest struct {
	Range Range // only entries in this range of the replica are looked at
	// HasMoreRounds says that the rollback goes on. Until the next pruning or snapshot point, logs are then not merged,
	// and Save skips the chunks that all points find in older logs.
	HasMoreRounds bool
	// ReadLive reads the live bytes as Live.ReadAt does, but from the disk and never from a cache.
	ReadLive func(b []byte, off int64) error
	// FlushLive makes the live bytes durable.
	FlushLive func() error
}

// Pruning is a pruning that has begun.
type Pruning struct {
	l      *Logs
	target ids.ID
	// boundary is the log that was the newest at the beginning. Only logs before it are pruned.
	boundary *log
	graph    logGraph
	pruned   []prunedEntries // for each log of graph
}

// BeginPrune begins to prune the logs of a replica that was rolled back to the snapshot point target, wholly or in
// part. From now on each chunk is saved again at its next change. As with Begin, there is no I/O, and the caller must
// have waited for all writes. Unless there is an error, the caller must call Run.
func (l *Logs) BeginPrune(target ids.ID) (*Pruning, error) {
	l.mu.Lock()
	defer l.mu.Unlock()

	if err := l.checkComplete(target); err != nil {
		return nil, err
	}

	x, size := l.newest, l.opt.Live.Size()
	isPointUnwritten := x.number == 0 && x.isWanted() // a new log would replace it
	if l.running || len(l.claims) > 0 || l.pruneBoundary != nil || isPointUnwritten {
		return nil, ErrBusy
	}

	if !x.mayBeBoundary(size) {
		l.addNewest(startPoint{from: l.opt.NewID(), continuation: true, size: size})
	}

	l.pruneBoundary = l.newest
	l.saved.Store(newChunkSet(size))

	return &Pruning{l: l, target: target, boundary: l.newest}, nil
}

// mayBeBoundary reports whether the newest log of a replica of some size is as good as a new boundary. The caller holds
// Logs.mu.
func (x *log) mayBeBoundary(size int64) bool {
	return x.index != nil && len(x.index) == 0 && x.point.continuation && x.point.size == size
}

// Run removes the entries that no snapshot point needs, and frees their space. It changes the content of no point that
// can still be read, whatever the live bytes are. Hosts may write meanwhile. After an error it can be repeated.
func (p *Pruning) Run(ctx context.Context, request PruneRequest) error {
	defer p.end(request.HasMoreRounds)

	if err := request.FlushLive(); err != nil {
		return err
	}

	err := p.l.withMaintenanceLock(ctx, func() error { return p.prepare(ctx) })
	if err != nil || request.Range.Len == 0 {
		return err
	}

	// The comparison may take hours. It holds no lock, because Logs.tasks leaves complete logs alone meanwhile.
	if err := p.compare(ctx, request); err != nil {
		return err
	}

	isWhole := request.Range.Off == 0 && request.Range.Len >= p.l.opt.Live.Size()

	return p.l.withMaintenanceLock(ctx, func() error { return p.commit(ctx, isWhole) })
}

func (p *Pruning) end(hasMoreRounds bool) {
	p.l.mu.Lock()
	p.l.pruneBoundary = nil
	p.l.isRollingBack.Store(hasMoreRounds)
	p.l.mu.Unlock()

	p.l.opt.Wake()
}

// withMaintenanceLock stops a running merge, and calls fn with l.maintenanceMu held.
func (l *Logs) withMaintenanceLock(ctx context.Context, fn func() error) error {
	calm := l.maintenanceMu.preempt()
	err := l.maintenanceMu.lockWithin(ctx)
	calm()

	if err != nil {
		return err
	}

	defer l.maintenanceMu.Unlock()

	if err := l.Err(); err != nil {
		return err
	}

	return fn()
}

// prepare gives all logs before the boundary a table, and durably ends their dropped snapshot points. The caller holds
// l.maintenanceMu.
func (p *Pruning) prepare(ctx context.Context) error {
	l := p.l
	if err := errors.Join(l.closeFiles(), l.makeDurable(ctx), p.persistBoundary()); err != nil {
		return err
	}

	l.mu.Lock()
	tables, _ := l.tableTasks(slices.SortedFunc(maps.Values(l.logs), byNumber))
	l.mu.Unlock()

	for _, writeTable := range tables {
		if err := writeTable(); err != nil {
			return err
		}
	}

	l.mu.Lock()
	p.graph = l.newGraph(p.target, p.boundary, func(x *log) bool { return x.isWanted() || l.isPinned(x) })
	l.mu.Unlock()

	if err := p.checkGraph(); err != nil {
		return err
	}

	for i := range p.graph {
		if x := &p.graph[i]; !x.isKept {
			err := l.withFileToRead(x.log, "ending a snapshot point", func(f *logFile) error {
				return l.endPoint(x.log, f)
			})
			if err != nil {
				return err
			}
		}
	}

	// A reader may have fetched live bytes from before the rollback, and rely on an entry to correct them.
	l.repairCount.Add(2)
	l.awaitReaders(nil)

	return nil
}

// persistBoundary gives the boundary a file, without which the log before it cannot get a table.
func (p *Pruning) persistBoundary() error {
	l := p.l

	l.mu.Lock()
	id, hasFile := p.boundary.point.from, p.boundary.number != 0
	l.mu.Unlock()

	if !hasFile {
		if err := l.prepareWithSlop(); err != nil {
			return err
		}
	}

	if err := l.Persist(id); errors.Is(err, ErrNoPoint) {
		return ErrBusy // a new snapshot point has replaced the boundary
	} else if err != nil {
		return err
	}

	return nil
}

// checkGraph returns an error unless all entries and all readers of the graph's logs are known.
func (p *Pruning) checkGraph() error {
	l := p.l
	l.mu.Lock()
	defer l.mu.Unlock()

	if err := l.checkComplete(p.target); err != nil {
		return err
	}

	if len(l.unread) > 0 {
		return ErrUnreadable
	}

	for i := range p.graph {
		x := p.graph[i].log
		if l.logs[x.point.from] != x || !x.header.hasTable || x.isCorrupt() || l.isUnwritable(x) {
			return fmt.Errorf("%w: %s cannot be pruned", ErrCorrupt, nameOf(x.number))
		}
	}

	return nil
}
