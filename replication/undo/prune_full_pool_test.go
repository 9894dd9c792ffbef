package undo

import (
	"bytes"
	"testing"

	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/sim"
)

// forgedChunk returns a chunk that differs from one that is filled with a value, but has the same checksums. XORing the
// polynomial of CRC-32C into a block leaves its checksum as it is.
func forgedChunk(value uint64) []byte {
	data := make([]byte, Chunk)
	fill(data, value)

	for i, x := range []byte{0xf1, 0x76, 0xec, 0x05, 0x01} {
		data[100+i] ^= x
	}

	return data
}

// expectChunk compares each byte of a chunk of a snapshot.
func (b bench) expectChunk(id ids.ID, chunk int64, want []byte) {
	b.Helper()
	s, err := b.l.Snapshot(id)
	b.must(err)
	defer s.Close()

	got := make([]byte, Chunk)
	b.must(s.ReadAt(got, chunk*Chunk))

	if !bytes.Equal(got, want) {
		b.Fatalf("expected chunk %d of the snapshot to begin with %x, got %x", chunk, want[:112], got[:112])
	}
}

// newHalfRestoredBench returns a replica in a pool without a free block. Its two logs keep one entry each, for chunks
// that are not written back yet, and so need new tables.
func newHalfRestoredBench(t *testing.T) (b bench, target ids.ID) {
	b = newWatchedBench(t, nil)
	target = b.snap()
	b.put(1, 0, 1, 2, 3)
	newer := b.snap()
	b.put(2, 2, 4, 5)
	b.forget(newer)
	b.beginRollback(target)

	for _, chunk := range []int64{0, 1, 2, 4} {
		b.must(b.writeBack(target, chunk))
	}

	b.must(b.live.Flush())
	b.d.freeBlocks = new(0)

	return b, target
}

// pruneUntilPowerCut cuts the power after some steps, and opens the logs again. It reports whether the pruning ended.
func (b bench) pruneUntilPowerCut(target ids.ID, steps int) bool {
	b.Helper()
	b.d.rnd, b.d.stop = sim.NewRand(uint64(steps)), b.d.steps+steps

	err := b.prune(target, b.pruneRequest(true))
	if err != nil && !b.d.dead() {
		b.Fatalf("expected that only the power cut stops the pruning, got %v", err)
	}

	b.l.Close()
	b.d.crash()
	b.d.stop, b.d.freeBlocks = 0, nil
	b.must(b.open())

	return err == nil
}

func TestPruningNeedsNoFreeSpace(t *testing.T) {
	b, target := newHalfRestoredBench(t)

	b.must(b.prune(target, b.pruneRequest(true)))
	b.expectEntries(2)
}

// TestPruningWithoutFreeSpaceSurvivesPowerCuts cuts the power at each step. Entries may then have no bytes.
func TestPruningWithoutFreeSpaceSurvivesPowerCuts(t *testing.T) {
	for name, goOn := range map[string]func(b bench, target ids.ID){
		"the rollback goes on": func(b bench, target ids.ID) {
			b.rollBack(target)
			b.expectEntries(0)
		},
		"a guest forges checksums": func(b bench, target ids.ID) {
			b.must(b.l.Save(Range{Off: 0, Len: Chunk}))
			b.must(b.live.WriteAt(forgedChunk(77), 0))

			want := make([]byte, Chunk)
			fill(want, 77)
			b.expectChunk(target, 0, want)
		},
		"a host overwrites all": func(b bench, _ ids.ID) {
			b.l.RecoverSaved(Range{Off: 0, Len: liveSize}) // as in a full pool
			b.put(3, 0, 1, 2, 3, 4, 5)
			b.expectContent()
			b.maintain()
			b.expectContent()
		},
	} {
		t.Run(name, func(t *testing.T) {
			for steps, isDone := 1, false; !isDone; steps++ {
				b, target := newHalfRestoredBench(t)
				isDone = b.pruneUntilPowerCut(target, steps)
				b.expectContent()

				goOn(b, target)
			}
		})
	}
}

// TestPrunedTableIsDurableBeforeItsHeader cuts the power at each step, and lets the disk keep the newest headers.
func TestPrunedTableIsDurableBeforeItsHeader(t *testing.T) {
	const crashesPerStep = 4

	for round, isDone := 0, false; !isDone; round++ {
		b, target := newHalfRestoredBench(t)
		b.d.freeBlocks = nil
		b.d.rnd, b.d.stop = sim.NewRand(uint64(round)), b.d.steps+1+round/crashesPerStep

		isDone = b.prune(target, b.pruneRequest(true)) == nil
		if !isDone && !b.d.dead() {
			t.Fatal("expected that only the power cut stops the pruning, but it has failed before")
		}

		b.l.Close()
		for _, f := range b.d.names {
			f.FlushRange(0, Chunk).Done()
		}

		b.d.crash()
		b.d.stop = 0
		b.must(b.open())
		b.expectContent()
	}
}

func TestPruningWithoutFreeSpaceKeepsDataWithTheChecksumOfZeros(t *testing.T) {
	data := forgedChunk(0)

	for steps, isDone := 1, false; !isDone; steps++ {
		b := newWatchedBench(t, nil)
		put(b.d.live, Chunk, data)
		target := b.snap()
		b.put(1, 0, 1, 2)
		b.beginRollback(target)

		b.must(b.writeBack(target, 0))
		b.must(b.l.Save(Range{Off: Chunk, Len: Chunk}))
		b.must(b.live.WriteAt(data, Chunk))
		b.must(b.live.Flush())
		b.d.freeBlocks = new(0)

		isDone = b.pruneUntilPowerCut(target, steps)
		b.expectChunk(target, 1, data)
	}
}
