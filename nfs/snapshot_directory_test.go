package nfs_test

import (
	"fmt"
	"maps"
	"slices"
	"testing"

	"github.com/pmsapp/pmsapp/internal/nfs3"
	"github.com/pmsapp/pmsapp/internal/nfsclient"
	"github.com/pmsapp/pmsapp/nfs"
	"github.com/pmsapp/pmsapp/nfs/memshare"
)

// old returns the files of a snapshot: one of root's, one that everybody can read, and a directory.
func old(t *testing.T, text string) *memshare.Share {
	t.Helper()
	s := memshare.New(1 << 20)
	xid := uint32(0)
	call := func() nfs.Caller { xid++; return nfs.Caller{XID: xid} }
	for file, m := range map[string]uint32{"secret": 0o600, "open": 0o644} {
		made, err := s.Create(t.Context(), call(), nfs.Name{Dir: s.Root(), Name: file}, nfs.Create{Attr: mode(m)})
		if err == nil {
			_, err = s.Write(t.Context(), made.Node.Ref, 0, []byte(text), nfs3.FileSync)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	if _, err := s.Mkdir(t.Context(), call(), nfs.Name{Dir: s.Root(), Name: "dir"}, mode(0o755)); err != nil {
		t.Fatal(err)
	}
	return s
}

// openSnapshots returns a server with a share that has the snapshots monday and tuesday.
func openSnapshots(t *testing.T) (d *testServer, all *memshare.Snapshots, monday nfs.Snapshot) {
	t.Helper()
	d, all = open(t), &memshare.Snapshots{}
	monday = all.Add("monday", old(t, "old"))
	all.Add("tuesday", old(t, "newer"))
	d.export.Snapshots = all
	d.exports.Set(d.export)
	return d, all, monday
}

// find follows a path from a directory.
func (d *testServer) find(c *nfsclient.Client, from nfs3.Handle, path ...string) nfs3.Handle {
	d.t.Helper()
	for _, name := range path {
		r, err := c.Lookup(d.t.Context(), from, name)
		if err != nil {
			d.t.Fatalf("%s: %v", name, err)
		}
		from = r.File
	}
	return from
}

func names(all []nfsclient.Entry) []string {
	out := map[string]bool{}
	for _, e := range all {
		out[e.Name] = true
	}
	return slices.Sorted(maps.Keys(out))
}

// TestSnapshots: the root of a share has a directory .snapshots, which is not listed. There each snapshot has its files
// of that time.
func TestSnapshots(t *testing.T) {
	d, snapshots, monday := openSnapshots(t)
	ctx := t.Context()
	d.file("open", 0o644, "present")
	if all, err := d.c.List(ctx, d.root); err != nil || !slices.Equal(names(all), []string{".", "..", "open"}) {
		t.Fatal(names(all), err)
	}
	dir := d.find(d.c, d.root, ".snapshots")
	all, err := d.c.List(ctx, dir)
	if err != nil || !slices.Equal(names(all), []string{".", "..", "monday", "tuesday"}) {
		t.Fatal(names(all), err)
	}
	for _, e := range all {
		if e.Name == "monday" && (e.Ino != monday.Root || e.Attr != nil || e.File != nil) {
			t.Errorf("%+v", e)
		}
	}
	for name, text := range map[string]string{"monday": "old", "tuesday": "newer"} {
		f := d.find(d.c, dir, name, "open")
		if r, err := d.c.Read(ctx, f, 0, 100); err != nil || string(r.Data) != text {
			t.Errorf("%s: %q, %v", name, r.Data, err)
		}
		mounted, _, err := d.c.Mount(ctx, "/vol/.snapshots/"+name)
		if err != nil || string(mounted) != string(d.find(d.c, dir, name)) {
			t.Error("a mount of", name, err)
		}
		if string(d.find(d.c, mounted, "dir", "..", "..")) != string(dir) {
			t.Error("the directory above", name, "is not .snapshots")
		}
	}
	if string(d.find(d.c, dir, "..")) != string(d.root) {
		t.Error("the directory above .snapshots is not the root")
	}
	_, err = d.c.Lookup(ctx, dir, "sunday")
	want(t, "a snapshot that does not exist", err, nfs3.ErrNoEnt)
	_, err = d.c.Lookup(ctx, d.mkdir("sub", 0o755), ".snapshots")
	want(t, "in another directory", err, nfs3.ErrNoEnt)
	_, err = d.c.Read(ctx, dir, 0, 1)
	want(t, "READ of .snapshots", err, nfs3.ErrIsDir)

	// The directory changes its time with its entries, so that clients list it again.
	before, err := d.c.Getattr(ctx, dir)
	if err != nil || before.FileMode != 0o555 || before.Type != nfs3.Directory || before.Nlink != 4 {
		t.Fatalf("%+v, %v", before, err)
	}
	gone := d.find(d.c, dir, "monday", "open")
	snapshots.Delete(monday.ID)
	if after, err := d.c.Getattr(ctx, dir); err != nil || after.Mtime == before.Mtime || after.Ctime == before.Ctime {
		t.Error("the time did not change with the entries", err)
	}
	_, err = d.c.Getattr(ctx, gone)
	want(t, "a file of a deleted snapshot", err, nfs3.ErrStale)

	// Handles are valid on the next server.
	kept := d.find(d.c, dir, "tuesday", "open")
	_, d.addr = serve(t, d.exports)
	if r, err := d.user(5, 5).Read(ctx, kept, 0, 100); err != nil || string(r.Data) != "newer" {
		t.Error(r, err)
	}
}

// TestSnapshotsAreReadOnly: nobody can change a snapshot, whatever the export allows. Rights are those of that time.
func TestSnapshotsAreReadOnly(t *testing.T) {
	d, _, _ := openSnapshots(t)
	ctx := t.Context()
	live := d.file("f", 0o666, "x")
	dir := d.find(d.c, d.root, ".snapshots")
	past := d.find(d.c, dir, "monday")
	f := d.find(d.c, past, "open")
	rename := func(from nfs3.Handle, a string, to nfs3.Handle, b string) error {
		_, _, err := d.c.Rename(ctx, at(from, a), at(to, b))
		return err
	}
	link := func(f, to nfs3.Handle) error { _, _, err := d.c.Link(ctx, f, at(to, "new")); return err }
	for _, c := range []struct {
		what string
		err  error
		want nfs3.Status
	}{
		{"RENAME within a snapshot", rename(past, "open", past, "new"), nfs3.ErrROFS},
		{"RENAME out of a snapshot", rename(past, "open", d.root, "new"), nfs3.ErrXDev},
		{"RENAME into a snapshot", rename(d.root, "f", past, "new"), nfs3.ErrXDev},
		{"RENAME to another snapshot", rename(past, "open", d.find(d.c, dir, "tuesday"), "new"), nfs3.ErrXDev},
		{"RENAME of a snapshot", rename(dir, "monday", dir, "friday"), nfs3.ErrROFS},
		{"RENAME into .snapshots", rename(d.root, "f", dir, "f"), nfs3.ErrXDev},
		{"RENAME of .snapshots", rename(d.root, ".snapshots", d.root, "new"), nfs3.ErrROFS},
		{"RENAME to .snapshots", rename(d.root, "f", d.root, ".snapshots"), nfs3.ErrROFS},
		{"LINK within a snapshot", link(f, past), nfs3.ErrROFS},
		{"LINK out of a snapshot", link(f, d.root), nfs3.ErrXDev},
		{"LINK into a snapshot", link(live, past), nfs3.ErrXDev},
	} {
		want(t, c.what, c.err, c.want)
	}
	for what, h := range map[string]nfs3.Handle{"a snapshot": past, ".snapshots": dir} {
		for name, call := range map[string]func() error{
			"SETATTR": func() error { _, err := d.c.Setattr(ctx, h, mode(0o777), nil); return err },
			"CREATE":  func() error { _, err := d.c.Create(ctx, nfs3.CreateArgs{Where: at(h, "g")}); return err },
			"MKDIR":   func() error { _, err := d.c.Mkdir(ctx, h, "g", nfs3.SetAttr{}); return err },
			"SYMLINK": func() error { _, err := d.c.Symlink(ctx, h, "g", "h"); return err },
			"REMOVE":  func() error { _, err := d.c.Remove(ctx, h, "open"); return err },
			"RMDIR":   func() error { _, err := d.c.Rmdir(ctx, h, "monday"); return err },
		} {
			want(t, fmt.Sprint(name, " in ", what), call(), nfs3.ErrROFS)
		}
	}
	_, err := d.c.Write(ctx, f, 0, []byte("y"), 0)
	want(t, "WRITE", err, nfs3.ErrROFS)
	const all = nfs3.AccessRead | nfs3.AccessModify | nfs3.AccessExtend | nfs3.AccessLookup | nfs3.AccessDelete
	if got, _, err := d.c.Access(ctx, past, all); err != nil || got != nfs3.AccessRead|nfs3.AccessLookup {
		t.Error("ACCESS:", got, err)
	}
	secret := d.find(d.c, past, "secret")
	_, err = d.c.Read(ctx, secret, 0, 1)
	want(t, "root's file, read by root", err, nil)
	_, err = d.user(5, 5).Read(ctx, secret, 0, 1)
	want(t, "root's file, read by a user", err, nfs3.ErrAccess)
	d.rule(func(r *nfs.Rule) { r.Squash = nfs.SquashRoot })
	_, err = d.c.Read(ctx, secret, 0, 1)
	want(t, "root's file, read by a squashed root", err, nfs3.ErrAccess)
	_, err = d.c.Read(ctx, f, 0, 1)
	want(t, "a file for everybody", err, nil)

	const granted, rofs = 0, 6
	for _, c := range []struct {
		what string
		call lockCall
		want uint32
	}{
		{"a shared lock", lockCall{proc: 2, host: "a", len: 1}, granted},
		{"an exclusive lock", lockCall{proc: 2, host: "a", len: 1, exclusive: true}, rofs},
		{"TEST of an exclusive lock", lockCall{proc: 1, host: "a", len: 1, exclusive: true}, granted},
		{"UNLOCK", lockCall{proc: 4, host: "a", len: 1}, granted},
	} {
		if stat, _ := d.lock(f, c.call); stat != c.want {
			t.Errorf("%s: %d, want %d", c.what, stat, c.want)
		}
	}
}

// TestFilesNamedSnapshots: a file or directory that already has the name .snapshots keeps working. Nobody can create
// one as long as the name stands for the snapshots.
func TestFilesNamedSnapshots(t *testing.T) {
	d, snapshots, _ := openSnapshots(t)
	ctx := t.Context()
	create := func() error {
		_, err := d.c.Create(ctx, nfs3.CreateArgs{Where: at(d.root, ".snapshots"), How: nfs3.Unchecked})
		return err
	}
	f := d.file("f", 0o666, "x")
	_, err := d.c.Mkdir(ctx, d.root, ".snapshots", nfs3.SetAttr{})
	want(t, "MKDIR", err, nfs3.ErrExist)
	_, err = d.c.Symlink(ctx, d.root, ".snapshots", "x")
	want(t, "SYMLINK", err, nfs3.ErrExist)
	_, _, err = d.c.Link(ctx, f, at(d.root, ".snapshots"))
	want(t, "LINK", err, nfs3.ErrExist)
	want(t, "CREATE", create(), nfs3.ErrExist)
	_, err = d.c.Rmdir(ctx, d.root, ".snapshots")
	want(t, "RMDIR", err, nfs3.ErrROFS)
	_, err = d.c.Mkdir(ctx, d.mkdir("sub", 0o755), ".snapshots", nfs3.SetAttr{})
	want(t, "MKDIR in another directory", err, nil)

	dir := d.find(d.c, d.root, ".snapshots")
	d.export.Snapshots = nil
	d.exports.Set(d.export)
	_, err = d.c.Lookup(ctx, d.root, ".snapshots")
	want(t, "LOOKUP without snapshots", err, nfs3.ErrNoEnt)
	_, err = d.c.Getattr(ctx, dir)
	want(t, "GETATTR without snapshots", err, nfs3.ErrStale)
	own := d.mkdir(".snapshots", 0o755)
	d.export.Snapshots = snapshots
	d.exports.Set(d.export)
	if string(d.find(d.c, d.root, ".snapshots")) != string(own) {
		t.Error("the directory of the share is hidden")
	}
	if all, err := d.c.List(ctx, d.root); err != nil || !slices.Contains(names(all), ".snapshots") {
		t.Error("it is not listed", err)
	}
	_, err = d.c.Mkdir(ctx, own, "new", nfs3.SetAttr{})
	want(t, "MKDIR in it", err, nil)
	_, _, err = d.c.Rename(ctx, at(d.root, ".snapshots"), at(d.root, "other"))
	want(t, "RENAME of it", err, nil)
	if string(d.find(d.c, d.root, ".snapshots")) != string(dir) {
		t.Error("the snapshots do not appear when the name is free")
	}
}
