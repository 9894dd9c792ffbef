package undo

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// testLoan is enough for a table and four chunks.
const testLoan = 5 * Chunk

func TestMergeTakesNoMoreThanItsLoan(t *testing.T) {
	m := newMerger(newBench(t))
	m.loan = testLoan
	before, peak := m.usedSpace(), 0

	passes := 0
	for ; m.l.logs[m.second] != nil && passes < 100; passes++ {
		m.must(m.count(func() error { m.pass(m.first); return nil }))
		m.verify()
		peak = max(peak, m.usedSpace())
	}

	if passes < 4 || passes > 10 {
		t.Errorf("the merge took %d passes, want one for about four of its slots", passes)
	}
	if peak > before+testLoan || m.usedSpace() >= before {
		t.Errorf("the logs went from %d over %d to %d bytes, want at most the loan more, and less in the end",
			before, peak, m.usedSpace())
	}
	if m.read > 17*Chunk {
		t.Errorf("the passes read %d bytes, want each of the 16 chunks to be read once", m.read)
	}
}

func TestMergeInLittleSpaceSurvivesCrashes(t *testing.T) {
	for steps, isLast := 1, false; !isLast; steps++ {
		m := newMerger(newWatchedBench(t, nil))
		m.loan = testLoan
		m.d.stop = m.d.steps + steps

		err := m.merge()
		isLast = err == nil
		if !isLast && !errors.Is(err, errCrashed) {
			t.Fatalf("step %d: got %v, want the crash", steps, err)
		}

		m.l.Close()
		m.d.stop = 0
		m.d = m.d.crashed(uint64(steps), true)
		m.live = m.d.replica()

		m.must(m.open())
		m.verify()
		m.must(m.merge())
		m.verify()

		if m.l.logs[m.second] != nil {
			t.Fatalf("step %d: the second log is still there, want the merge to be complete", steps)
		}
	}
}

func TestMergeWithoutSpaceFreesDuplicatesAndWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMerger(newBench(t))
		defer func() { m.l.Close() }()

		m.loan = Chunk
		before := m.usedSpace()
		m.maintain()
		m.verify()

		if freed := before - m.usedSpace(); freed != 4*Chunk || m.l.logs[m.second] == nil {
			t.Fatalf("%d bytes were freed, want the 4 duplicates and no merge", freed)
		}

		m.loan = 0
		m.woken.Store(false)
		time.Sleep(spaceRetryPause + time.Second)
		if !m.woken.Load() {
			t.Fatal("Maintain was not woken, want it to try the merge again")
		}

		m.maintain()
		m.verify()
		if m.l.logs[m.second] != nil {
			t.Error("the second log is still there, want it merged now that there is space")
		}
	})
}

func TestDeletingTheNewestSnapshotFreesItsDuplicates(t *testing.T) {
	const size = minRotatedChunks * Chunk

	b := newWatchedBench(t, nil)
	b.d.live.Grow(size)
	b.l.opt.geo, b.l.opt.records = geometry{step: 132, entries: 4}, 2*minRotatedChunks

	var newest ids.ID
	for value := range uint64(2) {
		newest = b.snap()
		b.must(b.l.Save(Range{Off: 0, Len: size}))

		data := make([]byte, size)
		fill(data, value+1)
		put(b.d.live, 0, data)
	}

	b.forget(newest)
	b.maintain()
	b.expectEntries(minRotatedChunks)
}
