package uploads

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base/subject"
	"github.com/pmsapp/pmsapp/appliance/change/requests"
	"github.com/pmsapp/pmsapp/internal/nfs3"
	"github.com/pmsapp/pmsapp/nfs"
)

// callerOf identifies a change by its request id and its arguments. The share records the outcome with the change, so
// a retry gets the first answer, and does not touch a newer file of the same name.
func callerOf(request string, arguments ...string) nfs.Caller {
	sum := sha256.Sum256(fmt.Appendf(nil, "%q %q", request, arguments))

	return nfs.Caller{XID: binary.BigEndian.Uint32(sum[:]), Sum: binary.BigEndian.Uint64(sum[4:])}
}

func (b *Backend) registerShareChanges(r *subject.Registry) {
	r.AddCalls(
		api.Bind(api.CreateFolderEndpoint, b.CreateFolder),
		api.Bind(api.RenameFileEndpoint, b.RenameFile),
		api.Bind(api.DeleteFileEndpoint, func(ctx context.Context, in api.Input[api.DeleteFileQuery, api.None]) error {
			return b.DeleteFile(ctx, in.Request, in.Name, in.Query)
		}),
	)
}

// CreateFolder creates a directory. By default it gets the owner, the group and the mode of its parent, so that the
// same clients can use it. One that is made for a user is private.
func (b *Backend) CreateFolder(ctx context.Context, request, name string, n api.NewFolder) error {
	uid, gid, mode, err := api.ShareOwner{Owner: n.Owner, Mode: n.Mode}.Parse()
	if err != nil {
		return err
	}
	if uid != nil && mode == nil {
		mode = new(uint32(0o700))
	}

	s, err := b.openShare(ctx, name)
	if err != nil {
		return err
	}

	parent, at, err := s.locateOrdinary(n.Path)
	if err != nil {
		return err
	}

	attr := nfs3.SetAttr{Mode: cmp.Or(mode, new(parent.Attr.FileMode&0o7777)), UID: cmp.Or(uid, &parent.Attr.UID),
		GID: cmp.Or(gid, &parent.Attr.GID)}
	_, err = s.Mkdir(ctx, callerOf(request, "mkdir", n.Path), at, attr)

	return s.explain(n.Path, err)
}

// RenameFile renames a file or a directory. The share checks in the same step that the new name is free.
func (b *Backend) RenameFile(ctx context.Context, request, name string, r api.RenameFile) error {
	s, err := b.openShare(ctx, name)
	if err != nil {
		return err
	}

	_, to, err := s.locateOrdinary(r.To)
	if err != nil {
		return err
	}

	file, from, err := s.pin(r.Path)
	if err != nil {
		return err
	}

	exists := file.Ref != nfs.Ref{}
	if _, err := s.PeekName(to.Dir, to.Name); err == nil && exists {
		return s.explain(r.To, nfs3.ErrExist)
	}

	if err := b.newUseCheck(s, r.Force).check(ctx, r.Path, from.Dir, file); err != nil {
		return err
	}

	to.Expected = &nfs.Ref{} // no file
	_, err = s.Rename(ctx, callerOf(request, "rename", r.Path, r.To), from, to)
	if errors.Is(err, nfs3.ErrInval) {
		return api.Errorf(api.ErrInvalid.In("to"), "", "to: a folder cannot be moved into itself")
	}

	return s.explainChange(r.Path, err)
}

// DeleteFile deletes a file or an empty directory.
func (b *Backend) DeleteFile(ctx context.Context, request, name string, q api.DeleteFileQuery) error {
	if err := requests.MayDeleteForGood(ctx, b.cfg.State(), "delete the files of a share"); err != nil {
		return err
	}

	s, err := b.openShare(ctx, name)
	if err != nil {
		return err
	}

	file, at, err := s.pin(q.Path)
	if err != nil {
		return err
	}

	caller := callerOf(request, "delete", q.Path)
	if file.Attr.Type == nfs3.Directory {
		_, err = s.Rmdir(ctx, caller, at)

		return s.explainChange(q.Path, err)
	}

	if err := b.newUseCheck(s, q.Force).check(ctx, q.Path, at.Dir, file); err != nil {
		return err
	}

	if !q.Force {
		at.Mtime = &file.Attr.Mtime // a write after the check keeps the file
	}

	_, err = s.Remove(ctx, caller, at)

	return s.explainChange(q.Path, err)
}

// locateOrdinary refuses the names of unfinished uploads. Operators may overwrite and delete a file of such a name,
// and one that lost it would look complete.
func (s share) locateOrdinary(path string) (nfs.File, nfs.Name, error) {
	parent, at, err := s.locate(path)
	if err == nil && temporaryName.MatchString(at.Name) {
		err = api.Errorf(api.ErrInvalid.In("path"), "", "path: %.200q is a name for unfinished uploads", path)
	}

	return parent, at, err
}

// pin returns a file, and a name that is valid only for this file. A missing file is the zero value, and no error:
// only the share can tell whether an earlier try of the call has removed it.
func (s share) pin(path string) (nfs.File, nfs.Name, error) {
	_, at, err := s.locateOrdinary(path)
	if err != nil {
		return nfs.File{}, at, err
	}

	file, err := s.PeekName(at.Dir, at.Name)
	if errors.Is(err, nfs3.ErrNoEnt) {
		file, err = nfs.File{}, nil
	}

	at.Expected = &file.Ref

	return file, at, s.explain(path, err)
}

func (s share) explainChange(path string, err error) error {
	switch {
	case errors.Is(err, nfs.ErrMoved):
		return api.Errorf(api.ErrConflict, "look at the folder again",
			"a client has changed %.200q or its folder meanwhile, so nothing was done", path)
	case errors.Is(err, nfs3.ErrNotEmpty):
		return api.Errorf(api.ErrConflict.In("path"), "delete its files first", "the folder %.200q is not empty", path)
	}

	return s.explain(path, err)
}
