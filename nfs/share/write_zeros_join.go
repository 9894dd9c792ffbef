package share

import (
	"context"
	"slices"
	"sort"
	"sync"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/filetree"
)

// This file finds the long runs of zeros that a client has split into several writes (DESIGN.md, "Zeros").

// maxZeroHints bounds zeroHints. Beyond it all are forgotten, so each short run has to begin again.
const maxZeroHints = 4096

// zeroHints remembers where clients have lately written zeros. A hint may be out of date, so it only says where to
// look, and never proves that a block has zeros.
type zeroHints struct {
	mu   sync.Mutex
	runs []zeroHint // sorted; those of one file do not touch each other
}

type zeroHint struct {
	ino uint64
	fileRange
}

func (r fileRange) isLong() bool { return r.hi-r.lo >= minZeroRun }

func (r fileRange) union(other fileRange) fileRange {
	return fileRange{min(r.lo, other.lo), max(r.hi, other.hi)}
}

// touching returns the indexes [first, end) of the runs that overlap a range, or are adjacent to it. Called with mu.
func (h *zeroHints) touching(ino uint64, r fileRange) (first, end int) {
	first = sort.Search(len(h.runs), func(i int) bool {
		return h.runs[i].ino > ino || h.runs[i].ino == ino && h.runs[i].hi >= r.lo
	})

	end = first
	for end < len(h.runs) && h.runs[end].ino == ino && h.runs[end].lo <= r.hi {
		end++
	}

	return first, end
}

// extendsLongRun tells whether zeros in a range would be a part of a run that is already long.
func (h *zeroHints) extendsLongRun(ino uint64, r fileRange) bool {
	h.mu.Lock()
	defer h.mu.Unlock()

	first, end := h.touching(ino, r)

	return slices.ContainsFunc(h.runs[first:end], zeroHint.isLong)
}

// addZeros records zeros. If they belong to a long run now, it returns them with the short runs that they have joined.
func (h *zeroHints) addZeros(ino uint64, r fileRange) (joined fileRange, isLong bool) {
	h.mu.Lock()
	defer h.mu.Unlock()

	if len(h.runs) == maxZeroHints {
		h.runs = nil
	}

	first, end := h.touching(ino, r)
	whole, joined := r, r
	for _, run := range h.runs[first:end] {
		whole = whole.union(run.fileRange)
		if !run.isLong() {
			joined = joined.union(run.fileRange)
		}
	}

	h.runs = slices.Replace(h.runs, first, end, zeroHint{ino, whole})

	return joined, whole.isLong()
}

// addData forgets the runs into which data was written. A database that fills its zeroed log would otherwise have the
// empty end of each page freed, and allocated again by its next write.
func (h *zeroHints) addData(ino uint64, r fileRange) {
	h.mu.Lock()
	defer h.mu.Unlock()

	first, end := h.touching(ino, fileRange{r.lo + 1, r.hi - 1})
	h.runs = slices.Delete(h.runs, first, end)
}

// dataRange returns the range of a write without the blocks of zeros at its ends. It is empty if all are zeros.
func dataRange(off int64, p []byte) fileRange {
	lo, hi := off, off+int64(len(p))

	for lo < hi {
		next := min(roundUp(lo+1), hi)
		if !block.IsZero(p[lo-off : next-off]) {
			break
		}
		lo = next
	}

	for lo < hi {
		previous := max((hi-1)&^(filetree.Block-1), lo)
		if !block.IsZero(p[previous-off : hi-off]) {
			break
		}
		hi = previous
	}

	return fileRange{lo, hi}
}

// joinZeros follows a write that has succeeded, and frees the blocks of the long runs that it has completed. The result
// says that the file's attributes may have changed. The caller holds no range lock.
func (s *Share) joinZeros(ctx context.Context, f *fileState, off int64, p []byte) (isChanged bool) {
	data := dataRange(off, p)
	if data.lo < data.hi {
		s.zeroHints.addData(f.ino, data)
	}

	for _, zeros := range []fileRange{{off, data.lo}, {data.hi, off + int64(len(p))}} {
		if zeros.lo == zeros.hi {
			continue
		}

		joined, isLong := s.zeroHints.addZeros(f.ino, zeros)
		blocks := fileRange{joined.lo &^ (filetree.Block - 1), roundUp(joined.hi)}
		if isLong && len(s.spansToPunch(f, []fileRange{blocks})) > 0 {
			_ = s.punchStoredZeros(ctx, f, blocks) // After an error the zeros stay stored, which is correct, too.
			isChanged = true
		}
	}

	return isChanged
}

// punchStoredZeros reads whole blocks of a file, and frees those that have only zeros.
func (s *Share) punchStoredZeros(ctx context.Context, f *fileState, blocks fileRange) error {
	locked := f.rangeLock.enter(blocks.lo, blocks.hi)
	defer f.rangeLock.leave(locked)

	zeros, err := s.findStoredZeros(f, blocks)
	if err != nil {
		return err
	}

	return s.punchHoles(ctx, f, zeros)
}

func (s *Share) findStoredZeros(f *fileState, blocks fileRange) (zeros []fileRange, err error) {
	pin := s.pins.enter()
	defer s.pins.leave(pin)

	spans := s.spansToPunch(f, []fileRange{blocks})
	reads := make([]*block.Request, len(spans))
	for i, x := range spans {
		reads[i] = &block.Request{Op: block.Read, Off: x.Vol, Len: x.Len, Data: block.Get(int(x.Len))}
		defer block.Put(reads[i].Data)
	}

	if err := s.submitAndWait(reads); err != nil {
		return nil, err
	}

	for i, x := range spans {
		for at := int64(0); at < x.Len; at += filetree.Block {
			if block.IsZero(reads[i].Data[at:][:filetree.Block]) {
				zeros = append(zeros, fileRange{x.File + at, x.File + at + filetree.Block})
			}
		}
	}

	return zeros, nil
}
