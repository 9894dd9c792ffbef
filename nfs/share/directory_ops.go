package share

import (
	"context"
	"crypto/sha256"
	"encoding/binary"

	"github.com/pmsapp/pmsapp/internal/filetree"
	"github.com/pmsapp/pmsapp/internal/nfs3"
	"github.com/pmsapp/pmsapp/nfs"
)

// treeAttrs converts the attributes that an NFS call sets to their form in the file tree.
func treeAttrs(a nfs3.SetAttr) (out filetree.Set) {
	if a.Mode != nil {
		out.Fields |= filetree.SetMode
		out.Mode = uint16(*a.Mode & 0o7777)
	}
	if a.UID != nil {
		out.Fields |= filetree.SetUID
		out.UID = *a.UID
	}
	if a.GID != nil {
		out.Fields |= filetree.SetGID
		out.GID = *a.GID
	}
	if a.Size != nil {
		out.Fields |= filetree.SetSize
		out.Size = int64(min(*a.Size, nfs3.MaxFile+1))
	}
	for _, f := range []struct {
		in         nfs3.SetTime
		given, now filetree.Fields
		to         *int64
	}{{a.Atime, filetree.SetAtime, filetree.AtimeNow, &out.Atime}, {a.Mtime, filetree.SetMtime, filetree.MtimeNow,
		&out.Mtime}} {
		switch f.in.How {
		case nfs3.ToClientTime:
			out.Fields |= f.given
			*f.to = int64(f.in.Time.Seconds)*1e9 + int64(f.in.Time.Nseconds)
		case nfs3.ToServerTime:
			out.Fields |= f.now
		}
	}
	return out
}

// applyOnce commits the tree operation of an NFS call exactly once. A retransmitted call gets the recorded status and
// inode number instead. The parameter refs has the files that must still exist.
func (s *Share) applyOnce(ctx context.Context, c nfs.Caller, o filetree.Op, refs ...nfs.Ref) (filetree.Result, error) {
	return s.applyOnceAfter(ctx, c, nil, o, refs...)
}

// applyOnceAfter is applyOnce with other operations before o in the same command. They are left out if o is.
func (s *Share) applyOnceAfter(ctx context.Context, c nfs.Caller, first []filetree.Op, o filetree.Op,
	refs ...nfs.Ref) (filetree.Result, error) {
	o.Reply = replyKey(c)
	t, err := s.tree()
	if err != nil {
		return filetree.Result{}, err
	}
	if r, ok := t.Replied(o.Reply); ok { // The files that the call names may be gone by now.
		return s.replay(ctx, r)
	}
	for _, r := range refs {
		if _, err := liveInode(t, r); err != nil {
			return filetree.Result{}, s.afterConfirm(ctx, err)
		}
	}
	if c.Client.IsValid() && addsName(t, &o) && !s.mayAddNames(t, c.UID) { // An admin's work has no client.
		return filetree.Result{}, s.afterConfirm(ctx, nfs3.ErrDQuot)
	}
	return s.commitOps(ctx, append(first, o)...)
}

// replay answers a retransmitted call.
func (s *Share) replay(ctx context.Context, r filetree.Reply) (filetree.Result, error) {
	out := filetree.Result{Status: r.Status, Ino: r.Ino, Replay: true}
	if r.Status != filetree.OK {
		return out, s.afterConfirm(ctx, nfs3.Status(r.Status))
	}

	return out, s.Confirm(ctx)
}

// createFile commits the creation of a file of any type under the name `at`, and returns the file with its attributes.
func (s *Share) createFile(ctx context.Context, c nfs.Caller, at nfs.Name, o filetree.Op) (nfs.CreateResult, error) {
	o.Kind, o.Dir, o.Name = filetree.Create, at.Dir.Ino, at.Name
	r, err := s.applyOnce(ctx, c, o, at.Dir)

	return s.createResult(at, r, err)
}

func (s *Share) createResult(at nfs.Name, r filetree.Result, err error) (nfs.CreateResult, error) {
	out := nfs.CreateResult{Dir: s.wccOfChange(r.Dirs[0], at.Dir)}
	if err != nil {
		return out, err
	}
	if r.File.Ino != 0 {
		out.Node = s.fileWithAttr(r.File.Ino, r.File.After)
		return out, nil
	}
	// The call is repeated. The file may have been removed since the first reply.
	if t := s.cfg.Catalog.Tree(); t != nil {
		if n, ok := t.Inode(r.Ino); ok {
			out.Node = s.fileWithAttr(r.Ino, n)
			return out, nil
		}
	}
	return out, nfs3.ErrStale
}

// Create implements nfs.Share. It creates a regular file; how.Mode says what happens if the name exists.
func (s *Share) Create(ctx context.Context, c nfs.Caller, at nfs.Name, how nfs.Create) (nfs.CreateResult, error) {
	o := filetree.Op{Type: filetree.Regular, Set: treeAttrs(how.Attr)}
	switch how.Mode {
	case nfs3.Guarded:
		o.How = filetree.Guarded
	case nfs3.Exclusive:
		return s.createExclusive(ctx, c, at, o, how.Verifier)
	case nfs3.Unchecked:
		if how.Attr.Size != nil {
			return s.createSized(ctx, c, at, o)
		}
	}
	return s.createFile(ctx, c, at, o)
}

// createExclusive creates a file. If the name exists, the call succeeds only if the same client has created the file
// with the same verifier, and nothing has changed the file since. It is then a retry of that CREATE with another XID.
// Comparing the verifier alone is not enough: Linux derives verifiers from its clock and a process id, so two hosts, or
// two attempts of one process, can have the same verifier. Both could then believe that they have created a lock file.
func (s *Share) createExclusive(ctx context.Context, c nfs.Caller, at nfs.Name, o filetree.Op,
	v nfs3.Verifier) (nfs.CreateResult, error) {
	who := c.Client.As16()
	sum := sha256.Sum256(append(who[:], v[:]...))
	o.How, o.Aux = filetree.Guarded, binary.BigEndian.Uint64(sum[:])
	out, err := s.createFile(ctx, c, at, o)
	if err != nfs3.ErrExist {
		return out, err
	}
	t, terr := s.tree()
	if terr != nil {
		return out, terr
	}
	e, _ := t.Lookup(at.Dir.Ino, at.Name)
	n, ok := t.Inode(e.Ino)
	fresh := n.Ctime == n.Mtime && n.Mtime == n.Atime
	if !ok || n.Type != filetree.Regular || n.Aux != o.Aux || !fresh {
		return out, err
	}
	out.Node = s.fileWithAttr(e.Ino, n)
	return out, s.Confirm(ctx)
}

// createSized handles an unchecked Create that sets a size. If the file exists, the call resizes it. It must then lock
// out writes to the file, as Setattr does (withFileLocked).
func (s *Share) createSized(ctx context.Context, c nfs.Caller, at nfs.Name, o filetree.Op) (nfs.CreateResult, error) {
	for {
		t, err := s.tree()
		if err != nil {
			return nfs.CreateResult{}, err
		}

		// The name may belong to the file that this very call has created before.
		if reply, isAnswered := t.Replied(replyKey(c)); isAnswered {
			r, err := s.replay(ctx, reply)
			return s.createResult(at, r, err)
		}

		e, exists := t.Lookup(at.Dir.Ino, at.Name)
		if w := expectedInode(at); w != 0 && (exists && w != e.Ino || !exists && w != filetree.Absent) {
			return nfs.CreateResult{}, nfs.ErrMoved
		}
		if !exists {
			out, err := s.createFile(ctx, c, at, o)
			if err != errAgain { // Another call has created the file just now.
				return out, err
			}
			continue
		}
		n, _ := t.Inode(e.Ino)
		ref := nfs.Ref{Ino: e.Ino, Gen: n.Gen}
		var out nfs.CreateResult
		o.Ino = e.Ino
		err = s.withFileLocked(ctx, c, ref, o, func() (err error) {
			out, err = s.createFile(ctx, c, at, o)
			return err
		})
		if err != errAgain {
			return out, err
		}
		o.Ino = 0
	}
}

// errAgain is the status with which the tree refuses an operation whose name no longer refers to the expected inode.
const errAgain = nfs3.Status(filetree.Again)

// expectedInode converts nfs.Name.Expected to the form that operations of the tree use.
func expectedInode(n nfs.Name) uint64 {
	switch {
	case n.Expected == nil:
		return 0
	case *n.Expected == nfs.Ref{}:
		return filetree.Absent
	}
	return n.Expected.Ino
}

// applyIfUnmoved commits an operation exactly once (applyOnce), provided that its name still refers to the expected
// file (nfs.Name.Expected). Otherwise it returns nfs.ErrMoved.
func (s *Share) applyIfUnmoved(ctx context.Context, c nfs.Caller, o filetree.Op, refs ...nfs.Ref) (filetree.Result,
	error) {
	r, err := s.applyOnce(ctx, c, o, refs...)
	if err == errAgain {
		err = nfs.ErrMoved
	}
	return r, err
}

// withMtimeGuard calls the function do, which removes or replaces a directory entry. If nfs.Name.Mtime is set, writes
// to the file are locked out meanwhile, and the function is called only if the file still has that mtime.
func (s *Share) withMtimeGuard(c nfs.Caller, at nfs.Name, do func() error) error {
	if at.Mtime == nil || at.Expected == nil {
		return do()
	}
	f := s.files.get(at.Expected.Ino)
	defer s.files.put(f)
	q := f.rangeLock.enter(0, filetree.MaxFile)
	defer f.rangeLock.leave(q)
	t, err := s.tree()
	if err != nil {
		return err
	}
	_, answered := t.Replied(replyKey(c))
	// If the file is gone, the operation is proposed anyway, and its result in the tree determines the reply.
	if now, err := s.Peek(*at.Expected); err == nil && !answered && now.Attr.Mtime != *at.Mtime {
		return nfs.ErrMoved
	}
	return do()
}

// Mkdir implements nfs.Share. It creates a directory, and fails if the name exists.
func (s *Share) Mkdir(ctx context.Context, c nfs.Caller, at nfs.Name, a nfs3.SetAttr) (nfs.CreateResult, error) {
	a.Size = nil
	return s.createFile(ctx, c, at, filetree.Op{Type: filetree.Directory, How: filetree.Guarded, Set: treeAttrs(a)})
}

// Symlink implements nfs.Share. It creates a symbolic link.
func (s *Share) Symlink(ctx context.Context, c nfs.Caller, at nfs.Name, text string, a nfs3.SetAttr) (nfs.CreateResult,
	error) {
	a.Size = nil
	return s.createFile(ctx, c, at, filetree.Op{Type: filetree.Symlink, How: filetree.Guarded, Set: treeAttrs(a),
		Name2: text})
}

// Mknod implements nfs.Share. It creates a device node, a socket or a FIFO.
func (s *Share) Mknod(ctx context.Context, c nfs.Caller, at nfs.Name, kind nfs3.FileType, dev [2]uint32,
	a nfs3.SetAttr) (nfs.CreateResult, error) {
	a.Size = nil
	o := filetree.Op{Type: filetree.Type(kind), How: filetree.Guarded, Set: treeAttrs(a)}
	switch kind {
	case nfs3.Block, nfs3.Character:
		o.Aux = uint64(dev[0])<<32 | uint64(dev[1])
	case nfs3.Socket, nfs3.FIFO:
	default:
		return nfs.CreateResult{Dir: s.wcc(at.Dir)}, s.afterConfirm(ctx, nfs3.ErrBadType)
	}
	return s.createFile(ctx, c, at, o)
}

// Link implements nfs.Share. It creates a hard link to a file.
func (s *Share) Link(ctx context.Context, c nfs.Caller, f nfs.Ref, to nfs.Name) (nfs.LinkResult, error) {
	r, err := s.applyOnce(ctx, c, filetree.Op{Kind: filetree.Link, Ino: f.Ino, Dir: to.Dir.Ino, Name: to.Name}, f,
		to.Dir)
	s.bumpCtime(r.File)
	return nfs.LinkResult{File: s.wcc(f).After, Dir: s.wccOfChange(r.Dirs[0], to.Dir)}, err
}

// bumpCtime makes sure that the file's ctime, as clients see it, advances with the change c. Clients may already have
// seen the uncommitted time of a write that is at or after the ctime of c. In that case bumpCtime commits a still later
// time. Keeping that time only in memory would not do, because commitTimes may run concurrently for the same file.
func (s *Share) bumpCtime(c filetree.Change) {
	if f := s.files.peek(c.Ino); f != nil && f.shownTime() >= c.After.Ctime {
		// An error means that the file is gone or the share has ended.
		_, _ = s.commitOps(s.ctx, filetree.Op{Kind: filetree.Write, Ino: c.Ino})
	}
}

// Remove implements nfs.Share. It removes a name of a file, if the preconditions in nfs.Name hold.
func (s *Share) Remove(ctx context.Context, c nfs.Caller, n nfs.Name) (nfs3.Wcc, error) {
	var r filetree.Result
	err := s.withMtimeGuard(c, n, func() (err error) {
		r, err = s.applyIfUnmoved(ctx, c, filetree.Op{Kind: filetree.Remove, Dir: n.Dir.Ino, Name: n.Name,
			Ino: expectedInode(n)}, n.Dir)
		return err
	})
	s.bumpCtime(r.File)
	return s.wccOfChange(r.Dirs[0], n.Dir), err
}

// Rmdir implements nfs.Share. It removes an empty directory.
func (s *Share) Rmdir(ctx context.Context, c nfs.Caller, n nfs.Name) (nfs3.Wcc, error) {
	r, err := s.applyIfUnmoved(ctx, c, filetree.Op{Kind: filetree.Rmdir, Dir: n.Dir.Ino, Name: n.Name,
		Ino: expectedInode(n)}, n.Dir)
	return s.wccOfChange(r.Dirs[0], n.Dir), err
}

// Rename implements nfs.Share. It renames a file in one operation of the tree, if the preconditions in the names hold.
func (s *Share) Rename(ctx context.Context, c nfs.Caller, from, to nfs.Name) (nfs.RenameResult, error) {
	var r filetree.Result
	err := s.withMtimeGuard(c, to, func() (err error) {
		r, err = s.applyIfUnmoved(ctx, c, filetree.Op{Kind: filetree.Rename, Dir: from.Dir.Ino, Name: from.Name,
			Ino:  expectedInode(from),
			Dir2: to.Dir.Ino, Name2: to.Name, Aux: expectedInode(to)}, from.Dir, to.Dir)
		return err
	})
	s.bumpCtime(r.File)
	return nfs.RenameResult{From: s.wccOfChange(r.Dirs[0], from.Dir), To: s.wccOfChange(r.Dirs[1], to.Dir)}, err
}
