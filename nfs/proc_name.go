package nfs

import (
	"context"

	"github.com/pmsapp/pmsapp/internal/nfs3"
)

// lookup answers LOOKUP (RFC 1813 3.3.3) with the file handle and attributes for a name in a directory.
func (c *call) lookup(ctx context.Context) error {
	var a nfs3.DirOp
	if err := c.decodeArgs(&a); err != nil {
		return err
	}
	var n File
	var dirAttr *nfs3.Attr
	dir, err := c.resolveHandle(ctx, a.Dir)
	if err == nil {
		n, dirAttr, err = c.lookUp(ctx, dir, a.Name)
	}
	ok, err := c.putStatus(ctx, err)
	if err != nil {
		return err
	}
	if ok {
		c.putHandle(n.Ref)
		c.putPostOpAttr(&n.Attr)
	}
	c.putPostOpAttr(dirAttr)
	return nil
}

func (c *call) lookUp(ctx context.Context, dir Ref, s string) (File, *nfs3.Attr, error) {
	if err := checkName(s, nil); err != nil {
		if err == nfs3.ErrInval { // A file with such a name cannot exist.
			err = nfs3.ErrNoEnt
		}
		return File{}, nil, err
	}
	if s == "." {
		a, err := c.share.Getattr(ctx, dir)
		if err == nil && a.Type != nfs3.Directory {
			err = nfs3.ErrNotDir
		}
		return File{Ref: dir, Attr: a}, &a, err
	}
	if err := c.requireDirAccess(dir, mayExec); err != nil {
		return File{}, nil, err
	}
	if to, leads, err := c.crossesInto(dir, s); err != nil || leads {
		if err == nil {
			err = c.enterVersion(ctx, to)
		}
		if err != nil {
			return File{}, nil, err
		}
		root := c.share.Root()
		a, err := c.share.Getattr(ctx, root)
		return File{Ref: root, Attr: a}, nil, err
	}

	f, dirAttr, err := c.share.Lookup(ctx, dir, s)
	if err == nil {
		err = requireAllowed(c.mayUseEntry(Name{Dir: dir, Name: s}, f))
	}

	return f, dirAttr, err
}

// readlink answers READLINK (RFC 1813 3.3.5) with the target of a symbolic link.
func (c *call) readlink(ctx context.Context) error {
	var a nfs3.FileArgs
	if err := c.decodeArgs(&a); err != nil {
		return err
	}
	var text string
	var attr *nfs3.Attr
	f, err := c.resolveHandle(ctx, a.File)
	if err == nil {
		text, attr, err = c.share.Readlink(ctx, f)
	}
	ok, err := c.putStatus(ctx, err)
	if err != nil {
		return err
	}
	c.putPostOpAttr(attr)
	if ok {
		c.out.String(text)
	}
	return nil
}

// remove handles REMOVE and RMDIR (RFC 1813 3.3.12, 3.3.13), which remove a name from a directory.
func (c *call) remove(ctx context.Context) error {
	var a nfs3.DirOp
	if err := c.decodeArgs(&a); err != nil {
		return err
	}
	var w nfs3.Wcc
	dir, err := c.resolveHandle(ctx, a.Dir)
	if err == nil {
		err = retryIfMoved(func() (err error) {
			w, err = c.removeName(ctx, Name{Dir: dir, Name: a.Name})
			return err
		})
	}
	if _, err := c.putStatus(ctx, err); err != nil {
		return err
	}
	c.putWcc(w)
	return nil
}

func (c *call) removeName(ctx context.Context, at Name) (w nfs3.Wcc, err error) {
	var special error = nfs3.ErrInval
	if c.rpc.Proc == nfs3.ProcRmdir && at.Name == ".." {
		special = nfs3.ErrExist // RFC 1813 3.3.13
	}
	if at.Expected, err = c.mayRemove(at, special); err != nil {
		return w, err
	}
	if c.rpc.Proc == nfs3.ProcRmdir {
		return c.share.Rmdir(ctx, c.caller, at)
	}
	return c.share.Remove(ctx, c.caller, at)
}

// mayRemove checks whether the caller may remove a name from its directory. In a sticky directory the permission may
// depend on the owner of the file. mayRemove then also returns the file that it has checked, for Name.Expected.
func (c *call) mayRemove(at Name, special error) (*Ref, error) {
	if err := checkName(at.Name, special); err != nil {
		return nil, err
	}
	if err := c.requireDirAccess(at.Dir, mayWrite|mayExec); err != nil {
		return nil, err
	}
	if err := c.refuseSnapshotDir(at, nfs3.ErrROFS); err != nil {
		return nil, err
	}
	dir, found, err := c.peek(at.Dir)
	if err != nil || !found || dir.FileMode&sticky == 0 || c.user.owns(dir) {
		return nil, err
	}
	is, f, found, err := c.peekName(at)
	if err != nil || !found || c.user.mayRemove(dir, f) {
		return &is, err
	}
	return nil, unconfirmedStatus{nfs3.ErrPerm}
}

// requireDirAccess checks permissions on a directory. If dir is not a directory, the check passes, and the share's
// method reports the error later.
func (c *call) requireDirAccess(dir Ref, want uint32) error {
	a, found, err := c.peek(dir)
	if err != nil || !found || a.Type != nfs3.Directory {
		return err
	}

	return c.require(dir, a, func(a nfs3.Attr) bool { return c.user.may(a, want) })
}

// rename handles RENAME (RFC 1813 3.3.14), which moves a file or directory within one share.
func (c *call) rename(ctx context.Context) error {
	var a nfs3.RenameArgs
	if err := c.decodeArgs(&a); err != nil {
		return err
	}
	var r RenameResult
	from, err := c.resolveHandle(ctx, a.From.Dir)
	if err == nil {
		err = retryIfMoved(func() (err error) {
			r, err = c.move(ctx, Name{Dir: from, Name: a.From.Name}, a.To)
			return err
		})
	}
	if _, err := c.putStatus(ctx, err); err != nil {
		return err
	}
	c.putWcc(r.From)
	c.putWcc(r.To)
	return nil
}

func (c *call) move(ctx context.Context, from Name, wireTo nfs3.DirOp) (RenameResult, error) {
	dir, err := c.resolveSecondHandle(wireTo.Dir)
	if err != nil {
		return RenameResult{}, err
	}
	to := Name{Dir: dir, Name: wireTo.Name}
	for _, n := range [...]*Name{&from, &to} {
		if n.Expected, err = c.mayRemove(*n, nfs3.ErrInval); err != nil {
			return RenameResult{}, err
		}
	}
	// Moving a directory changes its ".." entry, so write permission is needed.
	if from.Dir != to.Dir && !c.user.root() {
		is, a, found, err := c.peekName(from)
		if err != nil {
			return RenameResult{}, err
		}
		if found && a.Type == nfs3.Directory && !c.user.may(a, mayWrite) {
			return RenameResult{}, unconfirmedStatus{nfs3.ErrAccess}
		}
		if from.Expected != nil && *from.Expected != is {
			return RenameResult{}, ErrMoved
		}
		from.Expected = &is
	}
	return c.share.Rename(ctx, c.caller, from, to)
}

// link handles LINK (RFC 1813 3.3.15), which creates a hard link to a file.
func (c *call) link(ctx context.Context) error {
	var a nfs3.LinkArgs
	if err := c.decodeArgs(&a); err != nil {
		return err
	}
	var r LinkResult
	f, err := c.resolveHandle(ctx, a.File)
	if err == nil {
		var dir Ref
		if dir, err = c.resolveSecondHandle(a.To.Dir); err == nil {
			err = c.mayAdd(Name{Dir: dir, Name: a.To.Name})
		}
		if err == nil {
			r, err = c.share.Link(ctx, c.caller, f, Name{Dir: dir, Name: a.To.Name})
		}
	}
	if _, err := c.putStatus(ctx, err); err != nil {
		return err
	}
	c.putPostOpAttr(r.File)
	c.putWcc(r.Dir)
	return nil
}

// mayAdd checks whether the caller may add a name to its directory.
func (c *call) mayAdd(at Name) error {
	if err := checkName(at.Name, nfs3.ErrExist); err != nil {
		return err
	}
	if err := c.requireDirAccess(at.Dir, mayWrite|mayExec); err != nil {
		return err
	}
	return c.refuseSnapshotDir(at, nfs3.ErrExist)
}
