package repository

import (
	"context"
	"fmt"
	"iter"
	"slices"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/filetree"
	"github.com/pmsapp/pmsapp/internal/nfs3"
	"github.com/pmsapp/pmsapp/nfs"
	"github.com/pmsapp/pmsapp/nfs/share"
)

// TreeAt says where the snapshot of a share has its file tree. catalog.TreeImageLocation converts to it.
type TreeAt struct {
	Parts []filetree.Span `json:"Parts"`
	Size  int64           `json:"Size"`
	Clock int64           `json:"Clock"`
}

// Bytes reads the bytes of a snapshot. Its method ReadAt behaves like Source.ReadAt.
type Bytes interface {
	ReadAt(ctx context.Context, b []byte, off int64) error
}

// snapshotFiles has the files of a share's snapshot.
type snapshotFiles struct {
	*share.SnapshotFiles
	bytes Bytes
}

// openSnapshotFiles opens the file tree in a snapshot. The result can be used until ctx ends.
func openSnapshotFiles(ctx context.Context, at TreeAt, from Bytes) (*snapshotFiles, error) {
	dev := treeDevice{ctx, from}
	tree, err := share.OpenTree(dev, at.Parts)
	if err != nil {
		return nil, fmt.Errorf("reading the file tree of the snapshot: %w", err)
	}
	return &snapshotFiles{share.OpenSnapshot(share.SnapshotConfig{Tree: tree, Device: dev, Time: time.Unix(0, at.Clock),
		Confirm: func(ctx context.Context) error { return ctx.Err() }}), from}, nil
}

// treeDevice lets package share read a snapshot's file tree.
type treeDevice struct {
	ctx  context.Context
	from Bytes
}

func (d treeDevice) Geometry() block.Geometry { return block.Geometry{Logical: filetree.Block} }

func (d treeDevice) Submit(r *block.Request) {
	r.Err = d.from.ReadAt(d.ctx, r.Data, r.Off)
	r.Done(r)
}

// list returns the entries of a directory, sorted by name.
func (s *snapshotFiles) list(ctx context.Context, dir nfs.Ref) (all []nfs.Entry, _ error) {
	for cookie := uint64(0); ; cookie = all[len(all)-1].Cookie {
		page, err := s.Readdir(ctx, dir, cookie, nfs3.Verifier{}, 1024)
		if err != nil {
			return nil, fmt.Errorf("reading a directory of the snapshot: %w", err)
		}
		if all = append(all, page.Entries...); page.EOF {
			slices.SortFunc(all, func(a, b nfs.Entry) int { return strings.Compare(a.Name, b.Name) })
			return all, nil
		}
	}
}

// entry returns the entry for a file. The fields that are known only after its data is stored are left empty.
func (s *snapshotFiles) entry(name string, f nfs.File) *entry {
	e := &entry{name: name, attr: f.Attr}
	if f.Attr.Type != nfs3.Directory && f.Attr.Nlink > 1 {
		e.inode = s.LiveRef(f.Ref).Ino
	}
	return e
}

// snapshotFile is a regular file of a snapshot.
type snapshotFile struct {
	in *snapshotFiles
	nfs.File
}

// extents yields where the bytes of [off, end) are in the snapshot. Holes are left out.
func (f snapshotFile) extents(off, end int64) iter.Seq2[filetree.Span, error] {
	const page = 256
	return func(yield func(filetree.Span, error) bool) {
		for off := off; ; {
			some, err := f.in.Extents(f.Ref, off, end, page)
			if err != nil {
				yield(filetree.Span{}, fmt.Errorf("reading the file tree of the snapshot: %w", err))
				return
			}
			for _, x := range some {
				if off = x.File + x.Len; !yield(x, nil) {
					return
				}
			}
			if len(some) < page {
				return
			}
		}
	}
}

// Data calls fn for the ranges of the file within [off, end) that are not holes.
func (f snapshotFile) Data(_ context.Context, off, end int64, fn func(block.Extent) error) error {
	for x, err := range f.extents(off, end) {
		if err == nil {
			err = fn(block.Extent{Off: x.File, Len: x.Len})
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// ReadAt fills b with the file's bytes at off. The offset and the length need not be aligned. The data of an
// uncertain file is unreadable, so that no backup passes it off as the file's.
func (f snapshotFile) ReadAt(ctx context.Context, b []byte, off int64) error {
	clear(b)
	for x, err := range f.extents(off, off+int64(len(b))) {
		if err == nil && f.IsUncertain {
			err = block.ErrMedium
		}
		if err == nil {
			err = f.in.read(ctx, b[x.File-off:][:x.Len], x.Vol)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// read reads bytes of the snapshot, with any offset and length.
func (s *snapshotFiles) read(ctx context.Context, b []byte, off int64) error {
	lo, hi := off&^(filetree.Block-1), (off+int64(len(b))+filetree.Block-1)&^(filetree.Block-1)
	if hi-lo == int64(len(b)) {
		return s.bytes.ReadAt(ctx, b, off)
	}
	blocks := make([]byte, hi-lo)
	err := s.bytes.ReadAt(ctx, blocks, lo)
	copy(b, blocks[off-lo:])
	return err
}
