package mirror

import "slices"

// Resyncs and scrubs ask the members about one window of the volume after the other. In a large volume that
// is almost empty, these queries would take longer than the copy. So after many holes they skip ahead: they ask about
// a much longer range. Such a long query is called a skip. It needs no other special handling: it is a window like any
// other, which turns out to contain only holes.

// A skip is made after at least minHolesToSkip bytes of holes, and is at most maxSkipLen bytes long.
const (
	minHolesToSkip = 256 << 20
	maxSkipLen     = 16 << 30
)

// skipLenAfter returns how many bytes the next query for extents covers, after a run of holes of the given length. The
// result is that length rounded down to a multiple of minHolesToSkip, and at most maxSkipLen. 0 means that an ordinary
// query follows.
func skipLenAfter(holes int64) int64 { return min(holes/minHolesToSkip*minHolesToSkip, maxSkipLen) }

// holesAtEnd returns the length in bytes of the run of holes that ends with the window, which decides the length of the
// next skip. It is 0 if the window has data, or was cut off where data begins.
func (w *window) holesAtEnd() int64 {
	if w.firstDataChunk() >= 0 {
		return 0
	}
	return w.holes + w.end - w.base
}

// firstDataChunk returns the number of the first chunk that is no hole, or -1.
func (w *window) firstDataChunk() int {
	return slices.IndexFunc(w.chunks, func(is chunkContent) bool { return is != hole })
}

// endSkipAtData truncates the window of a long query for holes (a skip) before its first chunk with data. An ordinary
// window begins there. The parameter chunk is the chunk size in bytes.
func (w *window) endSkipAtData(chunk int64) {
	if i := w.firstDataChunk(); i >= 0 {
		w.end = w.base + int64(i)*chunk
	}
}
