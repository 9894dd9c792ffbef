package uploads

import (
	"context"
	"errors"
	"math/rand/v2"
	"path"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base/subject"
	"github.com/pmsapp/pmsapp/appliance/hosts/shares"
	"github.com/pmsapp/pmsapp/appliance/volumes/lookup"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/nfs3"
	"github.com/pmsapp/pmsapp/nfs"
	"github.com/pmsapp/pmsapp/nfs/restore"
)

// share is a share that is open on this node.
type share struct {
	restore.Files
	volume catalog.Volume
}

func (b *Backend) registerShare(r *subject.Registry) {
	r.AddCalls(
		api.Bind(api.GetShareFilesEndpoint,
			func(ctx context.Context, in api.Input[api.DirectoryQuery, api.None]) (api.Directory, error) {
				return b.ShareFiles(ctx, in.Name, in.Query)
			}),
	)
}

func (b *Backend) openShare(ctx context.Context, name string) (share, error) {
	v, err := b.cfg.Volumes.VolumeNamed(name)
	if err != nil {
		return share{}, err
	}

	if !v.Share {
		return share{}, api.Errorf(api.ErrConflict, "pmsapp share list shows the shares", "%s is no share", v.Name)
	}

	if err := v.Usable(); err != nil {
		return share{}, err
	}

	files := b.cfg.Shares.Files(ctx, v.ID)
	if files == nil {
		return share{}, explain(v, catalog.ErrNotServed)
	}

	return share{files, v}, nil
}

// ShareFiles lists a directory of a share.
func (b *Backend) ShareFiles(ctx context.Context, name string, q api.DirectoryQuery) (api.Directory, error) {
	s, err := b.openShare(ctx, name)
	if err != nil {
		return api.Directory{}, err
	}

	directory, err := restore.Clean(q.Path)
	if err != nil {
		return api.Directory{}, api.Errorf(api.ErrInvalid.In("path"), "", "%v", err)
	}

	entries, err := shares.List(ctx, s, directory)
	if err != nil {
		return api.Directory{}, s.explain(directory, err)
	}

	return q.Part(directory, entries), nil
}

// locate returns the directory and the name of a file that need not exist. It follows no symbolic link.
func (s share) locate(file string) (nfs.File, nfs.Name, error) {
	cleaned, err := restore.Clean(file)
	top, _, _ := strings.Cut(cleaned, "/")
	if err != nil || cleaned == "" || top == lookup.SnapshotsDir {
		return nfs.File{}, nfs.Name{}, api.Errorf(api.ErrInvalid.In("path"), "write it as in dir/file",
			"path: no file of a share can be at %.200q", file)
	}

	directory, name := path.Split(cleaned)

	found, err := shares.Find(s, directory)
	if err == nil && found.Attr.Type != nfs3.Directory {
		err = nfs3.ErrNotDir
	}

	return found, nfs.Name{Dir: found.Ref, Name: name}, s.explain(directory, err)
}

// explain turns the error of an operation on a file or directory into one for the client.
func (s share) explain(file string, err error) error {
	switch {
	case errors.Is(err, nfs3.ErrNoEnt), errors.Is(err, nfs3.ErrStale):
		return api.Errorf(api.ErrNotFound.In("path"), "", "%s has no file or folder %.200q", s.volume.Name, file)
	case errors.Is(err, nfs3.ErrNotDir):
		return api.Errorf(api.ErrNotFound.In("path"), "", "%s has no folder %.200q", s.volume.Name, file)
	case errors.Is(err, nfs3.ErrExist), errors.Is(err, nfs.ErrMoved):
		return api.Errorf(api.ErrConflict.For(api.ReasonNameTaken).In("path"),
			"no file is overwritten: choose another name", "%s has a file %.200q already", s.volume.Name, file)
	case errors.Is(err, nfs3.ErrNoSpace):
		return api.Errorf(api.ErrConflict.For(api.ReasonNoSpace),
			"delete files, or run pmsapp share resize "+s.volume.Name+" SIZE", "%s has too little space for the file",
			s.volume.Name)
	}

	return explain(s.volume, err)
}

// newCaller identifies a change of a share. It is random, so that the share never takes the change for a repetition.
func newCaller() nfs.Caller { return nfs.Caller{XID: rand.Uint32(), Sum: rand.Uint64()} }
