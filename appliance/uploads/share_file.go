package uploads

import (
	"context"
	"errors"
	"path"
	"regexp"
	"slices"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base/subject"
	"github.com/pmsapp/pmsapp/appliance/change/requests"
	"github.com/pmsapp/pmsapp/internal/nfs3"
	"github.com/pmsapp/pmsapp/nfs"
)

// An upload lies beside its destination under a temporary name, which ends with 16 digits from the call's request id.
const temporaryPrefix = ".pmsapp-upload-"

var temporaryName = regexp.MustCompile(`^` + regexp.QuoteMeta(temporaryPrefix) + `[0-9a-f]{16}$`)

// The modes of an upload while it is incomplete, and afterwards.
const (
	temporaryMode = 0o600
	finalMode     = 0o644
)

func (b *Backend) registerShareFile(r *subject.Registry) {
	r.AddCalls(
		api.Bind(api.BeginUploadEndpoint, b.BeginUpload),
		api.Bind(api.WriteUploadEndpoint, func(ctx context.Context, in api.Input[api.UploadQuery, api.RawBody]) error {
			return b.WriteUpload(ctx, in.Name, in.Query.Upload, in.Query.Offset, in.Body)
		}),
		api.Bind(api.FinishUploadEndpoint, func(ctx context.Context, in api.Input[api.None, api.FinishUpload]) error {
			return b.FinishUpload(ctx, in.Name, in.Body)
		}),
		api.Bind(api.CancelUploadEndpoint,
			func(ctx context.Context, in api.Input[api.CancelUploadQuery, api.None]) error {
				return b.CancelUpload(ctx, in.Name, in.Query.Temporary)
			}),
	)
}

// BeginUpload makes a temporary file in a share, for the upload of a new file. The file gets the owner and the group of
// its directory.
func (b *Backend) BeginUpload(ctx context.Context, request, name string, n api.NewUpload) (api.Upload, error) {
	if n.Size < 0 {
		return api.Upload{}, api.Errorf(api.ErrInvalid.In("size"), "", "size: %d is negative", n.Size)
	}

	s, err := b.openShare(ctx, name)
	if err != nil {
		return api.Upload{}, err
	}

	directory, at, err := s.locate(n.Path)
	if err != nil {
		return api.Upload{}, err
	}

	if _, err := s.PeekName(at.Dir, at.Name); err == nil {
		return api.Upload{}, s.explain(n.Path, nfs3.ErrExist)
	}

	if err := b.checkFileSpace(ctx, s, n.Size); err != nil {
		return api.Upload{}, s.explain(n.Path, err)
	}

	at.Name = temporaryPrefix + requests.Step(request, "upload")[:16]
	attr := nfs3.SetAttr{Mode: new(uint32(temporaryMode)), UID: &directory.Attr.UID, GID: &directory.Attr.GID}

	// A repeated call opens the file that the first one has made.
	made, err := s.Create(ctx, newCaller(), at, nfs.Create{Mode: nfs3.Unchecked, Attr: attr})
	if err != nil {
		return api.Upload{}, s.explain(n.Path, err)
	}

	return api.Upload{Temporary: path.Join(path.Dir(path.Clean(n.Path)), at.Name), Inode: made.Node.Ref.Ino}, nil
}

func (b *Backend) checkFileSpace(ctx context.Context, s share, size int64) error {
	space, err := s.Statfs(ctx)
	if err != nil {
		return err
	}

	if uint64(size) > space.Free {
		return nfs3.ErrNoSpace
	}

	return b.cfg.Volumes.AdmitUpload(ctx, s.volume, size)
}

// locateTemporary returns the name of an upload's temporary file. It refuses all other names, so that no upload can
// change or delete a file of the share's users.
func (s share) locateTemporary(temporary string) (nfs.Name, error) {
	_, at, err := s.locate(temporary)
	if err == nil && !temporaryName.MatchString(at.Name) {
		err = api.Errorf(api.ErrInvalid.In("temporary"), "", "temporary: %.200q is no unfinished upload", temporary)
	}

	return at, err
}

// findUpload returns the temporary file of an upload, unless a client has removed, replaced or linked it.
func (s share) findUpload(u api.Upload) (nfs.File, nfs.Name, error) {
	at, err := s.locateTemporary(u.Temporary)
	if err != nil {
		return nfs.File{}, at, err
	}

	f, err := s.PeekName(at.Dir, at.Name)
	if errors.Is(err, nfs3.ErrNoEnt) || err == nil && (f.Ref.Ino != u.Inode || f.Attr.Nlink != 1) {
		return f, at, api.Errorf(api.ErrNotFound, "upload the file again", "the unfinished upload is gone")
	}

	at.Expected = &f.Ref

	return f, at, s.explain(u.Temporary, err)
}

// WriteUpload writes the next bytes of an upload, and does not use the data after it has returned. Each write is
// durable and leaves no gap, so the file's size shows what it has.
func (b *Backend) WriteUpload(ctx context.Context, name string, u api.Upload, offset uint64, data []byte) error {
	s, err := b.openShare(ctx, name)
	if err != nil {
		return err
	}

	t := b.targetOf(s.volume.ID)
	t.lock.RLock()
	defer t.lock.RUnlock()

	f, _, err := s.findUpload(u)
	if err != nil {
		return err
	}

	if offset > f.Attr.Filesize {
		return api.Errorf(api.ErrInvalid.In("offset"), "send the bytes in order",
			"offset: the upload has only %d bytes so far", f.Attr.Filesize)
	}

	if t.takeSpace(ctx, int64(len(data))) != nil {
		return b.errPoolFull(ctx, s.volume, int64(len(data)))
	}

	for piece := range slices.Chunk(data, nfs3.MaxIO) {
		if _, err := s.Write(ctx, f.Ref, offset, piece, nfs3.FileSync); err != nil {
			return s.explain(u.Temporary, err)
		}

		offset += uint64(len(piece))
	}

	return nil
}

// FinishUpload gives a complete upload its name. The lock waits for repeated writes, which cannot find the file
// afterwards.
func (b *Backend) FinishUpload(ctx context.Context, name string, u api.FinishUpload) error {
	s, err := b.openShare(ctx, name)
	if err != nil {
		return err
	}

	t := b.targetOf(s.volume.ID)
	t.lock.Lock()
	defer t.lock.Unlock()

	_, to, err := s.locate(u.Path)
	if err != nil {
		return err
	}

	if there, err := s.PeekName(to.Dir, to.Name); err == nil && there.Ref.Ino == u.Inode {
		return s.explain(u.Path, s.Confirm(ctx)) // The call is repeated.
	}

	f, from, err := s.findUpload(u.Upload)
	if err != nil {
		return err
	}

	if f.Attr.Filesize != uint64(u.Size) {
		return api.Errorf(api.ErrConflict.In("size"), "send the rest first", "size: the upload has %d of %d bytes",
			f.Attr.Filesize, u.Size)
	}

	if _, err := s.Setattr(ctx, newCaller(), f.Ref, nfs3.SetAttr{Mode: new(uint32(finalMode))}, nil); err != nil {
		return s.explain(u.Temporary, err)
	}

	b.noteUploaded(s, f)

	to.Expected = &nfs.Ref{} // no file
	_, err = s.Rename(ctx, newCaller(), from, to)

	return s.explain(u.Path, err)
}

// CancelUpload succeeds if the temporary file is gone.
func (b *Backend) CancelUpload(ctx context.Context, name, temporary string) error {
	s, err := b.openShare(ctx, name)
	if err != nil {
		return err
	}

	at, err := s.locateTemporary(temporary)
	if err != nil {
		return err
	}

	if _, err := s.Remove(ctx, newCaller(), at); !errors.Is(err, nfs3.ErrNoEnt) {
		return s.explain(temporary, err)
	}

	return nil
}
