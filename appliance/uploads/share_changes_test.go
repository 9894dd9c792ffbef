package uploads

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/hosts/shares"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/nfs3"
	"github.com/pmsapp/pmsapp/nfs"
	"github.com/pmsapp/pmsapp/nfs/memshare"
	"github.com/pmsapp/pmsapp/nfs/restore"
)

// memoryFiles is a share in memory, in which a client can act just before a rename.
type memoryFiles struct {
	*memshare.Share
	extents
	beforeRename func()
}

// extents has the methods that only a restore needs.
type extents struct{ restore.Source }

func (m *memoryFiles) Rename(ctx context.Context, c nfs.Caller, from, to nfs.Name) (nfs.RenameResult, error) {
	m.beforeRename()

	return m.Share.Rename(ctx, c, from, to)
}

// browser has a share with the files a, b and vm/disk, which were written long ago.
type browser struct {
	*Backend
	t      *testing.T
	files  *memoryFiles
	locked nfs.Ref
}

// oneShare finds the share of a browser under each name.
type oneShare struct {
	Volumes
	b *browser
}

func (oneShare) VolumeNamed(name string) (catalog.Volume, error) {
	return catalog.Volume{Name: name, Share: true}, nil
}

func (s oneShare) Files(context.Context, ids.Volume) restore.Files { return s.b.files }
func (s oneShare) IsLocked(_ ids.Volume, f nfs.Ref) bool           { return f == s.b.locked }
func (oneShare) Now() time.Time                                    { return time.Now() }

func newBrowser(t *testing.T) *browser {
	b := &browser{t: t, files: &memoryFiles{Share: memshare.New(1 << 20), beforeRename: func() {}}}
	b.Backend = New(Config{State: catalog.Empty, Volumes: oneShare{b: b}, Shares: oneShare{b: b}})

	b.want(nil, b.CreateFolder(t.Context(), "first", "files", api.NewFolder{Path: "vm"}))
	for _, path := range []string{"a", "b", "vm/disk"} {
		b.create(path, time.Hour)
	}

	return b
}

func (b *browser) want(want, got error) {
	b.t.Helper()

	if !errors.Is(got, want) {
		b.t.Fatalf("got the error %v, want %v", got, want)
	}
}

func (b *browser) create(path string, age time.Duration) nfs.Ref {
	_, at, err := share{Files: b.files}.locate(path)
	b.want(nil, err)

	made, err := b.files.Create(b.t.Context(), newCaller(), at, nfs.Create{Mode: nfs3.Unchecked})
	b.want(nil, err)

	written := nfs3.SetAttr{Mtime: nfs3.SetTime{How: nfs3.ToClientTime, Time: nfs3.TimeOf(time.Now().Add(-age))}}
	_, err = b.files.Setattr(b.t.Context(), newCaller(), made.Node.Ref, written, nil)
	b.want(nil, err)

	return made.Node.Ref
}

func (b *browser) wantFile(path string, want nfs.Ref) {
	b.t.Helper()

	got, err := shares.Find(b.files, path)
	if got.Ref != want {
		b.t.Errorf("%s is the file %v (%v), want %v", path, got.Ref, err, want)
	}
}

func (b *browser) rename(from, to string, force bool) error {
	return b.RenameFile(b.t.Context(), "request", "files", api.RenameFile{Path: from, To: to, Force: force})
}

func (b *browser) delete(path string, force bool) error {
	return b.DeleteFile(b.t.Context(), "request", "files", api.DeleteFileQuery{Path: path, Force: force})
}

func TestRenameNeverReplacesAFile(t *testing.T) {
	b := newBrowser(t)
	b.want(api.ErrConflict, b.rename("a", "b", true))

	var racing nfs.Ref
	b.files.beforeRename = func() { racing = b.create("c", 0) }
	b.want(api.ErrConflict, b.rename("a", "c", true))
	b.wantFile("c", racing)
}

func TestRetriedChangesSucceedAndSpareANewerFile(t *testing.T) {
	b := newBrowser(t)
	for range 2 {
		b.want(nil, b.CreateFolder(t.Context(), "request", "files", api.NewFolder{Path: "new"}))
		b.want(nil, b.rename("a", "new/a", false))
		b.want(nil, b.delete("b", false))
	}

	newer := b.create("b", time.Hour)
	b.want(nil, b.delete("b", false))
	b.wantFile("b", newer)
}

func TestFilesInUseAreNeitherRenamedNorDeleted(t *testing.T) {
	for name, c := range map[string]struct {
		use      func(*browser)
		ifForced error
	}{
		"written":      {func(b *browser) { b.create("vm/disk", time.Minute) }, nil},
		"open in ESXi": {func(b *browser) { b.create("vm/.lck-0500000000000000", time.Minute) }, nil},
		"locked":       {func(b *browser) { b.locked = b.create("vm/disk", time.Hour) }, api.ErrConflict},
	} {
		t.Run(name, func(t *testing.T) {
			b := newBrowser(t)
			c.use(b)

			b.want(api.ErrConflict, b.rename("vm/disk", "other", false))
			b.want(api.ErrConflict, b.rename("vm", "other", false))
			b.want(api.ErrConflict, b.delete("vm/disk", false))
			b.want(c.ifForced, b.delete("vm/disk", true))
		})
	}
}

func TestFreshUploadIsInUseOnlyAfterAClientHasWrittenIt(t *testing.T) {
	b := newBrowser(t)
	ref := b.create("image", time.Minute)

	s, err := b.openShare(t.Context(), "files")
	b.want(nil, err)

	file, _, err := s.pin("image")
	b.want(nil, err)

	b.noteUploaded(s, file)
	b.want(nil, b.rename("image", "renamed", false))

	_, err = b.files.Write(t.Context(), ref, 0, []byte("new"), nfs3.FileSync)
	b.want(nil, err)
	b.want(api.ErrConflict, b.rename("renamed", "again", false))
}

func TestChangesOfUnsuitablePathsAreRefused(t *testing.T) {
	b := newBrowser(t)
	for _, path := range []string{"", "/", ".", "vm/..", "../a", ".snapshots", ".snapshots/monday/a", "a\x00",
		"vm/.pmsapp-upload-0000000000000000"} {
		b.want(api.ErrInvalid, b.CreateFolder(t.Context(), "request", "files", api.NewFolder{Path: path}))
		b.want(api.ErrInvalid, b.rename(path, "new", true))
		b.want(api.ErrInvalid, b.rename("a", path, true))
		b.want(api.ErrInvalid, b.delete(path, true))
	}

	b.want(api.ErrConflict, b.delete("vm", true))
	b.want(api.ErrInvalid, b.rename("vm", "vm/inner", true))
	b.want(api.ErrNotFound, b.delete("missing", true))
	b.want(api.ErrNotFound, b.rename("missing", "new", true))
}
