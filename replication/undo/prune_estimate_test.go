package undo

import (
	"slices"
	"testing"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// labelledSnap makes a snapshot whose label has the given index.
func (b bench) labelledSnap(index uint64) ids.ID {
	b.Helper()
	id := b.snap()
	b.must(b.l.Label(id, ids.ID{1}, index))

	return id
}

// discard makes holes of some chunks.
func (b bench) discard(chunks ...int64) { b.put(0, chunks...) }

// estimate treats a unit of the live replica as allocated if it has anything but zeros. The snapshots that stay are
// given by the indexes of their labels.
func (b bench) estimate(target ids.ID, keptIndexes ...uint64) RollbackEstimate {
	b.Helper()
	unit := max(b.d.unit, Chunk)
	hasData := func(off int64) (bool, error) { return !block.IsZero(b.d.live.Read(off/unit*unit, unit)), nil }

	plan := RollbackPlan{Target: target, HasData: hasData}
	for _, point := range b.l.Points() {
		if slices.Contains(keptIndexes, point.Index) {
			plan.Kept = append(plan.Kept, point.ID)
		}
	}

	result, err := b.l.EstimateRollback(b.Context(), plan)
	b.must(err)

	return result
}

func TestEstimateOfRollback(t *testing.T) {
	const saved = Chunk + Chunk/32

	for _, c := range []struct {
		name       string
		unit       int64
		keptIndex  uint64
		change     func(b bench)
		growth     int64
		peak       int64 // what it needs besides its workspace
		needsSpace bool
	}{{
		name: "overwritten data", keptIndex: 1, growth: -5 * Chunk,
		change: func(b bench) {
			b.put(1, 0, 1, 2)
			b.labelledSnap(2)
			b.put(2, 2, 3)
		},
	}, {
		name: "deleted data", keptIndex: 1, needsSpace: true,
		change: func(b bench) { b.discard(0, 1, 2) },
	}, {
		name: "a locked snapshot from the middle of the attack", keptIndex: 2, needsSpace: true,
		growth: 3*saved - 2*Chunk, peak: 3*saved - 2*Chunk,
		change: func(b bench) {
			b.put(1, 0, 1, 2)
			b.labelledSnap(2)
			b.put(2, 10, 11)
		},
	}, {
		name: "a locked snapshot after a discarded one", keptIndex: 3, needsSpace: true,
		growth: 3*saved - 3*Chunk, peak: 3*saved - 3*Chunk,
		change: func(b bench) {
			b.put(1, 0, 1, 2)
			b.labelledSnap(2)
			b.put(2, 0, 1, 2)
			b.labelledSnap(3)
		},
	}, {
		name: "a newer snapshot with a clone", keptIndex: 1, needsSpace: true, growth: saved, peak: saved,
		change: func(b bench) {
			b.put(1, 0)
			b.must(b.l.Hold(b.labelledSnap(2)))
		},
	}, {
		name: "a device allocates whole units", unit: 4 * Chunk, keptIndex: 1, needsSpace: true,
		growth: -4 * Chunk, peak: -4 * Chunk, // the 4 slots lie in two units
		change: func(b bench) { b.discard(0, 1, 2, 3) },
	}} {
		t.Run(c.name, func(t *testing.T) {
			b := newBench(t)
			b.d.unit = c.unit
			target := b.labelledSnap(1)
			c.change(b)

			got := b.estimate(target, 1, c.keptIndex)
			if got.Growth != c.growth {
				t.Errorf("expected a growth of %d bytes, got %d", c.growth, got.Growth)
			}

			least := c.peak + minWorkspace
			if c.needsSpace && (got.Needs < least || got.Needs > least+1<<20) || !c.needsSpace && got.Needs != 0 {
				t.Errorf("expected a need for space: %t, of about %d bytes; got %d", c.needsSpace, least, got.Needs)
			}
		})
	}
}

// TestEstimateOfScatteredLog: a device frees a unit of a log only when its last slot is written back.
func TestEstimateOfScatteredLog(t *testing.T) {
	const chunks = 4 * stageChunks

	needs := func(chunkAt func(i int64) int64) int64 {
		b := newWatchedBench(t, nil)
		b.d.unit = 4 * Chunk
		b.d.live.Grow(chunks * Chunk)
		b.l.opt.geo, b.l.opt.records = geometry{step: 132, entries: 4}, 2*chunks

		data := make([]byte, chunks*Chunk)
		fill(data, 77)
		put(b.d.live, 0, data)
		target := b.labelledSnap(1)

		var list []Range
		for i := range int64(chunks) {
			list = append(list, Range{Off: chunkAt(i) * Chunk, Len: Chunk})
			if len(list) == 4 {
				b.must(b.l.Save(list...))
				list = nil
			}
		}

		put(b.d.live, 0, make([]byte, chunks*Chunk))

		return b.estimate(target, 1).Needs
	}

	inOrder := needs(func(i int64) int64 { return i })
	scattered := needs(func(i int64) int64 { return i%4*stageChunks + i/4 })

	if extra := (scattered - inOrder) / Chunk; extra < 2*stageChunks {
		t.Errorf("expected that the scattered log needs at least %d more chunks, got %d", 2*stageChunks, extra)
	}
}

// TestEstimateCountsWhatALogFreesForItsTable: the log of the target keeps one entry, so it needs a new table.
func TestEstimateCountsWhatALogFreesForItsTable(t *testing.T) {
	const overwritten = 2 * minWorkspace / Chunk

	b := newWatchedBench(t, nil)
	b.d.live.Grow((overwritten + 1) * Chunk)
	b.l.opt.geo, b.l.opt.records = geometry{step: 132, entries: 4}, 2*overwritten

	data := make([]byte, (overwritten+1)*Chunk)
	fill(data, 77)
	put(b.d.live, 0, data)
	target := b.labelledSnap(1)

	b.must(b.l.Save(Range{Off: 0, Len: overwritten * Chunk}))
	b.discard(overwritten)

	if got := b.estimate(target, 1).Needs; got != 0 {
		t.Errorf("expected that the rollback needs no free space, got %d bytes", got)
	}
}

func TestEstimateAsksForTheFileOfTheBoundary(t *testing.T) {
	for _, isFull := range []bool{false, true} {
		b := newBench(t)
		target := b.labelledSnap(1)
		b.put(1, 0)
		b.must(b.l.removeSpare())
		b.d.full = isFull

		needs := b.estimate(target, 1).Needs
		if (needs > 0) != isFull || (b.l.spare == nil) != isFull {
			t.Errorf("expected a need for space in a full pool (%t), or else a file; got %d bytes and %v", isFull,
				needs, b.l.spare)
		}
	}
}
