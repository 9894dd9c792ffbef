package uploads

import (
	"context"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/nfs3"
	"github.com/pmsapp/pmsapp/nfs"
)

const (
	// esxiLockPrefix begins the names of the files that ESXi keeps rewriting beside the files that it has open.
	esxiLockPrefix = ".lck-"
	entriesAtOnce  = 4096
	// maxUploaded is how many finished uploads are remembered.
	maxUploaded = 1000
)

// uploadedFile records the modification time of a finished upload. If that is unchanged, no client has written it.
type uploadedFile struct {
	share ids.Volume
	ref   nfs.Ref
	mtime nfs3.Time
}

func (b *Backend) noteUploaded(s share, f nfs.File) {
	b.mu.Lock()
	defer b.mu.Unlock()

	b.uploaded = append(b.uploaded, uploadedFile{s.volume.ID, f.Ref, f.Attr.Mtime})
	b.uploaded = b.uploaded[max(len(b.uploaded)-maxUploaded, 0):]
}

func (b *Backend) isAsUploaded(s share, f nfs.File) bool {
	b.mu.Lock()
	defer b.mu.Unlock()

	return slices.Contains(b.uploaded, uploadedFile{s.volume.ID, f.Ref, f.Attr.Mtime})
}

// useCheck keeps the disks of running guests from being renamed or deleted. NFS version 3 does not tell which files
// are open, so it goes by locks and by recent writes.
type useCheck struct {
	share
	backend   *Backend
	usedSince time.Time
	isForced  bool // only locks count
}

func (b *Backend) newUseCheck(s share, force bool) useCheck {
	return useCheck{share: s, usedSince: b.cfg.Shares.Now().Add(-api.InUseFor), isForced: force, backend: b}
}

// check returns an error if a file of the directory parent seems to be in use, or any file below it.
func (u useCheck) check(ctx context.Context, name string, parent nfs.Ref, f nfs.File) error {
	if err := u.checkTree(ctx, name, f); err != nil || f.Attr.Type != nfs3.Regular {
		return err
	}

	return u.eachEntry(ctx, parent, func(sibling string, lock nfs.File) error {
		if strings.HasPrefix(sibling, esxiLockPrefix) && u.isRecent(lock) {
			return errInUse(name, "ESXi has files of its folder open")
		}

		return nil
	})
}

func (u useCheck) checkTree(ctx context.Context, name string, f nfs.File) error {
	switch {
	case f.Attr.Type == nfs3.Directory:
		return u.eachEntry(ctx, f.Ref, func(entry string, child nfs.File) error {
			return u.checkTree(ctx, path.Join(name, entry), child)
		})
	case f.Attr.Type != nfs3.Regular:
		return nil
	case u.backend.cfg.Shares.IsLocked(u.volume.ID, f.Ref):
		return api.Errorf(api.ErrConflict.In("path"), "stop the guest that uses it; pmsapp share locks "+
			u.volume.Name+" shows the client", "a client has locked %.200q", name)
	case u.isRecent(f) && !u.backend.isAsUploaded(u.share, f):
		return errInUse(name, "it was written in the last minutes")
	}

	return nil
}

func (u useCheck) isRecent(f nfs.File) bool {
	return !u.isForced && int64(f.Attr.Mtime.Seconds) > u.usedSince.Unix()
}

func errInUse(name, why string) error {
	return api.Errorf(api.ErrConflict.In("force"), "make sure that no guest uses it, and then force the change",
		"%.200q may be in use: %s", name, why)
}

func (s share) eachEntry(ctx context.Context, dir nfs.Ref, visit func(name string, f nfs.File) error) (err error) {
	var list nfs.ReaddirResult
	for cookie := uint64(0); !list.EOF; {
		list, err = s.Readdir(ctx, dir, cookie, list.Verifier, entriesAtOnce)
		if err != nil {
			return explain(s.volume, err)
		}

		for _, entry := range list.Entries {
			if err := visit(entry.Name, entry.Node); err != nil {
				return err
			}

			cookie = entry.Cookie
		}
	}

	return nil
}
