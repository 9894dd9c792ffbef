package undo

import (
	"slices"
	"testing"
)

// expectUnwritten checks which of the first four chunks Unwritten returns.
func (b bench) expectUnwritten(when string, want ...int64) {
	b.Helper()

	var asked []Range
	for chunk := range int64(4) {
		asked = append(asked, Range{Off: chunk*Chunk + blockSize, Len: blockSize})
	}

	var got []int64
	for _, r := range b.l.Unwritten(asked) {
		got = append(got, r.Off/Chunk)
	}

	if !slices.Equal(got, want) {
		b.Errorf("%s, the chunks %v should count as unwritten, but %v do", when, want, got)
	}
}

func TestUnwrittenCountsFromTheNewestVerifiedPoint(t *testing.T) {
	b := newBench(t)
	b.expectUnwritten("without a point")

	first := b.snap()
	b.put(1, 0)
	second := b.snap()
	b.put(2, 1)
	b.expectUnwritten("with two points", 0, 2, 3)

	b.again()
	b.put(3, 2)
	b.expectUnwritten("after a restart", 0, 3)

	unverified := b.id()
	b.must(b.l.Begin(unverified))
	b.must(b.l.Persist(unverified))
	b.names[unverified] = b.now()
	b.maintain()
	b.again()
	b.expectUnwritten("with tables, and a point that is not verified", 0, 3)

	b.forget(second)
	b.maintain()
	b.expectUnwritten("after a merge", 3)

	b.forget(first)
	b.maintain()
	b.expectUnwritten("without a verified point")
}

func TestUnwrittenLeavesOutWhatAGrowthHasAdded(t *testing.T) {
	b := newBench(t)
	b.snap()
	b.d.live.Grow(liveSize + Chunk)

	if got := b.l.Unwritten([]Range{{Off: liveSize, Len: blockSize}}); len(got) > 0 {
		t.Errorf("nothing beyond the point's end should count as unwritten, but %v does", got)
	}
}

func TestUnwrittenTrustsNoPointThatAPruningHasEnded(t *testing.T) {
	b := newBench(t)
	target := b.snap()
	b.put(1, 0)
	newer := b.snap()
	b.put(2, 0, 1)

	b.forget(newer)
	b.must(b.prune(target, b.pruneRequest(true))) // It removes the newer log's entry for chunk 0.

	b.expectUnwritten("after a pruning", 2, 3)
}

func TestUnwrittenTrustsNoDamagedLog(t *testing.T) {
	b := newBench(t)
	b.snap()
	b.put(1, 0, 1)

	b.hurt = true
	put(b.d.names[nameOf(b.l.newest.number)], Chunk+sectorSize+100, []byte("damage"))
	b.again()

	b.expectUnwritten("with a lost entry")
}

// A replica that was away or rebuilt has only copied points. Its own point, to which they lead, is dropped afterwards.
func TestUnwrittenSurvivesTheMergeIntoACopiedLog(t *testing.T) {
	b := newBench(t)
	base := b.snap()
	b.put(1, 0)
	b.bringMissed(base, liveSize, 9, 1)

	b.again()
	b.forget(base)
	b.put(2, 2)
	b.maintain()

	if b.l.logs[base] != nil {
		t.Fatal("the log of the base should have been merged")
	}

	b.expectUnwritten("after the merge", 3)
	b.again()
	b.expectUnwritten("after a restart", 3)

	b.snap()
	b.expectUnwritten("with a newer point of its own", 0, 1, 2, 3)
}

func TestUnwrittenTrustsNoCopiedLogWhoseBaseWasNotVerified(t *testing.T) {
	b := newBench(t)
	base := b.id()
	b.must(b.l.Begin(base))
	b.must(b.l.Persist(base))
	b.names[base] = b.now()
	b.put(1, 0)
	b.bringMissed(base, liveSize, 9, 1)

	b.again()
	b.forget(base)
	b.put(2, 2)
	b.maintain()

	b.expectUnwritten("after the merge")
}
