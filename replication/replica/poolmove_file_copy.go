package replica

import (
	"context"
	"os"
	"path/filepath"
	"strings"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/replication/peer"
	"github.com/pmsapp/pmsapp/replication/replica/checksum"
	"github.com/pmsapp/pmsapp/replication/replica/vfs"
	"github.com/pmsapp/pmsapp/replication/undo"
)

const (
	// copyWindow is about how many bytes of a file are searched for extents at a time. An interrupted copy resumes
	// at a multiple of it.
	copyWindow = 64 << 20
)

// stagedFile is the copy of one file of a replica in another pool.
type stagedFile struct {
	s        *stagedReplica
	name     string
	size     int64
	from, to vfs.File // nil while the files are closed
	written  bool     // the copy has bytes that are not flushed
	progress copyProgress
}

// copyProgress says how far the initial copy of a file has come, in bytes. It advances by whole windows. The move
// record stores these fields in this order.
type copyProgress struct {
	Size     int64  // of the file when the copy began; what lies beyond is copied as a change
	Copied   int64  // the bytes before this offset were written
	Verified int64  // the bytes before this offset were read back; it reaches Size only if the digests are equal
	Written  uint64 // the fileDigest of the bytes before Copied
	Read     uint64 // the fileDigest of the bytes before Verified
	Done     int64  // the file's share of peer.MoveState.Done
}

func (p copyProgress) isPossible() bool {
	return 0 <= p.Verified && p.Verified <= p.Copied && 0 < p.Copied && p.Copied <= p.Size
}

// isResumable reports whether the copy is worth keeping if it is interrupted.
func (f *stagedFile) isResumable() bool { return f.progress.Copied > 0 && isLargeFile(f.name) }

// isLargeFile reports whether a name is that of the data or of an undo log. The other files of a replica are small.
func isLargeFile(name string) bool { return name == fileData || strings.HasPrefix(name, undo.Prefix) }

// grainOfFile returns the I/O alignment, in bytes, with which a replica opens a file. The move uses the same alignment,
// so that no bytes are used both with direct I/O and through the page cache (invariant 3).
func grainOfFile(name string) int64 {
	switch name {
	case fileData:
		return 512
	case checksum.FileName, fileMissed:
		return 1
	}
	return blockSize
}

// isReserved reports whether the file is fully preallocated, so that it can be written in a full pool.
func (f *stagedFile) isReserved() bool {
	return f.name == fileAllocation || f.name == fileBitmap || strings.HasPrefix(f.name, fileBitmap+".")
}

// open opens the original file and its copy if they are closed, and extends the copy to the original's current size. If
// the parameter create is set, it creates the copy first.
func (f *stagedFile) open(create bool) (err error) {
	m, path := f.s.m, filepath.Join(f.s.dir, f.name)
	if f.from == nil {
		if f.from, err = m.from.disk.Open(filepath.Join(f.s.r.dir, f.name), int(grainOfFile(f.name))); err != nil {
			return err
		}
	}
	size, err := f.from.Size()
	switch {
	case err != nil:
	case create:
		err = m.to.disk.Create(path, size, f.isReserved())
	case size > f.size:
		err = m.to.disk.Extend(path, size)
	}
	if err != nil {
		return err
	}
	if f.size = size; f.to == nil {
		f.to, err = m.to.disk.Open(path, int(grainOfFile(f.name)))
	}
	return err
}

func (f *stagedFile) close() {
	for _, x := range []vfs.File{f.from, f.to} {
		if x != nil {
			x.Close()
		}
	}
	f.from, f.to, f.written = nil, nil, false
}

// flush makes the copy durable. If that fails, the file has to be copied again: changes may be lost whose dirty bits
// are cleared. The error alone does not ensure that, because the move may just be paused, and poolMove.check does not
// notice a flush that has failed for lack of space.
func (f *stagedFile) flush() error {
	if !f.written {
		return nil
	}
	f.written = false
	err := f.to.Flush()
	if err != nil {
		f.s.changes.replaced(f.name)
	}
	return err
}

// copyWhole makes the copy, with the same holes as the file, and reads it back. It continues at f.progress.
func (f *stagedFile) copyWhole(ctx context.Context) error {
	if err := f.beginWhole(); err != nil {
		return err
	}
	if f.name == fileSuper {
		return f.copySuper()
	}
	p, window := &f.progress, f.s.m.window
	var written fileDigest
	written.sum.Store(p.Written)
	var unflushed int64
	for p.Copied < p.Size {
		off, end := p.Copied, min(p.Copied+window, p.Size)
		if end-off == window { // the last window may have become longer
			f.s.changes.forget(f.name, off, end)
		}
		parts, err := vfs.DataIn(f.from, off, end)
		if err == nil && len(parts) > 0 {
			err = f.s.m.copyChunks(ctx, parts, true, func(x peer.Extent) error { return f.copyPart(x, &written) })
		}
		// This flush only keeps data from piling up in the disk's cache. A checkpoint has its own.
		unflushed += bytesOfExtents(parts)
		if err == nil && unflushed > window/2 && end < p.Size {
			unflushed, err = 0, f.to.Flush()
		}
		if err != nil {
			return err
		}
		p.Copied, p.Written, p.Done = end, written.sum.Load(), p.Done+bytesOfExtents(parts)/2
		if err := f.checkpointIfDue(); err != nil {
			return err
		}
	}
	if err := f.readBack(ctx); err != nil {
		return err
	}
	return f.checkpoint()
}

// beginWhole opens the files for copyWhole, so that the copy has only zeros beyond progress.Copied.
func (f *stagedFile) beginWhole() error {
	p := &f.progress
	if err := f.open(p.Copied == 0); err != nil {
		return err
	}
	f.written = true
	switch {
	case p.Copied == 0 && f.name != fileSuper:
		p.Size = f.size
	case f.size < p.Size: // no file becomes shorter, so the name stands for another one now
		return os.ErrNotExist
	case p.Copied < p.Size: // the interrupted window may have bytes where the file has a hole by now
		return f.to.Zero(p.Copied, p.Size-p.Copied)
	}
	return nil
}

func bytesOfExtents(list []peer.Extent) (n int64) {
	for _, x := range list {
		n += x.Len
	}
	return n
}

// copySuper copies the superblock, which has to name the new pool.
func (f *stagedFile) copySuper() error {
	b, err := vfs.ReadBlock(f.from)
	if err != nil {
		return err
	}
	spec, err := decodeSpec(b)
	if err != nil {
		return err
	}
	spec.Pool = f.s.m.to.id
	return f.to.WriteAt(encodeSpec(spec), 0)
}

// copyChanges copies the ranges that were written. If that fails, it sets their dirty bits again, so that the next pass
// retries them.
func (f *stagedFile) copyChanges(ctx context.Context, changed *fileChanges) error {
	err := f.open(false)
	if err == nil {
		err = f.checkpoint() // the copy is about to differ from the base, and from its digest
	}
	if err == nil {
		f.written = true
		err = f.s.m.copyChunks(ctx, vfs.AppendChunks(nil, changed.runs(f.size)...), false, f.copyChanged)
	}
	if err != nil {
		f.s.changes.wrote(f.name, 0, 0)
		for _, x := range changed.runs(maxFileSize) {
			f.s.changes.wrote(f.name, x.Off, x.Len)
		}
	}
	return err
}

// maxFileSize is larger than any file.
const maxFileSize = 1 << 62

// copyChanged copies a range in which the copy may have older bytes. Holes in the file become holes in the copy.
func (f *stagedFile) copyChanged(x peer.Extent) error {
	if f.isReserved() {
		return f.copyPart(x, nil)
	}
	parts, err := vfs.DataIn(f.from, x.Off, x.Off+x.Len)
	at := x.Off
	for _, part := range append(parts, peer.Extent{Off: x.Off + x.Len}) {
		if err == nil && part.Off > at {
			err = f.to.Zero(at, part.Off-at)
		}
		if err == nil && part.Len > 0 {
			err = f.copyPart(part, nil)
		}
		at = part.Off + part.Len
	}
	return err
}

// copyPart copies a range. During the initial copy of a file, the parameter first is not nil, and the bytes are added
// to that digest. The initial copy of the data file also skips all-zero blocks at both ends of the range: a pool on a
// block device reports whole allocation units as data, and the copy need not allocate space for their zeros.
func (f *stagedFile) copyPart(x peer.Extent, first *fileDigest) error {
	buf := block.Get(int(x.Len))
	defer block.Put(buf)
	if err := f.from.ReadAt(buf, x.Off); err != nil {
		return err
	}
	b, off := buf, x.Off
	if first != nil {
		first.add(b, off)
	}
	if first != nil && f.name == fileData {
		for len(b) >= blockSize && block.IsZero(b[:blockSize]) {
			b, off = b[blockSize:], off+blockSize
		}
		for len(b) >= blockSize && len(b)%blockSize == 0 && block.IsZero(b[len(b)-blockSize:]) {
			b = b[:len(b)-blockSize]
		}
	}
	if len(b) == 0 {
		return nil
	}
	return f.to.WriteAt(b, off)
}
