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
	b.l, err = Open(b.d, Options{Live: b.live, mergeWaits: b.mergeWaits})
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
