package undo

import (
	"context"
	"math"
	"slices"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// This file predicts how a rollback in place changes the use of the pool (DESIGN.md, "The space for a rollback"). It
// reads only the tables of logs.

const (
	// stageChunks is how many chunks that take space are written back in one stage of the estimate: 4 MiB.
	stageChunks = 256
	// minWorkspace is the least free space with which a rollback goes in rounds, besides its logs' preallocated space.
	minWorkspace = 8 << 20
	// tablesOfWorkspace is how many times the size of the tables has to be free. Each round rewrites the tables, so
	// smaller rounds would write more tables than data.
	tablesOfWorkspace = 8
	// boundaryBytes is how much the file of a pruning's boundary takes at least.
	boundaryBytes = 256 << 10
	// neverFreed is the stage of a unit that stays in use.
	neverFreed = math.MaxInt32
)

// RollbackPlan describes a rollback in place that has not begun.
type RollbackPlan struct {
	Target ids.ID
	Kept   []ids.ID // the snapshots that stay; other points stay only if they are held
	// HasData reports whether the live replica has allocated a chunk. It is called with ascending offsets.
	HasData func(off int64) (bool, error)
}

// RollbackEstimate says how much space a rollback in place takes, in bytes.
type RollbackEstimate struct {
	Needs  int64 // how much has to be free when it begins
	Growth int64 // how much more is used when it has ended; negative if it frees space
}

// estimator adds up what each stage of a rollback takes and frees. Stage 0 has the chunks that need neither allocation
// nor copy-on-write, which the leader writes back first, and the entries that nobody reads. The other chunks follow in
// the order of their offsets.
type estimator struct {
	plan  RollbackPlan
	graph logGraph
	unit  int64 // the unit in which the pool allocates space, but at least a chunk

	changes    []int64 // for each stage: by how many bytes it changes the use of the pool
	lateChunks int64   // how many chunks the stages after 0 have
	savesBytes bool    // some chunk needs copy-on-write
	zeroed     int64   // how many bytes of live data become holes in stage 0

	liveUnit    int64 // the unit of the live replica that the last chunk is in
	isAllocated bool  // writing back allocates that unit
	holes       int64 // how many of its chunks become holes
	holeStage   int   // the stage of the last of these

	logs []logEstimate // for each log of the graph
}

// logEstimate is what an estimator knows about one log.
type logEstimate struct {
	entries     int64
	end         int64           // the end of its table, where a pruning writes the next one
	prunedEarly int64           // how many entries stage 0 removes
	freedEarly  int64           // how many bytes stage 0 frees
	freedIn     map[int64]int32 // on a block device: the stage in which each unit becomes free
}

// EstimateRollback returns the space that a rollback in place to a snapshot point would take. It makes the file for the
// first pruning's boundary if it can, so that other volumes cannot take that space.
func (l *Logs) EstimateRollback(ctx context.Context, plan RollbackPlan) (result RollbackEstimate, err error) {
	defer l.opt.Wake() // a merge was stopped

	err = l.withMaintenanceLock(ctx, func() error {
		g, err := l.graphAfterDiscard(plan)
		if err != nil {
			return err
		}

		return l.withCursors(g, func() error {
			result, err = l.estimate(ctx, g, plan)
			return err
		})
	})

	return result, err
}

// graphAfterDiscard returns the graph in which the snapshots that the plan gives up are no longer kept.
func (l *Logs) graphAfterDiscard(plan RollbackPlan) (logGraph, error) {
	l.mu.Lock()
	defer l.mu.Unlock()

	if err := l.checkComplete(plan.Target); err != nil {
		return nil, err
	}

	return l.newGraph(plan.Target, nil, func(x *log) bool {
		return x.isWanted() && (slices.Contains(plan.Kept, x.point.from) || l.holds[x.point.from])
	}), nil
}

// secureBoundary reports whether a pruning can have a file for its boundary. The caller holds l.maintenanceMu.
func (l *Logs) secureBoundary() bool {
	size := l.opt.Live.Size()

	l.mu.Lock()
	hasFile := l.newest != nil && l.newest.number != 0 && l.newest.mayBeBoundary(size)
	l.mu.Unlock()

	if hasFile || l.prepareInFullPool() == nil {
		return true
	}

	if l.prepare(smallestGeometry(), true) != nil {
		return false
	}

	// No guest can take the slop space, but dry runs would use it up if they kept their files.
	l.preallocMu.Lock()
	l.discardSpare()
	l.preallocMu.Unlock()

	return l.removeDiscarded() == nil
}

func (l *Logs) estimate(ctx context.Context, g logGraph, plan RollbackPlan) (RollbackEstimate, error) {
	e := estimator{plan: plan, graph: g, unit: Chunk, changes: []int64{0}, liveUnit: -1}

	for i := range g {
		e.logs = append(e.logs, l.newLogEstimate(&g[i]))

		if file := g[i].cursor.file; file != nil {
			e.unit = max(e.unit, unitOf(file.File))
		}
	}

	if err := g.eachChunk(ctx, Range{Off: 0, Len: l.opt.Live.Size()}, e.addChunk); err != nil {
		return RollbackEstimate{}, err
	}

	result := e.result(int64(l.opt.geo.step) * Chunk)
	if !l.secureBoundary() {
		result.Needs += max(e.unit, boundaryBytes)
	}

	return result, nil
}

func (l *Logs) newLogEstimate(x *graphLog) logEstimate {
	c := x.cursor
	estimate := logEstimate{entries: int64(len(c.list)), freedIn: map[int64]int32{}}

	if c.r != nil {
		estimate.entries, estimate.end = int64(c.r.t.entries), c.r.t.end
	} else if len(c.list) > 0 {
		_, estimate.end = tablePlace(l.headerOf(x.log).geo, c.list, estimate.entries)
	}

	return estimate
}

// addChunk counts what it takes and frees to write one chunk back.
func (e *estimator) addChunk(chunk uint32) error {
	hasData, err := e.plan.HasData(int64(chunk) * Chunk)
	if err != nil {
		return err
	}

	wanted := e.targetEntry(chunk)
	isHole := wanted.slot == slotZeros
	mustSave := e.graph.markRead(chunk)
	e.savesBytes = e.savesBytes || mustSave

	stage := 0
	if (mustSave && hasData) || (!isHole && !hasData) {
		stage = 1 + int(e.lateChunks/stageChunks)
		e.lateChunks++
	}

	if stage == len(e.changes) {
		e.changes = append(e.changes, 0)
	}

	if mustSave && hasData {
		e.changes[stage] += Chunk + Chunk/32
	}

	e.addLiveChange(chunk, stage, hasData, isHole)

	e.graph.markPruned(chunk, func(i int) bool { return !mustSave && e.graph[i].entry.sums == wanted.sums })
	for i := range e.graph {
		e.addEntry(i, stage)
	}

	return nil
}

// targetEntry returns the entry that describes the target's content of a chunk.
func (e *estimator) targetEntry(chunk uint32) entry {
	isTarget := true
	for i := range e.graph {
		x := &e.graph[i]
		switch {
		case !x.isInChain:
			continue
		case isTarget && int64(chunk)*Chunk >= x.size:
			return entry{slot: slotZeros}
		case x.hasEntry:
			return x.entry
		}

		isTarget = false
	}

	return entry{slot: slotZeros}
}

// addLiveChange counts the units that the live replica allocates or frees.
func (e *estimator) addLiveChange(chunk uint32, stage int, hasData, isHole bool) {
	if unit := int64(chunk) * Chunk / e.unit; unit != e.liveUnit {
		e.liveUnit, e.isAllocated, e.holes, e.holeStage = unit, false, 0, 0
	}

	switch {
	case !isHole && !hasData && !e.isAllocated:
		e.isAllocated = true
		e.changes[stage] += e.unit
	case isHole && hasData:
		e.addHole(stage)
	}
}

// addHole counts a chunk that becomes a hole. Its unit becomes free with the last of its chunks.
func (e *estimator) addHole(stage int) {
	e.holes++
	e.holeStage = max(e.holeStage, stage)

	if e.holes*Chunk < e.unit {
		return
	}

	e.changes[e.holeStage] -= e.unit
	if e.holeStage == 0 {
		e.zeroed += e.unit
	}
}

// addEntry counts the slot of the present chunk in one log. A unit becomes free only with the last of its slots.
func (e *estimator) addEntry(i, stage int) {
	x, log := &e.graph[i], &e.logs[i]
	if !x.isRead {
		stage = 0
	}

	if x.isPruned && stage == 0 {
		log.prunedEarly++
	}

	mayBeFree := !x.isRead && x.log.point.continuation // Free may have freed this duplicate already
	if !x.hasEntry || x.entry.slot == slotZeros || !x.isInChain || mayBeFree {
		return
	}

	unit := int64(x.entry.slot) * Chunk / e.unit
	switch {
	case e.unit == Chunk && x.isPruned:
		e.freeUnit(log, stage)
	case e.unit == Chunk:
	case x.isPruned:
		log.freedIn[unit] = max(log.freedIn[unit], int32(stage))
	default:
		log.freedIn[unit] = neverFreed
	}
}

func (e *estimator) freeUnit(log *logEstimate, stage int) {
	e.changes[stage] -= e.unit
	if stage == 0 {
		log.freedEarly += e.unit
	}
}

// result adds up the stages. The parameter step is that of a new log.
func (e *estimator) result(step int64) (result RollbackEstimate) {
	workspace := int64(minWorkspace)
	if e.savesBytes {
		workspace += 3 * step
	}

	for i := range e.logs {
		log := &e.logs[i]
		workspace += tablesOfWorkspace * log.firstTableBytes()

		for _, stage := range log.freedIn {
			if stage != neverFreed {
				e.freeUnit(log, int(stage))
			}
		}
	}

	result.Needs = e.spaceForFirstPruning()

	for stage, change := range e.changes {
		result.Growth += change
		if stage > 0 || e.savesBytes {
			result.Needs = max(result.Needs, result.Growth+workspace)
		}
	}

	return result
}

// firstTableBytes returns the size of the log's table after stage 0.
func (log *logEstimate) firstTableBytes() int64 {
	return leavesOf(log.entries-log.prunedEarly) * blockSize
}

// spaceForFirstPruning returns how much has to be free for the tables that end stage 0. Each can use what its own log
// and the later ones free.
func (e *estimator) spaceForFirstPruning() (needs int64) {
	freed := e.zeroed

	for _, log := range slices.Backward(e.logs) {
		if log.prunedEarly == 0 {
			continue
		}

		if e.unit > Chunk { // the units with the headers and the former table stay
			log.freedEarly = max(0, log.freedEarly-2*e.unit)
		}

		table := roundUp(log.end+log.firstTableBytes(), e.unit) - roundUp(log.end, e.unit)
		freed += log.freedEarly - table
		needs = max(needs, -freed)
	}

	return needs
}
