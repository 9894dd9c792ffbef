package share

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/nfs3"
	"github.com/pmsapp/pmsapp/internal/nfsclient"
	"github.com/pmsapp/pmsapp/internal/sunrpc"
	"github.com/pmsapp/pmsapp/nfs"
)

// office is an NFS server with a share, and the snapshot "old" of it. Alice owns /team/notes, and the directories
// /team, /public and /private.
type office struct {
	served
	t                *testing.T
	old              atomic.Pointer[SnapshotFiles] // it is set while the server runs
	alice, bob, root *nfsclient.Client
	top              nfs3.Handle
}

func (o *office) ByShare(context.Context, ids.Volume) (*nfs.Export, error) {
	e := o.All()[0]
	e.Snapshots = o

	return e, nil
}

func (o *office) List() []nfs.Snapshot { return []nfs.Snapshot{{ID: ids.ID{1}, Name: "old"}} }

func (o *office) Open(context.Context, ids.ID) (nfs.SnapshotShare, error) { return o.old.Load(), nil }

func (o *office) LiveDirs(file, likely nfs.Ref) ([]nfs.Ref, error) {
	return o.share.DirsOf(file, likely)
}

func (o *office) must(_ any, err error) {
	o.t.Helper()

	if err != nil {
		o.t.Fatal(err)
	}
}

func newOffice(t *testing.T) *office {
	w, s, _, _ := fixture(t, 16<<20)
	o := &office{t: t, served: served{share: s}}

	l, err := net.Listen("tcp", "127.0.0.1:0")
	o.must(l, err)
	server, err := nfs.New(nfs.Config{Exports: o, Ports: nfs.Ports{NFS: 1, Mount: 1, Portmap: 1}})
	o.must(server, err)
	go server.Serve(l)
	t.Cleanup(func() { server.Shutdown(context.Background()) })

	user := func(id uint32) *nfsclient.Client {
		cfg := nfsclient.Dial(l.Addr().String())
		cfg.Cred = sunrpc.Cred{Flavor: sunrpc.AuthSys, UID: id, GID: id}
		c := nfsclient.New(cfg)
		t.Cleanup(c.Close)

		return c
	}
	o.alice, o.bob, o.root = user(1000), user(1001), user(0)

	o.top, _, err = o.root.Mount(t.Context(), "/vol")
	o.must(o.top, err)
	o.chmod("", 0o777)
	for name, mode := range map[string]uint32{"team": 0o755, "public": 0o755, "private": 0o700} {
		o.must(o.alice.Mkdir(t.Context(), o.top, name, nfs3.SetAttr{Mode: &mode}))
	}
	o.save("team/notes", 0o644)

	o.old.Store(OpenSnapshot(SnapshotConfig{Snapshot: ids.ID{1}, Tree: w.now(), Device: s.cfg.Device, Time: time.Now(),
		Confirm: s.Confirm}))

	return o
}

func (o *office) find(c *nfsclient.Client, path string) (nfs3.Handle, error) {
	file := o.top
	for name := range strings.FieldsFuncSeq(path, func(r rune) bool { return r == '/' }) {
		found, err := c.Lookup(o.t.Context(), file, name)
		if err != nil {
			return nil, err
		}

		file = found.File
	}

	return file, nil
}

func (o *office) handle(path string) nfs3.Handle {
	file, err := o.find(o.root, path)
	o.must(file, err)

	return file
}

func (o *office) at(path string) nfs3.DirOp {
	i := strings.LastIndex(path, "/") + 1

	return nfs3.DirOp{Dir: o.handle(path[:i]), Name: path[i:]}
}

func (o *office) save(path string, mode uint32) {
	made, err := o.alice.Create(o.t.Context(), nfs3.CreateArgs{Where: o.at(path), Attr: nfs3.SetAttr{Mode: &mode}})
	o.must(made, err)
	o.must(o.alice.Write(o.t.Context(), made.File, 0, []byte("text"), nfs3.FileSync))
}

func (o *office) chmod(path string, mode uint32) {
	o.must(o.root.Setattr(o.t.Context(), o.handle(path), nfs3.SetAttr{Mode: &mode}, nil))
}

func (o *office) move(from, to string) {
	_, _, err := o.alice.Rename(o.t.Context(), o.at(from), o.at(to))
	o.must(nil, err)
}

// readOldNotes reads as Linux does, which asks for the permission first. Both answers must agree.
func (o *office) readOldNotes(c *nfsclient.Client) error {
	file, err := o.find(c, ".snapshots/old/team/notes")
	if err != nil {
		return err
	}

	granted, _, err := c.Access(o.t.Context(), file, nfs3.AccessRead)
	o.must(granted, err)

	_, err = c.Read(o.t.Context(), file, 0, 4)
	if (granted != 0) != (err == nil) {
		o.t.Errorf("expected ACCESS and READ to agree, got %#x and %v", granted, err)
	}

	return err
}

// mayUseCachedPath tells whether Linux lets a user read the old notes after another user has looked them up. It then
// only asks for the permissions on each part of the path.
func (o *office) mayUseCachedPath(c *nfsclient.Client) bool {
	search, _, err := c.Access(o.t.Context(), o.handle(".snapshots/old/team"), nfs3.AccessLookup)
	o.must(search, err)

	file := o.handle(".snapshots/old/team/notes")
	granted, _, err := c.Access(o.t.Context(), file, nfs3.AccessRead)
	o.must(granted, err)

	_, err = c.Read(o.t.Context(), file, 0, 4)
	if (granted != 0) != (err == nil) {
		o.t.Errorf("expected ACCESS and READ of a cached handle to agree, got %#x and %v", granted, err)
	}

	return search != 0 && granted != 0
}

// listsHandleOfOldNotes tells whether READDIRPLUS gives a user a handle that allows reading.
func (o *office) listsHandleOfOldNotes(c *nfsclient.Client) bool {
	dir, err := o.find(c, ".snapshots/old/team")
	if err != nil {
		return false
	}

	entries, _ := c.List(o.t.Context(), dir)
	for _, e := range entries {
		if e.Name == "notes" && e.File != nil {
			_, err := c.Read(o.t.Context(), e.File, 0, 4)
			return err == nil
		}
	}

	return false
}

func TestWhatIsPrivateTodayIsPrivateInASnapshot(t *testing.T) {
	replace := func(mode uint32) func(*office) {
		return func(o *office) {
			o.save("team/new", mode)
			o.move("team/new", "team/notes")
		}
	}
	remove := func(o *office) {
		at := o.at("team/notes")
		o.must(o.alice.Remove(o.t.Context(), at.Dir, at.Name))
	}
	remakeFolder := func(mode uint32) func(*office) {
		return func(o *office) {
			remove(o)
			o.must(o.alice.Rmdir(o.t.Context(), o.top, "team"))
			o.must(o.alice.Mkdir(o.t.Context(), o.top, "team", nfs3.SetAttr{Mode: new(uint32(0o755))}))
			o.save("team/notes", mode)
		}
	}

	for name, c := range map[string]struct {
		change    func(*office)
		isPrivate bool
	}{
		"nothing":                      {func(*office) {}, false},
		"a deletion":                   {remove, false},
		"another public mode":          {func(o *office) { o.chmod("team/notes", 0o444) }, false},
		"a new name":                   {func(o *office) { o.move("team/notes", "team/minutes") }, false},
		"a move to a public folder":    {func(o *office) { o.move("team/notes", "public/notes") }, false},
		"a folder in a public folder":  {func(o *office) { o.move("team", "public/team") }, false},
		"a public successor":           {replace(0o644), false},
		"a private mode":               {func(o *office) { o.chmod("team/notes", 0o600) }, true},
		"a private folder":             {func(o *office) { o.chmod("team", 0o700) }, true},
		"a move to a private folder":   {func(o *office) { o.move("team/notes", "private/notes") }, true},
		"a folder in a private folder": {func(o *office) { o.move("team", "private/team") }, true},
		"a private successor":          {replace(0o600), true},
		"a public file in a new team":  {remakeFolder(0o644), false},
		"a private file in a new team": {remakeFolder(0o600), true},
		"a move below a private folder": {func(o *office) {
			o.move("team/notes", "public/notes")
			o.move("public", "private/public")
		}, true},
		"a private mode and a new name": {func(o *office) {
			o.chmod("team/notes", 0o600)
			o.move("team/notes", "public/minutes")
		}, true},
		"a deletion in a private folder": {func(o *office) {
			o.chmod("team", 0o700)
			remove(o)
		}, true},
	} {
		t.Run(name, func(t *testing.T) {
			o := newOffice(t)
			c.change(o)

			var want error
			if c.isPrivate {
				want = nfs3.ErrAccess
			}

			if got := o.readOldNotes(o.bob); !errors.Is(got, want) {
				t.Errorf("expected another user to get %v, got %v", want, got)
			}
			if got := o.mayUseCachedPath(o.bob); got == c.isPrivate {
				t.Errorf("expected another user to read with cached handles: %v, got %v", !c.isPrivate, got)
			}
			if c.isPrivate && o.listsHandleOfOldNotes(o.bob) {
				t.Error("expected a listing to give another user no usable handle, but it does")
			}
			if err := errors.Join(o.readOldNotes(o.alice), o.readOldNotes(o.root)); err != nil {
				t.Errorf("expected the owner and root to read the file, got %v", err)
			}
		})
	}
}

func TestASnapshotFindsTheNameOfEachFile(t *testing.T) {
	o := newOffice(t)
	for i := range 100 {
		o.save(fmt.Sprint("public/", i), 0o644)
	}

	tree, err := o.share.tree()
	o.must(tree, err)
	snapshot := OpenSnapshot(SnapshotConfig{Snapshot: ids.ID{2}, Tree: tree, Device: o.share.cfg.Device})
	dir, err := snapshot.PeekName(snapshot.Root(), "public")
	o.must(dir, err)

	for i := range 100 {
		want := nfs.Name{Dir: dir.Ref, Name: fmt.Sprint(i)}
		file, err := snapshot.PeekName(want.Dir, want.Name)
		o.must(file, err)

		got, err := snapshot.NamesOf(file.Ref)
		if err != nil || len(got) != 1 || got[0] != want {
			t.Errorf("expected the name %v, got %v (%v)", want, got, err)
		}
	}
}
