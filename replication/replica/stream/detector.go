package stream

import (
	"math/bits"

	"github.com/pmsapp/pmsapp/internal/block"
)

const (
	// maxStreams is how many runs of adjacent writes a Detector follows. A set of them fits into a uint64.
	maxStreams = 64
	// maxRewind is how far before its end a stream may go on, because a log rewrites its last page.
	maxRewind = 64 << 10
	// streamChances is how often a run of several writes is spared when a slot is needed, so that about a thousand
	// scattered writes may come between two of its own.
	streamChances = 16
)

// Detector follows the streams of one replica. It allocates no memory, and is not safe for concurrent use. Reset must
// be called first.
type Detector struct {
	streams [maxStreams]stream
	grain   int64  // each window ends at a multiple of it
	hand    int    // the slot that is examined next when one is needed
	inBatch uint64 // the streams that have grown in the present batch
	due     uint64 // the streams whose next window is due
}

// Reset forgets all streams. From now on, windows end at multiples of grain.
func (d *Detector) Reset(grain int64) { *d = Detector{grain: grain} }

// Note records a write of the present batch. The parameter isFlushed says whether it waits for a flush.
func (d *Detector) Note(off, n int64, isFlushed bool) {
	end := off + n
	before, after := d.neighbours(off, end)

	switch {
	case before < 0:
		before = d.takeSlot()
		d.streams[before] = stream{start: off, end: off}
	case end <= d.streams[before].end:
		return // A rewrite does not make its stream longer.
	default:
		d.streams[before].chances = streamChances
	}

	s := &d.streams[before]
	if d.inBatch&(1<<before) == 0 {
		d.inBatch |= 1 << before
		s.formerGrowth, s.growth = s.growth, 0
	}

	s.growth += end - s.end
	s.end, s.isFlushed = end, isFlushed
	s.writes++

	// Writes that are in flight together may arrive in any order. This one has closed a gap.
	if after >= 0 && after != before {
		s.join(&d.streams[after])
		d.free(after)
	}
}

// neighbours returns the stream that a write continues, and the one whose beginning it reaches. -1 means none.
func (d *Detector) neighbours(off, end int64) (before, after int) {
	before, after = -1, -1

	for i := range d.streams {
		switch s := &d.streams[i]; {
		case s.writes == 0:
		case max(s.start, s.end-maxRewind) <= off && off <= s.end:
			before = i
		case off < s.start && s.start <= end && end < s.end:
			after = i
		}
	}

	return before, after
}

// takeSlot frees a slot by the clock algorithm, and returns it.
func (d *Detector) takeSlot() int {
	for d.streams[d.hand].chances > 0 {
		d.streams[d.hand].chances--
		d.hand = (d.hand + 1) % maxStreams
	}

	slot := d.hand
	d.hand = (d.hand + 1) % maxStreams
	d.free(slot)

	return slot
}

func (d *Detector) free(slot int) {
	d.streams[slot] = stream{}
	d.inBatch &^= 1 << slot
	d.due &^= 1 << slot
}

// EndBatch is called after writes that have arrived together. It reports whether some window is due.
func (d *Detector) EndBatch() bool {
	for ; d.inBatch != 0; d.inBatch &= d.inBatch - 1 {
		i := bits.TrailingZeros64(d.inBatch)
		if _, isDue := d.streams[i].nextWindow(d.grain); isDue {
			d.due |= 1 << i
		}
	}

	return d.due != 0
}

// Window is the range that a stream is expected to write next. It may overlap the stream's former window, and may reach
// beyond the end of the replica.
type Window struct {
	block.Extent
	Write       int64 // the average length of the stream's writes
	Burst       int64 // how many bytes it is expected to write in one batch
	IsFlushed   bool  // its last write has waited for a flush
	IsOverwrite bool  // a recent window of the stream had no holes
}

// TakeDue appends windows that are due to a list. They count as prepared from now on. Together they have at most
// MaxWindow bytes, because fences and snapshots wait for them. The others stay due.
func (d *Detector) TakeDue(list []Window) []Window {
	for total := int64(0); d.due != 0; d.due &= d.due - 1 {
		s := &d.streams[bits.TrailingZeros64(d.due)]

		next, isDue := s.nextWindow(d.grain)
		if !isDue {
			continue
		}

		total += next.Len
		if total > MaxWindow {
			break
		}

		s.prepared = next.End()
		list = append(list, Window{Extent: next, Write: (s.end - s.start) / s.writes, Burst: s.burst(),
			IsFlushed: s.isFlushed, IsOverwrite: s.end < s.dataUntil})
	}

	return list
}

// NoteNoHoles records that a window had no holes, so that the next ones of its stream need not be searched.
func (d *Detector) NoteNoHoles(w Window) {
	for i := range d.streams {
		if s := &d.streams[i]; s.start < w.Off && w.Off <= s.end {
			s.dataUntil = w.End() + windowsOfData*w.Len
		}
	}
}
