package undo

import (
	"bytes"
	"errors"
	"slices"
	"syscall"
	"testing"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// lastChunk is the last chunk of a replica of the largest size. Its number is the highest that an entry can have.
var lastChunk = Range{Off: maxSize - Chunk, Len: Chunk}

// largestLive is a replica of the largest size, which has zeros before its last chunk.
type largestLive struct{ last []byte }

func (*largestLive) Size() int64 { return maxSize }

func (v *largestLive) ReadAt(b []byte, off int64) error {
	clear(b)

	if end := off + int64(len(b)); end > lastChunk.Off {
		copy(b[max(lastChunk.Off-off, 0):], v.last[max(off-lastChunk.Off, 0):])
	}

	return nil
}

// largestBench has a replica of the largest size, whose last chunk was overwritten after the snapshot first.
type largestBench struct {
	bench
	replica *largestLive
	first   ids.ID
}

func chunkOf(value byte) []byte { return bytes.Repeat([]byte{value}, Chunk) }

func newLargestBench(t *testing.T) *largestBench {
	b := &largestBench{bench: bench{t, newMachine(1)}, replica: &largestLive{last: chunkOf(1)}}
	b.open()
	b.first = b.snapshot()
	b.writeLast(2)

	return b
}

func (b *largestBench) open() {
	var err error
	b.l, err = Open(b.d, Options{Live: b.replica, Wake: func() {}, NewID: b.id,
		geo: geometry{step: 8, entries: 1}})
	b.must(err)
}

func (b *largestBench) snapshot() ids.ID {
	id := b.id()
	b.must(b.l.Begin(id))
	b.must(b.l.Persist(id))

	return id
}

func (b *largestBench) writeLast(value byte) {
	b.must(b.l.Save(lastChunk))
	b.replica.last = chunkOf(value)
}

func (b *largestBench) expectLast(id ids.ID, want byte) {
	b.Helper()

	got, err := b.reads(id, lastChunk.Off, Chunk)
	if err != nil || !bytes.Equal(got, chunkOf(want)) {
		b.Errorf("expected the last chunk to be full of %d, got %d and the error %v", want, got[0], err)
	}
}

// expectRanges checks what a query of the snapshot first says about the last MiB.
func (b *largestBench) expectRanges(query func(s *Snapshot, off int64) ([]Range, error)) {
	b.Helper()

	s, err := b.l.Snapshot(b.first)
	b.must(err)
	defer s.Close()

	got, err := query(s, maxSize-1<<20)
	if err != nil || !slices.Equal(got, []Range{lastChunk}) {
		b.Errorf("expected only the last chunk %v, got %v and the error %v", lastChunk, got, err)
	}
}

func (b *largestBench) pruneRange(r Range) {
	b.must(b.prune(b.first, PruneRequest{Range: r, ReadLive: b.replica.ReadAt, FlushLive: func() error { return nil }}))
}

func extentsFrom(s *Snapshot, off int64) ([]Range, error) {
	return s.Extents(off, maxSize, 8, func() ([]Range, error) { return nil, nil })
}

func diffFrom(s *Snapshot, off int64) ([]Range, error) { return s.Diff(ids.ID{}, off, maxSize, 8) }

func TestLastChunkOfTheLargestReplicaIsLikeAnyOther(t *testing.T) {
	for name, use := range map[string]func(*largestBench){
		"extents":    func(b *largestBench) { b.expectRanges(extentsFrom) },
		"difference": func(b *largestBench) { b.expectRanges(diffFrom) },
		"search that ends at its limit": func(b *largestBench) {
			b.l.opt.maxScanned = 1
			b.expectRanges(diffFrom)
		},
		"table": func(b *largestBench) {
			b.snapshot()
			b.maintain()
			b.expectRanges(extentsFrom)
		},
		"merge": func(b *largestBench) {
			kept, dropped := b.snapshot(), b.snapshot()
			b.writeLast(3)
			b.snapshot()
			b.l.Drop(dropped)
			b.maintain()
			b.expectLast(kept, 2)
		},
		"crash": func(b *largestBench) {
			b.l.Close()
			b.d.crash()
			b.open()
			b.l.RecoverSaved(lastChunk)

			if !b.l.IsSaved(lastChunk.Off, Chunk) {
				b.Error("expected the log of the former process to count, but the chunk has to be saved again")
			}
		},
		"saving ahead": func(b *largestBench) {
			id := b.snapshot()
			b.must(b.l.SaveAhead(Range{Off: lastChunk.Off - Chunk, Len: 2 * Chunk}))
			b.replica.last = chunkOf(3)
			b.expectLast(id, 2)
		},
		"copy": func(b *largestBench) {
			id := b.id()
			_, err := b.l.BeginCopy(id, b.first, maxSize)
			b.must(err)

			b.l.incoming[id].f = unzeroedFile{b.l.incoming[id].f}
			b.must(b.l.FillCopy(id, chunkOf(7), lastChunk.Off))
			b.must(b.l.EndCopy(id))
			b.expectLast(id, 7)
		},
		"pruning": func(b *largestBench) {
			b.writeLast(1)

			b.pruneRange(Range{Off: maxSize})
			b.expectEntries(1)

			b.pruneRange(Range{Len: maxSize})
			b.expectEntries(0)
		},
	} {
		t.Run(name, func(t *testing.T) {
			b := newLargestBench(t)
			defer func() { b.l.Close() }()

			use(b)
			b.expectLast(b.first, 1)
		})
	}
}

// unzeroedFile skips the zeroing of a copy's unused table. It has 100 GB, for which a memDisk would take memory.
type unzeroedFile struct{ File }

func (unzeroedFile) Zero(int64, int64) error { return nil }

func TestCopyEndsBeforeItsSlotsWrap(t *testing.T) {
	b := newLargestBench(t)
	defer b.l.Close()

	id := b.id()
	_, err := b.l.BeginCopy(id, b.first, maxSize)
	b.must(err)

	a := b.l.incoming[id]
	a.end, a.fileSize, a.f = slotZeros*Chunk, 2*maxSize, discardingFile{a.f}

	if err := b.l.FillCopy(id, chunkOf(7), lastChunk.Off); !errors.Is(err, syscall.EFBIG) {
		t.Errorf("expected EFBIG for the slot that means zeros, got %v", err)
	}
}

// discardingFile accepts writes at any offset.
type discardingFile struct{ File }

func (discardingFile) WriteAt([]byte, int64) error { return nil }

func TestMergeEndsBeforeItsSlotsWrap(t *testing.T) {
	j := logMerge{from: &logFile{File: zeroFile{}, l: &Logs{}}, buf: block.Get(Chunk),
		appended: newMergeBuffer(discardingFile{}, slotZeros*Chunk)}
	defer block.Put(j.buf)
	defer j.appended.release()

	if err := j.copy(&entry{slot: 1}); !errors.Is(err, syscall.EFBIG) {
		t.Errorf("expected EFBIG for the slot that means zeros, got %v", err)
	}
}

// zeroFile has zeros at any offset.
type zeroFile struct{ File }

func (zeroFile) ReadAt(b []byte, _ int64) error {
	clear(b)
	return nil
}

func TestTableEndsBeforeItsCountOfEntriesWraps(t *testing.T) {
	w := tableWriter{t: table{entries: 1<<32 - 1}}

	if err := w.add(entry{}); !errors.Is(err, syscall.EFBIG) {
		t.Errorf("expected EFBIG, got %v and a table of %d entries", err, w.t.entries)
	}
}
