package stream

import "github.com/pmsapp/pmsapp/internal/block"

const (
	// A run of adjacent writes is a stream once it has minLength bytes in minWrites writes.
	minLength = 128 << 10
	minWrites = 4
	// lengthPerWindow is how many times longer than its window a stream is at least. That bounds what is prepared in
	// vain.
	lengthPerWindow = 4
	// A window stops growing when it covers burstsPerWindow bursts, because its flushes hardly count any more. This
	// limit is between smallestLimit and MaxWindow.
	burstsPerWindow = 64
	smallestLimit   = 512 << 10
	// MaxWindow is the length of the longest window, in bytes.
	MaxWindow = 8 << 20
	// A window that has reached longWindow or its limit is renewed when one part in leadParts of it is left, so that
	// the stream need not wait. A shorter one is used up first, or a young stream would pay for many more windows.
	longWindow = 1 << 20
	leadParts  = 4
	// windowsOfData is for how many further lengths of a window without holes a stream is expected to meet none.
	windowsOfData = 8
)

// stream is a run of adjacent writes. All bytes from start to end were written.
type stream struct {
	start, end int64
	prepared   int64 // where its last window ends
	dataUntil  int64 // up to which offset it is expected to overwrite data
	writes     int64 // how many writes have made it longer; 0: the slot is free
	chances    uint8 // how often it is still spared when a slot is needed
	isFlushed  bool  // its last write has waited for a flush

	growth, formerGrowth int64 // by how many bytes it has grown in its last batch, and in the one before
}

// burst returns by how many bytes the stream is expected to grow in one batch. Two batches count, because the mirror
// may divide a write into a long part and a short one.
func (s *stream) burst() int64 { return max(s.growth, s.formerGrowth) }

// join appends a run whose beginning the stream has reached.
func (s *stream) join(next *stream) {
	s.end = next.end
	s.prepared = max(s.prepared, next.prepared)
	s.writes += next.writes
	s.chances = streamChances
}

// nextWindow returns the window that begins at the stream's end, and whether it should be prepared now.
func (s *stream) nextWindow(grain int64) (next block.Extent, isDue bool) {
	length := s.end - s.start
	if length < minLength || s.writes < minWrites {
		return next, false
	}

	limit := min(max(burstsPerWindow*s.burst(), smallestLimit), MaxWindow)
	size := min(length/lengthPerWindow, limit)
	next = block.Extent{Off: s.end, Len: (s.end+size)/grain*grain - s.end}

	lead := s.burst()
	if size >= min(limit, longWindow) {
		lead = max(lead, size/leadParts)
	}

	// A window that does not cover the next burst would cost a flush, and save none.
	return next, s.prepared-s.end < lead && next.End() > s.prepared && next.Len >= s.burst()
}
