package offline

import (
	"context"
	"iter"
	"os"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/filetree"
	"github.com/pmsapp/pmsapp/replication/peer"
)

const (
	blockSize    = 4096
	readSize     = 1 << 20
	extentWindow = 256 << 20 // how much of a replica is searched for data at once
	// writeBehind is the number of bytes after which the destination begins to write, so that both disks work at once.
	writeBehind = 32 << 20
)

// dataExtents returns the parts of a range that may have data. It ends early if the context does.
func (x *extraction) dataExtents(from, to int64) iter.Seq[peer.Extent] {
	return func(yield func(peer.Extent) bool) {
		for off := from; off < to && x.ctx.Err() == nil; off += extentWindow {
			end := min(off+extentWindow, to)

			list, err := x.content.Extents(off, end)
			if err != nil { // reading finds out which blocks are lost
				list = []peer.Extent{{Off: off, Len: end - off}}
			}

			for _, data := range list {
				if !yield(data) {
					return
				}
			}
		}
	}
}

// copySpan copies a range of the volume to a file, which findings call path. Its errors are not those of the pool.
func (x *extraction) copySpan(to *os.File, path string, span filetree.Span) error {
	for done := int64(0); done < span.Len; done += readSize {
		b := x.buffer[:min(readSize, span.Len-done)]
		x.read(b, span.Vol+done, Finding{Path: path, Offset: span.File + done})
		if x.ctx.Err() != nil {
			return context.Cause(x.ctx)
		}

		if err := writeSparse(to, b, span.File+done); err != nil {
			return err
		}

		x.result.Bytes += int64(len(b))
		if x.result.Bytes%writeBehind < int64(len(b)) {
			_ = unix.SyncFileRange(int(to.Fd()), 0, 0, unix.SYNC_FILE_RANGE_WRITE) // the last sync reports errors
		}
		if x.Progress != nil {
			x.Progress(x.result.Bytes, max(x.total, x.result.Bytes))
		}
	}

	return nil
}

// read reads a range of the volume, and goes on past bad blocks. The parameter place has the Path and the
// Offset under which findings name the range.
func (x *extraction) read(b []byte, off int64, place Finding) {
	x.unverified = x.unverified[:0]
	err := x.content.ReadAt(b, off)

	switch {
	case err == nil:
		for _, blocks := range x.unverified {
			from, to := max(blocks.Off-off, 0), min(blocks.Off+blocks.Len-off, int64(len(b)))
			x.report(Finding{Kind: Unverified, Path: place.Path, Offset: place.Offset + from, Length: to - from,
				Reason: "no current checksum"})
		}
	case len(b) <= blockSize:
		reason := x.readBadBlock(b, off)
		x.report(Finding{Kind: Damaged, Path: place.Path, Offset: place.Offset, Length: int64(len(b)),
			Reason: reason})
	default:
		for part := range slices.Chunk(b, blockSize) {
			if x.ctx.Err() != nil { // a failing disk may take seconds for each block
				return
			}

			x.read(part, off, place)
			off += blockSize
			place.Offset += blockSize
		}
	}
}

// readBadBlock keeps the bytes of a corrupt block, because most of them may be right.
func (x *extraction) readBadBlock(b []byte, off int64) (reason string) {
	x.checks.AcceptCorrupt = true
	err := x.content.ReadAt(b, off)
	x.checks.AcceptCorrupt = false

	if err == nil {
		return "corrupt, and copied as found"
	}

	clear(b)

	return "unreadable, and replaced by zeros"
}

// writeSparse writes to a new part of a file, and leaves holes for blocks of zeros.
func writeSparse(to *os.File, b []byte, off int64) error {
	from := 0
	for at := 0; at < len(b); at += blockSize {
		end := min(at+blockSize, len(b))
		if !block.IsZero(b[at:end]) {
			continue
		}

		if _, err := to.WriteAt(b[from:at], off+int64(from)); err != nil {
			return err
		}
		from = end
	}

	_, err := to.WriteAt(b[from:], off+int64(from))

	return err
}
