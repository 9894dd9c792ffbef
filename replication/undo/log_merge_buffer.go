package undo

import "github.com/pmsapp/pmsapp/internal/block"

// bufferedUnits is how many units of a UnitFile a merge writes at a time. Each such write takes a flush.
const bufferedUnits = 4

// mergeBuffer collects the chunks that a merge appends to a file, so that they are written in whole units (DESIGN.md,
// "Merging without zeros"). Of a file without units it writes each chunk at once.
type mergeBuffer struct {
	f       File
	unit    int64
	off     int64  // where pending belongs in the file
	pending []byte // its capacity is at least a unit more than a chunk
}

// newMergeBuffer returns a buffer for the bytes from off on. The caller ends with release.
func newMergeBuffer(f File, off int64) *mergeBuffer {
	b := &mergeBuffer{f: f, unit: unitOf(f), off: off}
	b.pending = block.Get(int(max(bufferedUnits*b.unit, b.unit+Chunk)))[:0]

	return b
}

func (b *mergeBuffer) release() { block.Put(b.pending) }

// end returns the offset in the file at which the next chunk goes.
func (b *mergeBuffer) end() int64 { return b.off + int64(len(b.pending)) }

func (b *mergeBuffer) add(chunk []byte) error {
	b.pending = append(b.pending, chunk...)

	switch {
	case b.unit == 0:
		return b.writeAll()
	case len(b.pending)+Chunk > cap(b.pending):
		return b.writeUpTo(b.end() / b.unit * b.unit)
	}

	return nil
}

// writeAll writes what is pending. It does not make it durable.
func (b *mergeBuffer) writeAll() error { return b.writeUpTo(b.end()) }

func (b *mergeBuffer) writeUpTo(end int64) error {
	n := end - b.off
	if n == 0 {
		return nil
	}

	if err := writeUnits(b.f, b.pending[:n], b.off); err != nil {
		return err
	}

	b.off, b.pending = end, b.pending[:copy(b.pending, b.pending[n:])]

	return nil
}
