package undo

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"runtime"
	"slices"
	"testing"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// pruneRequest returns a request for the whole replica.
func (m *machine) pruneRequest(hasMoreRounds bool) PruneRequest {
	return PruneRequest{Range: Range{Off: 0, Len: m.live.Size()}, HasMoreRounds: hasMoreRounds, ReadLive: m.live.ReadAt,
		FlushLive: m.live.Flush}
}

func (m *machine) prune(target ids.ID, request PruneRequest) error {
	p, err := m.l.BeginPrune(target)
	if err != nil {
		return err
	}

	return p.Run(context.Background(), request)
}

// writeBack gives a chunk the content that it has in a snapshot. It does not flush.
func (m *machine) writeBack(target ids.ID, chunk int64) error {
	r := Range{Off: chunk * Chunk, Len: min(Chunk, m.live.Size()-chunk*Chunk)}
	data := make([]byte, r.Len)

	for at := int64(0); at < r.Len; at += sectorSize {
		if sector := int((r.Off + at) / sectorSize); sector < len(m.names[target]) {
			binary.BigEndian.PutUint64(data[at:], m.names[target][sector])
		}
	}

	if bytes.Equal(data, m.d.live.Read(r.Off, r.Len)) {
		return nil
	}

	if err := m.l.Save(r); err != nil {
		return err
	}

	return m.live.WriteAt(data, r.Off)
}

// rollBack writes all chunks back, between two prunings.
func (b bench) rollBack(target ids.ID) {
	b.Helper()
	b.beginRollback(target)
	b.writeAllBack(target)
	b.must(b.prune(target, b.pruneRequest(false)))
}

func (b bench) beginRollback(target ids.ID) {
	b.Helper()
	request := b.pruneRequest(true)
	request.Range = Range{}
	b.must(b.prune(target, request))
}

func (b bench) writeAllBack(target ids.ID) {
	b.Helper()
	for chunk := range chunksFor(b.live.Size()) {
		b.must(b.writeBack(target, chunk))
	}
}

// expectEntries checks how many entries all logs have together, and that all snapshots have their content.
func (b bench) expectEntries(want int) {
	b.Helper()

	got := 0
	for _, x := range b.l.logs {
		got += int(x.header.table.entries) + len(x.index)
	}

	if got != want {
		b.Errorf("expected %d entries in the logs, got %d", want, got)
	}

	b.expectContent()
}

// expectContent reads all snapshots in full.
func (b bench) expectContent() {
	b.Helper()
	for _, id := range b.all() {
		data, err := b.reads(id, 0, int64(len(b.names[id]))*sectorSize)
		b.must(err)

		for sector, want := range b.names[id] {
			if got := binary.BigEndian.Uint64(data[sector*sectorSize:]); got != want {
				b.Fatalf("expected %d in sector %d of snapshot %s, got %d", want, sector, id, got)
			}
		}
	}
}

// slotOf returns the file of a log, and the offset of a chunk's old bytes in it.
func (b bench) slotOf(id ids.ID, chunk uint32) (name string, off int64) {
	b.Helper()
	s := b.l.reader(id)
	defer s.closeFiles()

	e, ok, err := s.find(b.l.logs[id], chunk)
	if err != nil || !ok {
		b.Fatalf("expected an entry for chunk %d, got none: %v", chunk, err)
	}

	return nameOf(b.l.logs[id].number), int64(e.slot) * Chunk
}

func TestRollbackOfOverwrittenDataNeedsNoSpace(t *testing.T) {
	b := newBench(t)
	target := b.snap()
	b.put(1, 0, 1, 2, 3, 4, 5, 6, 7, 8, 9)
	newer := b.snap()
	b.put(2, 8, 9, 10, 11)
	b.maintain()
	before := b.usedSpace()

	b.forget(newer)
	b.d.full = true
	b.beginRollback(target)
	b.writeAllBack(target)
	b.expectEntries(14)

	b.must(b.prune(target, b.pruneRequest(false)))
	b.expectEntries(0)

	if freed := before - b.usedSpace(); freed < 14*Chunk {
		t.Errorf("expected that 14 chunks are freed, got %d", freed/Chunk)
	}

	if len(b.l.logs) != 2 {
		t.Errorf("expected only the target's log and the newest one, got %d logs", len(b.l.logs))
	}
}

func TestPrunedChunkIsSavedAgain(t *testing.T) {
	b := newBench(t)
	target := b.snap()
	b.put(1, 0, 1)
	b.beginRollback(target)
	b.must(b.writeBack(target, 0))
	b.must(b.prune(target, b.pruneRequest(true)))

	b.put(2, 0, 1)
	b.expectEntries(2)
}

func TestWriteDuringPruningKeepsTheSnapshot(t *testing.T) {
	// The write comes after chunk 0 was compared, or restores chunk 4 just before it is compared.
	for name, write := range map[string]func(b bench){
		"a compared chunk is overwritten": func(b bench) { b.put(2, 0) },
		"a chunk gets its old bytes":      func(b bench) { b.put(77, 4) },
	} {
		t.Run(name, func(t *testing.T) {
			b := newWatchedBench(t, nil) // the write happens within a read
			target := b.snap()
			b.put(1, 0, 4)
			b.beginRollback(target)
			b.must(b.writeBack(target, 0))

			request := b.pruneRequest(false)
			request.ReadLive = func(data []byte, off int64) error {
				if off == 4*Chunk {
					write(b)
				}

				return b.live.ReadAt(data, off)
			}
			b.must(b.prune(target, request))
			b.expectContent()
		})
	}
}

func TestPruningKeepsWhatOtherPointsRead(t *testing.T) {
	for name, keep := range map[string]func(b bench, id ids.ID){
		"a locked snapshot": func(bench, ids.ID) {},
		"a deleted snapshot with a clone": func(b bench, id ids.ID) {
			b.held[id] = true
			b.must(b.l.Hold(id))
			b.forget(id)
		},
		"the base of a copy": func(b bench, id ids.ID) {
			_, err := b.l.BeginCopy(b.id(), id, liveSize)
			b.must(err)
			b.l.Drop(id)
			b.Cleanup(func() {
				if b.l.logs[id] == nil || b.l.logs[id].point.continuation {
					b.Error("expected that the base is still a snapshot point, but it has ended")
				}
			})
			delete(b.names, id)
		},
	} {
		t.Run(name, func(t *testing.T) {
			b := newBench(t)
			target := b.snap()
			b.put(1, 0, 1)
			kept := b.snap()
			b.put(2, 1, 2, 3)
			keep(b, kept)

			b.rollBack(target)
			b.expectEntries(4) // chunks 0 and 1, for each of the two points
		})
	}
}

// bringMissed copies a point to the replica that has the content of its base, except for a value in some chunks.
func (b bench) bringMissed(base ids.ID, size int64, value uint64, chunks ...int64) ids.ID {
	b.Helper()
	id, content := b.id(), make([]uint64, size/sectorSize)
	copy(content, b.names[base])

	_, err := b.l.BeginCopy(id, base, size)
	b.must(err)

	data := make([]byte, Chunk)
	fill(data, value)

	for _, chunk := range chunks {
		b.must(b.l.FillCopy(id, data, chunk*Chunk))
		for sector := range int64(Chunk / sectorSize) {
			content[chunk*Chunk/sectorSize+sector] = value
		}
	}

	b.must(b.l.EndCopy(id))
	b.names[id] = content

	return id
}

func TestRollbackThroughForkNeedsNoSpace(t *testing.T) {
	b := newBench(t)
	b.snap()
	b.put(1, 0, 1)
	base := b.snap()
	target := b.bringMissed(base, liveSize, 5, 0, 1)
	b.put(2, 2)
	b.forget(base)
	b.maintain()

	b.beginRollback(target)
	b.writeAllBack(target)
	b.expectEntries(5)

	b.must(b.prune(target, b.pruneRequest(false)))
	b.expectEntries(2) // those of the older snapshot
}

func TestLargerCopiedLogKeepsItsEnd(t *testing.T) {
	b := newBench(t)
	small := b.snap()
	b.d.live.Grow(liveSize + Chunk)
	large := b.bringMissed(small, liveSize+Chunk, 5, liveSize/Chunk)

	b.rollBack(large)
	b.must(b.prune(large, b.pruneRequest(true)))
	b.put(6, liveSize/Chunk) // the small point does not need this chunk, so it is not saved
	b.expectContent()
}

func TestPruningComparesBytes(t *testing.T) {
	b := newBench(t)
	target := b.snap()
	b.put(1, 0)

	// XORing the polynomial of CRC-32C into a block leaves its checksum as it is.
	forged := make([]byte, Chunk)
	fill(forged, 77)
	sum := crcOf(forged[:blockSize])
	copy(forged[100:], []byte{0xf1, 0x76, 0xec, 0x05, 0x01})

	if got := crcOf(forged[:blockSize]); got != sum {
		t.Fatalf("expected the checksum %x of the forged block, got %x", sum, got)
	}

	b.must(b.live.WriteAt(forged, 0))
	b.must(b.prune(target, b.pruneRequest(false)))
	b.expectEntries(1)
}

// TestPruningTrustsNoCursor: the leader has written back both chunks, but this replica has missed one of the writes.
func TestPruningTrustsNoCursor(t *testing.T) {
	b := newBench(t)
	target := b.snap()
	b.put(1, 0, 1)
	b.beginRollback(target)
	b.must(b.writeBack(target, 0))

	b.must(b.prune(target, b.pruneRequest(true)))
	b.expectEntries(1)
}

// TestDiffWithKeptBaseHasWhatTheRollbackChanged: the base of a backup stays, and the next backup follows the rollback.
func TestDiffWithKeptBaseHasWhatTheRollbackChanged(t *testing.T) {
	b := newBench(t)
	target := b.snap()
	b.put(1, 0)
	base := b.snap()
	b.put(2, 2)
	b.rollBack(target)

	next, err := b.l.Snapshot(b.snap())
	b.must(err)
	defer next.Close()

	got, err := next.Diff(base, 0, liveSize, 10)
	if want := []Range{{Off: 0, Len: Chunk}}; err != nil || !slices.Equal(got, want) {
		t.Errorf("expected the differences %v, got %v and %v", want, got, err)
	}
}

func TestTornEntryKeepsItsDuplicate(t *testing.T) {
	b := newBench(t)
	target := b.snap()
	b.must(b.l.Save(Range{Off: 0, Len: Chunk}))
	name, off := b.slotOf(target, 0)
	put(b.d.names[name], off, make([]byte, blockSize))
	b.again()
	b.put(1, 0)

	b.must(b.prune(target, b.pruneRequest(false)))
	b.expectEntries(2)
}

func TestFreeDuringPruningChangesNoSnapshot(t *testing.T) {
	b := newWatchedBench(t, nil)
	target := b.snap()
	b.put(1, 0, 4)
	middle := b.snap()
	b.put(2, 0, 4)
	b.writeAllBack(target)

	calls, request := 0, b.pruneRequest(false)
	request.ReadLive = func(data []byte, off int64) error {
		calls++
		b.free(middle, 0)
		b.maintain()

		return b.live.ReadAt(data, off)
	}
	b.must(b.prune(target, request))
	b.expectContent()

	if calls != 2 {
		t.Errorf("expected that each of 2 chunks is compared once, got %d reads", calls)
	}
}

func TestEndedPointCannotBeReadOrReturn(t *testing.T) {
	b := newBench(t)
	target := b.snap()
	b.put(1, 0)
	newer := b.snap()

	open, err := b.l.Snapshot(newer)
	b.must(err)

	base, err := b.l.Snapshot(target)
	b.must(err)

	b.forget(newer)
	b.beginRollback(target)
	b.writeAllBack(target)

	if err := open.ReadAt(make([]byte, Chunk), 0); !errors.Is(err, ErrNoPoint) {
		t.Errorf("expected ErrNoPoint for a read of the discarded snapshot, got %v", err)
	}

	if _, err := base.Diff(newer, 0, liveSize, 10); !errors.Is(err, ErrNoPoint) {
		t.Errorf("expected ErrNoPoint for a diff with the discarded snapshot, got %v", err)
	}

	b.d.crash()
	b.must(errors.Join(open.Close(), base.Close(), b.l.Close()))
	l, err := Open(b.d, Options{Live: b.live})
	b.must(err)

	if points := l.Points(); len(points) != 1 {
		t.Errorf("expected only the target after a crash, got %+v", points)
	}

	b.must(l.Close())
}

func TestPruningChangesTheStampOfUnchanged(t *testing.T) {
	b := newBench(t)
	target := b.snap()
	b.must(b.l.Hold(target))
	before, _ := b.l.Unchanged(target, 0, Chunk)

	b.put(1, 0)
	b.rollBack(target)

	if after := b.l.repairCount.Load(); after == before || after%2 != 0 {
		t.Errorf("expected another even stamp than %d, got %d", before, after)
	}
}

// TestPruningWaitsForReaders: a reader has fetched live bytes from before the rollback, and looks at the logs later.
func TestPruningWaitsForReaders(t *testing.T) {
	b := newWatchedBench(t, nil)
	target := b.snap()
	b.put(1, 0)
	b.beginRollback(target)
	b.writeAllBack(target)

	x := b.l.logs[target]
	b.l.reads.RLock()
	done := make(chan error)
	go func() { done <- b.prune(target, b.pruneRequest(false)) }()

	for b.l.reads.TryRLock() { // this fails as soon as the pruning waits
		b.l.reads.RUnlock()
		runtime.Gosched()
	}

	entries := b.l.headerOf(x).table.entries
	b.l.reads.RUnlock()
	b.must(<-done)

	if entries != 1 {
		t.Errorf("expected that the entry stays while a reader is active, got %d entries", entries)
	}
}

func TestRoundComparesOnlyItsRange(t *testing.T) {
	b := newBench(t)
	target := b.snap()
	b.put(1, 0, 2, 4, 6)
	b.beginRollback(target)
	b.writeAllBack(target)

	read, request := 0, b.pruneRequest(true)
	request.Range = Range{Off: 2 * Chunk, Len: 2 * Chunk}
	request.ReadLive = func(data []byte, off int64) error {
		read += len(data)
		return b.live.ReadAt(data, off)
	}
	b.must(b.prune(target, request))
	b.expectEntries(3)

	if read != Chunk {
		t.Errorf("expected that one chunk is read, got %d bytes", read)
	}
}

func TestRoundsLeaveNoLogsAndMergeNothing(t *testing.T) {
	b := newBench(t)
	target := b.snap()
	b.put(1, 0, 1, 2)
	newer := b.snap()
	b.put(2, 3, 4, 5)
	b.forget(newer)
	b.beginRollback(target)

	for chunk := range int64(5) {
		b.maintain()
		b.l.isRollingBack.Store(false) // as after a restart: the chunk is saved again, in a further log
		b.must(b.writeBack(target, chunk))
		b.must(b.prune(target, b.pruneRequest(true)))

		if len(b.l.logs) != 3 {
			t.Fatalf("expected the 2 logs of the snapshots and the newest one, got %d logs", len(b.l.logs))
		}
	}
}

func TestPruningLeavesCorruptLogs(t *testing.T) {
	b := newBench(t)
	target := b.snap()
	b.put(1, 0)
	newer := b.snap()
	b.put(2, 0, 1)
	b.forget(newer)
	b.beginRollback(target)
	b.writeAllBack(target)

	x := b.l.logs[newer]
	put(b.d.names[nameOf(x.number)], x.header.table.at+100, []byte{0xff})

	err := b.prune(target, b.pruneRequest(false))
	if entries := b.l.logs[target].header.table.entries; !errors.Is(err, ErrCorrupt) || entries != 1 {
		t.Errorf("expected ErrCorrupt and the target's entry, got %v and %d entries", err, entries)
	}
}
