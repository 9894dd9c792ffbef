package share

import (
	"context"
	"encoding/binary"
	"errors"
	"math"
	"sync/atomic"
	"time"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/filetree"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/nfs3"
	"github.com/pmsapp/pmsapp/nfs"
)

// SnapshotConfig is what OpenSnapshot needs to make a SnapshotFiles.
type SnapshotConfig struct {
	ID       ids.Volume     // of the share
	Snapshot ids.ID         // determines the inode numbers that clients see
	Tree     *filetree.Tree // the file tree that the snapshot contains
	Device   block.Device   // the bytes of the snapshot
	Time     time.Time      // the instant of the snapshot
	// UnreliableTimes means that a live file may differ in content from its version in the snapshot, although both have
	// the same mtime and ctime. The files of the snapshot then report the snapshot's time as their ctime, which no live
	// file has.
	UnreliableTimes bool
	// Confirm returns nil if this node still serves the share, and the snapshot exists (invariant 11, no stale
	// answers). If the snapshot was deleted, it returns nfs3.ErrStale.
	Confirm func(context.Context) error
}

// SnapshotFiles has the files of a snapshot. It implements nfs.Share, but everything that would change something
// returns nfs3.ErrROFS. It need not be closed: it has no goroutine, and no other resource than memory. Its methods are
// safe for concurrent use.
//
// Its inode numbers differ from those of the live files and of other snapshots (SnapshotInode), so that a client
// never takes two versions of a file for the same file.
type SnapshotFiles struct {
	nfs.ReadOnly
	cfg       SnapshotConfig
	tree      *filetree.Tree
	block     int64         // size of the device's logical block in bytes
	readSlots chan struct{} // an entry for each Read that is using the device
	used      atomic.Int64  // how many files were looked up in the tree
	names     nameIndex
}

var (
	_ nfs.Share  = (*SnapshotFiles)(nil)
	_ nfs.Locker = (*SnapshotFiles)(nil)
)

const (
	// maxSnapshotReads is how many reads of a snapshot's files use the disks at the same time. Others wait. So a backup
	// that reads a snapshot as fast as it can leaves the disks to the hosts' own I/O.
	maxSnapshotReads = 4
	// After every forgetAfter look-ups, the snapshot's tree evicts from memory the parts that were not used recently.
	// So about 2*forgetAfter leaves of the tree can be in memory, of about 4 KiB each.
	forgetAfter = 200
)

// OpenSnapshot returns the files of a snapshot.
func OpenSnapshot(cfg SnapshotConfig) *SnapshotFiles {
	return &SnapshotFiles{cfg: cfg, tree: cfg.Tree.AsOf(cfg.Time.UnixNano()),
		block:     int64(cfg.Device.Geometry().Logical),
		readSlots: make(chan struct{}, maxSnapshotReads)}
}

// SnapshotInode returns the inode number that clients see for a file of a snapshot. It is above nfs.SnapshotInodes.
// Within a snapshot, different files have different numbers. The versions of one file in two snapshots collide with a
// probability of 1 in 2^62. Any two files of different snapshots whose original inode numbers are below 2^n collide
// with a probability of 1 in 2^(62-n).
func SnapshotInode(snapshot ids.ID, ino uint64) uint64 {
	return nfs.SnapshotInodes | (binary.BigEndian.Uint64(snapshot[8:])^ino)&(nfs.SnapshotInodes-1)
}

// SnapshotRoot returns the inode number that clients see for the root of a snapshot.
func SnapshotRoot(snapshot ids.ID) uint64 { return SnapshotInode(snapshot, filetree.Root) }

// LiveRef maps the Ref of a file in the snapshot to the Ref that the same file has in the live share, if it still
// exists.
func (p *SnapshotFiles) LiveRef(r nfs.Ref) nfs.Ref {
	r.Ino = (SnapshotInode(p.cfg.Snapshot, 0) ^ r.Ino) & (nfs.SnapshotInodes - 1)
	return r
}

// RefOf is the inverse of LiveRef.
func (p *SnapshotFiles) RefOf(live nfs.Ref) nfs.Ref {
	live.Ino = SnapshotInode(p.cfg.Snapshot, live.Ino)
	return live
}

// CallsSince returns a function that tells whether the live share has recorded the reply to a client's call since the
// snapshot. It does so for each change of a name, an attribute or a lock, but not for writes or the zero nfs.Caller.
func (p *SnapshotFiles) CallsSince(live *Share) func() bool {
	// No tree has a later clock than this one, so only the numbers of the replies are compared.
	then := p.tree.AsOf(math.MaxInt64)

	return func() bool {
		now, err := live.tree()
		return err != nil || now.MayBeNewerThan(then)
	}
}

// Err returns an error if the tree could not be read completely. The snapshot then has to be opened again.
func (p *SnapshotFiles) Err() error { return p.tree.Err() }

// file returns a file with its attributes.
func (p *SnapshotFiles) file(ino uint64, n filetree.Inode) nfs.File {
	a := storedAttr(ino, n)
	a.Fileid = SnapshotInode(p.cfg.Snapshot, ino)
	if p.cfg.UnreliableTimes && n.Type == filetree.Regular {
		a.Ctime = timeOf(p.cfg.Time.UnixNano())
	}
	return nfs.File{Ref: nfs.Ref{Ino: a.Fileid, Gen: n.Gen}, Attr: *a, IsUncertain: p.tree.IsUncertain(ino)}
}

// readTree calls the function ask, which looks up at most n files in the tree. If a part of the tree could not be read
// from the snapshot, the function's results may be wrong. readTree then returns the read error instead of the
// function's error.
func (p *SnapshotFiles) readTree(n int, ask func(t *filetree.Tree) error) error {
	err := ask(p.tree)
	if broken := p.tree.Err(); broken != nil {
		return SnapshotError(broken)
	}
	if now := p.used.Add(int64(n)); now/forgetAfter != (now-int64(n))/forgetAfter {
		p.tree.Evict(nil)
	}
	return err
}

// SnapshotError converts an error of reading a snapshot to the status for the client. Other errors are returned as they
// are, and mean that there is no reply. If no node that has the snapshot can be reached now, the client gets JUKEBOX
// and asks again later. Sending no reply would drop the client's connection, and so stall the I/O of running guests on
// the live files.
func SnapshotError(err error) error {
	switch {
	case errors.Is(err, block.ErrEnded):
		return err
	case errors.Is(err, block.ErrHeld):
		return nfs3.ErrJukebox
	case errors.Is(err, block.ErrMedium), errors.Is(err, filetree.ErrImage):
		return nfs3.ErrIO
	}
	return err
}

// afterConfirm confirms that this node still serves the share, and then returns err. It is for replies that involve no
// device I/O. If the snapshot was deleted, it returns nfs3.ErrStale.
func (p *SnapshotFiles) afterConfirm(ctx context.Context, err error) error {
	if c := p.Confirm(ctx); c != nil {
		return c
	}
	return err
}

// Confirm implements nfs.Share. It checks that this node still serves the share, and that the snapshot still exists.
func (p *SnapshotFiles) Confirm(ctx context.Context) error { return p.cfg.Confirm(ctx) }

// Root implements nfs.Share. It returns the snapshot's root directory.
func (p *SnapshotFiles) Root() nfs.Ref {
	n, _ := p.tree.Inode(filetree.Root)
	return nfs.Ref{Ino: SnapshotRoot(p.cfg.Snapshot), Gen: n.Gen}
}

// Peek implements nfs.Share. It returns a file's attributes from the snapshot's tree, without calling Confirm.
func (p *SnapshotFiles) Peek(r nfs.Ref) (f nfs.File, err error) {
	err = p.readTree(1, func(t *filetree.Tree) error {
		at := p.LiveRef(r)
		n, err := liveInode(t, at)
		f = p.file(at.Ino, n)
		return err
	})
	return f, err
}

// PeekName implements nfs.Share. It looks up a name in the snapshot's tree, without calling Confirm.
func (p *SnapshotFiles) PeekName(dir nfs.Ref, name string) (f nfs.File, err error) {
	err = p.readTree(2, func(t *filetree.Tree) error {
		d, err := directory(t, p.LiveRef(dir))
		if err != nil {
			return err
		}
		ino := d.Aux // the parent
		if name != ".." {
			e, ok := t.Lookup(p.LiveRef(dir).Ino, name)
			if !ok {
				return nfs3.ErrNoEnt
			}
			ino = e.Ino
		}
		n, ok := t.Inode(ino)
		if !ok {
			return nfs3.ErrStale
		}
		f = p.file(ino, n)
		return nil
	})
	return f, err
}

// directory returns the inode of a directory.
func directory(t *filetree.Tree, r nfs.Ref) (filetree.Inode, error) {
	n, err := liveInode(t, r)
	if err == nil && n.Type != filetree.Directory {
		err = nfs3.ErrNotDir
	}
	return n, err
}

// Getattr implements nfs.Share. It returns a file's attributes, after calling Confirm.
func (p *SnapshotFiles) Getattr(ctx context.Context, r nfs.Ref) (nfs3.Attr, error) {
	f, err := p.Peek(r)
	return f.Attr, p.afterConfirm(ctx, err)
}

// Lookup implements nfs.Share. It looks up a name in a directory, and calls Confirm before it returns.
func (p *SnapshotFiles) Lookup(ctx context.Context, dir nfs.Ref, name string) (nfs.File, *nfs3.Attr, error) {
	f, err := p.PeekName(dir, name)
	return f, p.attr(dir), p.afterConfirm(ctx, err)
}

// attr returns the attributes of a file, or nil if they are unknown.
func (p *SnapshotFiles) attr(r nfs.Ref) *nfs3.Attr {
	f, err := p.Peek(r)
	if err != nil {
		return nil
	}
	return &f.Attr
}

// Readlink implements nfs.Share. It returns the target of a symbolic link.
func (p *SnapshotFiles) Readlink(ctx context.Context, r nfs.Ref) (text string, _ *nfs3.Attr, err error) {
	err = p.readTree(1, func(t *filetree.Tree) error {
		n, err := liveInode(t, p.LiveRef(r))
		if err == nil && n.Type != filetree.Symlink {
			err = nfs3.ErrInval
		}
		text = t.Target(p.LiveRef(r).Ino)
		return err
	})
	return text, p.attr(r), p.afterConfirm(ctx, err)
}

// Readdir implements nfs.Share. It lists a directory's entries after the cookie. The cookie verifier is always zero,
// because a listing can always be continued.
func (p *SnapshotFiles) Readdir(ctx context.Context, dir nfs.Ref, cookie uint64, _ nfs3.Verifier, most int) (
	out nfs.ReaddirResult, err error) {
	err = p.readTree(most, func(t *filetree.Tree) error {
		if _, err := directory(t, p.LiveRef(dir)); err != nil {
			return err
		}
		if cookie >= 1<<63 {
			return nfs3.ErrBadCookie
		}
		all := t.Entries(p.LiveRef(dir).Ino, cookie, most+1)
		out.EOF = len(all) <= most
		for _, e := range all[:min(len(all), most)] {
			n, _ := t.Inode(e.Ino)
			out.Entries = append(out.Entries, nfs.Entry{Name: e.Name, Cookie: e.Cookie, Node: p.file(e.Ino, n)})
		}
		return nil
	})
	out.Attr = p.attr(dir)
	return out, p.afterConfirm(ctx, err)
}

// Statfs implements nfs.Share. It reports no free space, because nothing can be written to it.
func (p *SnapshotFiles) Statfs(ctx context.Context) (out nfs.Statfs, err error) {
	err = p.readTree(1, func(t *filetree.Tree) error {
		free, _, freed := t.Space()
		out = nfs.Statfs{Total: uint64(t.Size() - free - freed), Files: uint64(t.Files())}
		return nil
	})
	return out, p.afterConfirm(ctx, err)
}
