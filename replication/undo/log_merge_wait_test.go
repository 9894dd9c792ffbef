package undo

import (
	"errors"
	"testing"
)

// TestMergeWaits: a schedule's deletions do not each rewrite the large table of an old snapshot. The chain stays short,
// and the logs are merged when that frees enough.
func TestMergeWaits(t *testing.T) {
	const old = (leavesAtOnce + 2) * perLeaf
	s := newSite(t, 256<<20)
	s.d.unit = 1 << 20 // so that the test need not wait for zeros
	s.snapshot()
	s.save(0, old)
	s.snapshot()
	s.snapshot()
	for round := range 20 {
		s.save(old+int64(round), 1)
		s.snapshot()
		s.must(s.l.Prepare()) // so that the deletion does not provide the next file, which would be counted
		s.d.cost = diskCost{}
		s.l.Drop(s.points[round+1])
		s.maintain()
		isMerged := s.l.logs[s.points[0]].header.table.entries > old
		if isMerged != (round >= 17) || round != 17 && s.d.cost.written+s.d.cost.read > 64<<10 || len(s.l.logs) > 4 {
			t.Fatalf("deletion %d: merged %v, %d logs, %+v", round, isMerged, len(s.l.logs), s.d.cost)
		}
	}
}

// TestWaitingMergeAndCopy: a deleted snapshot whose merge waits does not come back after a restart. If a leader wants
// it again, its log makes way for the copy.
func TestWaitingMergeAndCopy(t *testing.T) {
	b := newBench(t)
	b.mergeWaits = func(_, _ table) bool { return true }
	b.snap()
	b.put(1, 0, 1)
	id := b.snap()
	b.put(2, 1, 2)
	to := b.snap()
	b.again()
	b.forget(id)
	b.maintain()
	b.must(b.l.Close())
	var err error
	b.l, err = Open(b.d, Options{Live: b.live,
		mergeWaits: b.mergeWaits})
	if b.must(err); b.l.logs[id] == nil || b.listed(id) {
		t.Fatal("the log was merged, or its snapshot is listed")
	}
	if _, err := b.l.BeginCopy(id, to, liveSize); !errors.Is(err, ErrBusy) {
		t.Fatal(err)
	}
	b.maintain()
	if next, err := b.l.BeginCopy(id, to, liveSize); next != 0 || err != nil {
		t.Fatal(next, err)
	}
	b.must(errors.Join(b.checkAll(), b.l.Close()))
}

// TestWaitingMergeAndSpace: a small log whose merge waits lies between an old snapshot and a deleted one that has saved
// the same chunks. A full pool gets their space at once, and otherwise they are not copied.
func TestWaitingMergeAndSpace(t *testing.T) {
	for _, isFull := range []bool{true, false} {
		b := newBench(t)
		b.l.opt.mergeWaits = func(first, second table) bool { return first.entries > second.entries }
		old := b.snap()
		b.put(1, 0, 1, 2, 3)
		small := b.snap()
		b.put(2, 9)
		large := b.snap()
		b.put(3, 0, 1, 2, 3)
		b.snap()
		b.forget(small)
		if b.maintain(); b.l.logs[small] == nil {
			t.Fatal("the merge has not waited")
		}
		if b.d.full = isFull; isFull {
			b.free(large, 4*Chunk)
			b.must(b.checkAll())
			b.d.crash()
			b.again()
			b.d.full = false
		} else {
			b.forget(large)
			b.d.unwritable, b.d.unwritableAt = nameOf(b.l.logs[small].number), Range{Off: Chunk, Len: liveSize}
		}
		b.maintain()
		if n := b.l.logs[old].header.table.entries; n != 5 || len(b.l.logs) > 3 {
			t.Errorf("full %v: the old log has %d entries, and there are %d logs", isFull, n, len(b.l.logs))
		}
		b.must(errors.Join(b.checkAll(), b.l.Close()))
	}
}
