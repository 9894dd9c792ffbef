package offline

import (
	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/filetree"
)

// hasDataBeyondTree reports whether files have got extents that the saved tree lacks. Space that belongs to no file
// reads as zeros, unless it is freed and still waits to be zeroed.
func (w *fileWriter) hasDataBeyondTree() bool {
	// AsOf adds the space that the leader had reserved to the freed space.
	for _, list := range []func(int64, int) []filetree.Span{w.tree.AsOf(0).Freed, w.tree.Free} {
		for off := int64(0); ; {
			next := list(off, 1)
			if len(next) == 0 || next[0].Vol+next[0].Len <= off {
				break
			}
			w.countLookup()

			off = next[0].Vol + next[0].Len
			if w.hasNewData(next[0].Vol, min(off, w.content.Size)) {
				return true
			}
		}
	}

	return w.hasNewData(w.tree.Size(), w.content.Size)
}

// hasNewData searches a range that belongs to no file of the tree.
func (w *fileWriter) hasNewData(from, to int64) bool {
	for data := range w.dataExtents(from, to) {
		for off, end := data.Off, data.Off+data.Len; off < end && w.ctx.Err() == nil; {
			b := w.buffer[:min(readSize, end-off)]

			freed := w.tree.Freed(off, 1)
			isFreed := len(freed) > 0 && freed[0].Vol <= off && off < freed[0].Vol+freed[0].Len
			if isFreed && !w.tree.mayBeReused(freed[0].Vol, freed[0].Len) {
				off = freed[0].Vol + freed[0].Len
				continue
			}
			if len(freed) > 0 && freed[0].Vol > off {
				b = b[:min(int64(len(b)), freed[0].Vol-off)]
			}

			w.unverified = nil
			if w.content.ReadAt(b, off) == nil && !block.IsZero(b) {
				return true
			}
			off += int64(len(b))
		}
	}

	return false
}
