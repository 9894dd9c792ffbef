package nfs

import (
	"cmp"
	"context"
	"encoding/binary"
	"hash/fnv"
	"slices"

	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/nfs3"
)

// snapshotsName is the name of the directory that has the snapshots of a share. It is in the root of the share, but
// READDIR does not list it, so that programs that walk through the share do not walk through all its snapshots. If the
// share has a file with this name, the name stands for that file. DESIGN.md, "Snapshots", gives the reasons.
const snapshotsName = ".snapshots"

// enterVersion points c.share at the file tree that m names: the live files, the directory .snapshots, or a snapshot.
// Files of snapshots are read-only for everybody.
func (c *call) enterVersion(ctx context.Context, m treeVersion) (err error) {
	c.version, c.share = m, c.export.Share
	if !m.isSnapshot {
		return nil
	}
	c.rule.ReadOnly = true
	if c.export.Snapshots == nil {
		return unconfirmedStatus{nfs3.ErrStale}
	}
	if m.snapshot.IsZero() {
		c.share = snapshotDir{live: c.export.Share, all: c.export.Snapshots.List()}
		return nil
	}
	c.share, err = c.export.Snapshots.Open(ctx, m.snapshot)
	return needsConfirmation(err)
}

// crossesInto reports whether a name in a directory leads to the root of another treeVersion: from the root of the
// share to .snapshots, from there to a snapshot, and back by "..".
func (c *call) crossesInto(dir Ref, name string) (to treeVersion, ok bool, err error) {
	switch {
	case !c.version.isSnapshot:
		ok, err = c.isSnapshotDir(Name{Dir: dir, Name: name})
		return treeVersion{isSnapshot: true}, ok, err
	case dir != c.share.Root():
		return to, false, nil
	case name == "..":
		return treeVersion{isSnapshot: !c.version.snapshot.IsZero()}, true, nil
	}
	if d, is := c.share.(snapshotDir); is {
		if i := slices.IndexFunc(d.all, func(x Snapshot) bool { return x.Name == name }); i >= 0 {
			return treeVersion{isSnapshot: true, snapshot: d.all[i].ID}, true, nil
		}
	}
	return to, false, nil
}

// parentDir returns the parent of a directory, for a listing. If the parent belongs to another treeVersion, only its
// inode number is known.
func (c *call) parentDir(dir Ref) (File, error) {
	to, leads, err := c.crossesInto(dir, "..")
	switch {
	case err != nil:
		return File{}, err
	case !leads:
		return c.share.PeekName(dir, "..")
	case to.isSnapshot:
		return File{Ref: snapshotDir{}.Root()}, nil
	}
	return File{Ref: c.export.Share.Root()}, nil
}

// isSnapshotDir tells whether a name in the live tree refers to the virtual directory .snapshots. It does not if the
// share has a real file with that name.
func (c *call) isSnapshotDir(at Name) (bool, error) {
	if at.Name != snapshotsName || c.export.Snapshots == nil || at.Dir != c.share.Root() {
		return false, nil
	}
	_, _, found, err := c.peekName(at)
	return err == nil && !found, err
}

// refuseSnapshotDir returns the status s if a name that is to be created or removed stands for the directory
// .snapshots.
func (c *call) refuseSnapshotDir(at Name, s nfs3.Status) error {
	is, err := c.isSnapshotDir(at)
	if err == nil && is {
		return unconfirmedStatus{s}
	}
	return err
}

// snapshotDir is the directory .snapshots of a share. It implements Share as a tree that consists of this one
// directory. It does not resolve the names of the snapshots itself; call.crossesInto does that.
type snapshotDir struct {
	ReadOnly
	live Share
	all  []Snapshot
}

func (d snapshotDir) Root() Ref                         { return Ref{Ino: SnapshotInodes} }
func (d snapshotDir) Confirm(ctx context.Context) error { return d.live.Confirm(ctx) }

// attr returns the attributes of the directory. Clients cache a directory's entries until its mtime changes. So the
// mtime is the time of the newest snapshot, with a checksum of the entries as its nanoseconds. The checksum is the same
// on each node.
func (d snapshotDir) attr() nfs3.Attr {
	a := nfs3.Attr{Type: nfs3.Directory, FileMode: 0o555, Nlink: 2 + uint32(len(d.all)), Fileid: SnapshotInodes,
		Filesize: 4096, Used: 4096}
	sum := fnv.New64a()
	for _, x := range d.all {
		sum.Write(x.ID[:])
		sum.Write([]byte(x.Name))
		a.Mtime.Seconds = max(a.Mtime.Seconds, nfs3.TimeOf(x.Time).Seconds)
	}
	a.Mtime.Nseconds = uint32(sum.Sum64() % 1e9)
	a.Ctime, a.Atime = a.Mtime, a.Mtime
	return a
}

func (d snapshotDir) Peek(r Ref) (File, error) {
	if r != d.Root() {
		return File{}, nfs3.ErrStale
	}
	return File{Ref: r, Attr: d.attr()}, nil
}

func (d snapshotDir) PeekName(dir Ref, _ string) (File, error) {
	if _, err := d.Peek(dir); err != nil {
		return File{}, err
	}
	return File{}, nfs3.ErrNoEnt
}

func (d snapshotDir) Getattr(ctx context.Context, r Ref) (nfs3.Attr, error) {
	if err := d.Confirm(ctx); err != nil {
		return nfs3.Attr{}, err
	}
	f, err := d.Peek(r)
	return f.Attr, err
}

func (d snapshotDir) Lookup(ctx context.Context, dir Ref, name string) (File, *nfs3.Attr, error) {
	a, err := d.Getattr(ctx, dir)
	if err != nil {
		return File{}, nil, err
	}
	f, err := d.PeekName(dir, name)
	return f, &a, err
}

func (d snapshotDir) Readlink(ctx context.Context, r Ref) (string, *nfs3.Attr, error) {
	a, err := d.Getattr(ctx, r)
	if err != nil {
		return "", nil, err
	}
	return "", &a, nfs3.ErrInval
}

func (d snapshotDir) Read(ctx context.Context, r Ref, _ uint64, _ []byte) (ReadResult, error) {
	a, err := d.Getattr(ctx, r)
	if err != nil {
		return ReadResult{}, err
	}
	return ReadResult{Attr: &a}, nfs3.ErrIsDir
}

func (d snapshotDir) Statfs(ctx context.Context) (Statfs, error) { return d.live.Statfs(ctx) }

// Readdir returns the snapshots without their attributes, because finding these out may take a read from the disk for
// each snapshot.
func (d snapshotDir) Readdir(ctx context.Context, dir Ref, cookie uint64, _ nfs3.Verifier, most int) (ReaddirResult,
	error) {
	a, err := d.Getattr(ctx, dir)
	if err != nil {
		return ReaddirResult{}, err
	}
	out := ReaddirResult{Attr: &a}
	for _, x := range d.all {
		if at := snapshotCookie(x.ID); at > cookie {
			out.Entries = append(out.Entries, Entry{Name: x.Name, Cookie: at, Node: File{Ref: Ref{Ino: x.Root}}})
		}
	}
	slices.SortFunc(out.Entries, func(a, b Entry) int { return cmp.Compare(a.Cookie, b.Cookie) })
	out.EOF = len(out.Entries) <= most
	out.Entries = out.Entries[:min(len(out.Entries), most)]
	return out, nil
}

// snapshotCookie returns the READDIR cookie of a snapshot. It does not depend on the other snapshots, so that a client
// can continue a listing after some were made or deleted.
func snapshotCookie(id ids.ID) uint64 { return binary.BigEndian.Uint64(id[:])>>2 | 1<<8 }
