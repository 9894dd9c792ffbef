package filerestore

import (
	"context"
	"errors"
	"io"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/hosts/shares"
	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/nfs3"
	"github.com/pmsapp/pmsapp/nfs"
	"github.com/pmsapp/pmsapp/nfs/restore"
)

// OpenSnapshotFile opens a file in the snapshot of a share for reading. This node must lead. It follows no symbolic
// link.
func (b *Backend) OpenSnapshotFile(ctx context.Context, share, snapshot, path string) (api.SnapshotData, error) {
	v, x, err := b.SnapshotNamed(share, snapshot)
	if err != nil {
		return nil, err
	}

	if !v.Share {
		return nil, api.Errorf(api.ErrInvalid.In("path"), "leave the path out to read its disk",
			"%s is no share, so its files are not known", v.Name)
	}

	files, err := b.openSnapshotFiles(ctx, v, x, api.RollbackRequest{Path: path})
	if err != nil {
		return nil, err
	}

	f, err := shares.Find(files.Source, files.Path)
	if errors.Is(err, nfs3.ErrNoEnt) || errors.Is(err, nfs3.ErrNotDir) || err == nil && f.Attr.Type != nfs3.Regular {
		return nil, api.Errorf(api.ErrNotFound.In("path"), "", "snapshot %s of %s has no regular file %.200q", x.Name,
			v.Name, files.Path)
	}
	if err != nil {
		return nil, explainFilesError(v, x, err)
	}

	return snapshotFile{files.Source, f, snapshotSource(v, x).explain}, nil
}

// snapshotFile is a regular file in the snapshot of a share. It implements api.SnapshotData.
type snapshotFile struct {
	source  restore.Source
	file    nfs.File
	explain func(error) error
}

func (f snapshotFile) Size() int64 { return int64(f.file.Attr.Filesize) }
func (f snapshotFile) Close()      {}

func (f snapshotFile) Data(ctx context.Context, off, end int64, fn func(off, length int64) error) error {
	for off < end {
		at, length, err := f.source.NextData(ctx, f.file.Ref, uint64(off))
		if err != nil || length == 0 || int64(at) >= end {
			return f.explain(err)
		}

		off = min(int64(at)+int64(length), end)
		if err := fn(int64(at), off-int64(at)); err != nil {
			return err
		}
	}

	return nil
}

func (f snapshotFile) ReadAt(ctx context.Context, b []byte, off int64) error {
	for len(b) > 0 {
		buffer := block.Get(min(len(b), nfs3.MaxIO))

		read, err := f.source.Read(ctx, f.file.Ref, uint64(off), buffer)
		if err != nil { // The buffer is not recycled, because an abandoned read may still use it.
			return f.explain(err)
		}

		if read.N == 0 {
			return io.ErrUnexpectedEOF
		}

		copy(b, buffer[:read.N])
		block.Put(buffer)
		b, off = b[read.N:], off+int64(read.N)
	}

	return nil
}
