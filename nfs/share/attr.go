package share

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"time"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/filetree"
	"github.com/pmsapp/pmsapp/internal/nfs3"
	"github.com/pmsapp/pmsapp/nfs"
)

// attr returns the current attributes of a file. Its mtime and ctime include the time of the last write, which clients
// may have seen although it is not committed to the tree yet (shownTime). attr returns nil if the file that n describes
// is gone. It calls shownTime before it reads the tree, so that it never returns a new mtime together with an old size.
func (s *Share) attr(ino uint64, n filetree.Inode) *nfs3.Attr {
	var time int64
	if f := s.files.peek(ino); f != nil {
		time = f.shownTime()
	}
	t := s.cfg.Catalog.Tree()
	if t == nil {
		return nil
	}
	now, ok := t.Inode(ino)
	if !ok || now.Gen != n.Gen || now.Nlink == 0 {
		return nil
	}
	if time > 0 && t.Marked(ino) { // Otherwise the tree already has the time, or an mtime that was set later.
		now.Ctime, now.Mtime = max(now.Ctime, time), max(now.Mtime, time)
	}
	return storedAttr(ino, now)
}

// storedAttr returns the attributes as they are in the tree.
func storedAttr(ino uint64, n filetree.Inode) *nfs3.Attr {
	a := nfs3.Attr{Type: nfs3.FileType(n.Type), FileMode: uint32(n.Mode), Nlink: n.Nlink, UID: n.UID, GID: n.GID,
		Filesize: uint64(n.Size),
		Used:     uint64(n.Used), Fileid: ino, Atime: timeOf(n.Atime), Mtime: timeOf(n.Mtime), Ctime: timeOf(n.Ctime)}
	switch n.Type {
	case filetree.Directory:
		a.Filesize = uint64(n.Size+63) / 64 * filetree.Block // as if its names were stored in blocks
		a.Used = a.Filesize
	case filetree.BlockDevice, filetree.CharDevice:
		a.SpecData = [2]uint32{uint32(n.Aux >> 32), uint32(n.Aux)}
	}
	return &a
}

func timeOf(ns int64) nfs3.Time { return nfs3.TimeOf(time.Unix(0, ns)) }

func preOp(n filetree.Inode) nfs3.PreOp {
	size := uint64(n.Size)
	if n.Type == filetree.Directory {
		size = uint64(n.Size+63) / 64 * filetree.Block
	}
	return nfs3.PreOp{Size: size, Mtime: timeOf(n.Mtime), Ctime: timeOf(n.Ctime)}
}

// wcc returns the present attributes of a file, for the reply to a call that may not have changed it.
func (s *Share) wcc(r nfs.Ref) nfs3.Wcc {
	if t, err := s.tree(); err == nil {
		if n, err := liveInode(t, r); err == nil {
			return nfs3.Wcc{After: s.attr(r.Ino, n)}
		}
	}
	return nfs3.Wcc{}
}

// wccOfChange returns the weak cache consistency data of an operation: the file's attributes directly before and after
// it. They must be exact, because a client uses them to detect changes by other clients. Exact values are not available
// if the operation changed nothing, or if clients may have seen an mtime that is not committed to the tree yet. In
// those cases it returns only the current attributes.
func (s *Share) wccOfChange(c filetree.Change, r nfs.Ref) nfs3.Wcc {
	if c.Ino == 0 {
		return s.wcc(r)
	}
	if f := s.files.peek(c.Ino); f != nil && f.isMarked() {
		return s.wcc(nfs.Ref{Ino: c.Ino, Gen: c.After.Gen})
	}
	pre := preOp(c.Before)
	return nfs3.Wcc{Before: &pre, After: storedAttr(c.Ino, c.After)}
}

// fileWithAttr returns a file with its attributes.
func (s *Share) fileWithAttr(ino uint64, n filetree.Inode) nfs.File {
	a := s.attr(ino, n)
	if a == nil { // The file was removed meanwhile. It gets its last attributes, with the latest time that was shown.
		if f := s.files.peek(ino); f != nil {
			n.Ctime, n.Mtime = max(n.Ctime, f.shownTime()), max(n.Mtime, f.shownTime())
		}
		a = storedAttr(ino, n)
	}
	t := s.cfg.Catalog.Tree()
	return nfs.File{Ref: nfs.Ref{Ino: ino, Gen: n.Gen}, Attr: *a, IsUncertain: t != nil && t.IsUncertain(ino)}
}

// Root implements nfs.Share. It returns the share's root directory.
func (s *Share) Root() nfs.Ref {
	t, err := s.tree()
	if err != nil {
		return nfs.Ref{Ino: filetree.Root}
	}
	n, _ := t.Inode(filetree.Root)
	return nfs.Ref{Ino: filetree.Root, Gen: n.Gen}
}

// Peek implements nfs.Share. It returns a file's attributes from this node's copy of the tree, without calling Confirm.
func (s *Share) Peek(r nfs.Ref) (nfs.File, error) {
	t, err := s.tree()
	if err != nil {
		return nfs.File{}, err
	}
	n, err := liveInode(t, r)
	if err != nil {
		return nfs.File{}, err
	}
	a := s.attr(r.Ino, n)
	if a == nil { // It was removed just now.
		return nfs.File{}, nfs3.ErrStale
	}
	return nfs.File{Ref: r, Attr: *a, IsUncertain: t.IsUncertain(r.Ino)}, nil
}

// PeekName implements nfs.Share. It looks up a name in this node's copy of the tree, without calling Confirm.
func (s *Share) PeekName(dir nfs.Ref, name string) (nfs.File, error) {
	t, err := s.tree()
	if err != nil {
		return nfs.File{}, err
	}
	d, err := liveInode(t, dir)
	switch {
	case err != nil:
		return nfs.File{}, err
	case d.Type != filetree.Directory:
		return nfs.File{}, nfs3.ErrNotDir
	}
	ino := d.Aux
	switch name {
	case "..":
	case ".":
		ino = dir.Ino
	default:
		e, ok := t.Lookup(dir.Ino, name)
		if !ok {
			return nfs.File{}, nfs3.ErrNoEnt
		}
		ino = e.Ino
	}
	n, ok := t.Inode(ino)
	if !ok {
		return nfs.File{}, nfs3.ErrStale
	}
	return s.fileWithAttr(ino, n), nil
}

// Getattr implements nfs.Share. It confirms that this node still serves the share, and returns the file's attributes.
func (s *Share) Getattr(ctx context.Context, r nfs.Ref) (nfs3.Attr, error) {
	if err := s.Confirm(ctx); err != nil {
		return nfs3.Attr{}, err
	}
	n, err := s.Peek(r)
	return n.Attr, err
}

// Lookup implements nfs.Share. It confirms that this node still serves the share, and looks up a name in a directory.
func (s *Share) Lookup(ctx context.Context, dir nfs.Ref, name string) (nfs.File, *nfs3.Attr, error) {
	if err := s.Confirm(ctx); err != nil {
		return nfs.File{}, nil, err
	}
	n, err := s.PeekName(dir, name)
	return n, s.wcc(dir).After, err
}

// Readlink implements nfs.Share. It returns the target of a symbolic link, which is stored in the tree.
func (s *Share) Readlink(ctx context.Context, r nfs.Ref) (string, *nfs3.Attr, error) {
	if err := s.Confirm(ctx); err != nil {
		return "", nil, err
	}
	t, err := s.tree()
	if err != nil {
		return "", nil, err
	}
	n, err := liveInode(t, r)
	switch {
	case err != nil:
		return "", nil, err
	case n.Type != filetree.Symlink:
		return "", s.attr(r.Ino, n), nfs3.ErrInval
	}
	return t.Target(r.Ino), s.attr(r.Ino, n), nil
}

// Commit implements nfs.Share. All acknowledged writes are already durable, except in a memory volume. So Commit
// flushes the device only for a memory volume.
func (s *Share) Commit(ctx context.Context, r nfs.Ref, _ uint64, _ uint32) (nfs.WriteResult, error) {
	if err := s.Confirm(ctx); err != nil {
		return nfs.WriteResult{}, err
	}
	t, err := s.tree()
	if err == nil {
		_, err = regularInode(t, r)
	}
	v := s.verifier()
	if err == nil && s.volatile {
		err = s.submitAndWait([]*block.Request{{Op: block.Flush}})
	}
	return nfs.WriteResult{Wcc: s.wcc(r), Committed: nfs3.FileSync, Verifier: v}, err
}

// verifier returns the write verifier. It changes when the volume may have lost unstable writes.
func (s *Share) verifier() (v nfs3.Verifier) {
	binary.BigEndian.PutUint64(v[:], binary.BigEndian.Uint64(s.cfg.ID[:])+s.losses)
	return v
}

// Readdir implements nfs.Share. It lists a directory's entries after the cookie. The cookie verifier is always zero,
// because a listing can always be continued.
func (s *Share) Readdir(ctx context.Context, dir nfs.Ref, cookie uint64, _ nfs3.Verifier, most int) (nfs.ReaddirResult,
	error) {
	if err := s.Confirm(ctx); err != nil {
		return nfs.ReaddirResult{}, err
	}
	t, err := s.tree()
	if err != nil {
		return nfs.ReaddirResult{}, err
	}
	d, err := liveInode(t, dir)
	switch {
	case err != nil:
		return nfs.ReaddirResult{}, err
	case d.Type != filetree.Directory:
		return nfs.ReaddirResult{Attr: s.attr(dir.Ino, d)}, nfs3.ErrNotDir
	case cookie >= 1<<63:
		return nfs.ReaddirResult{Attr: s.attr(dir.Ino, d)}, nfs3.ErrBadCookie
	}
	all := t.Entries(dir.Ino, cookie, most+1)
	out := nfs.ReaddirResult{EOF: len(all) <= most, Attr: s.attr(dir.Ino, d)}
	for _, e := range all[:min(len(all), most)] {
		n, _ := t.Inode(e.Ino)
		out.Entries = append(out.Entries, nfs.Entry{Name: e.Name, Cookie: e.Cookie, Node: s.fileWithAttr(e.Ino, n)})
	}
	return out, nil
}

// fileCost is about how many bytes of metadata a file takes. Statfs uses it to estimate how many more files fit within
// filetree.MetaForNames.
const fileCost = 160

// Statfs implements nfs.Share. Freed space that has not been zeroed yet counts as free.
func (s *Share) Statfs(ctx context.Context) (nfs.Statfs, error) {
	if err := s.Confirm(ctx); err != nil {
		return nfs.Statfs{}, err
	}
	t, err := s.tree()
	if err != nil {
		return nfs.Statfs{}, err
	}

	free := uint64(t.Size() - t.Used())
	available := free
	if s.cfg.Writable != nil {
		available = min(free, uint64(s.cfg.Writable(s.cfg.ID)))
	}

	left := uint64(max(filetree.MetaForNames-s.totalMeta(t), 0) / fileCost)
	return nfs.Statfs{Total: uint64(t.Size()), Free: free, Avail: available, Files: uint64(t.Files()) + left,
		FilesFree: left, FilesAvail: left}, nil
}

// replyKey returns the key under which the file tree records the outcome of a call, so that a retransmission gets the
// same reply. Nothing is recorded under the zero key.
func replyKey(c nfs.Caller) (k filetree.Key) {
	if c == (nfs.Caller{}) {
		return k
	}

	b := c.Client.As16()
	h := sha256.New()
	h.Write(b[:])
	h.Write(binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint32(nil, c.XID), c.Sum))
	copy(k[:], h.Sum(nil))
	return k
}

// isStatus tells whether err is an nfs3.Status, which is sent to the client.
func isStatus(err error) bool {
	var n nfs3.Status
	return errors.As(err, &n)
}
