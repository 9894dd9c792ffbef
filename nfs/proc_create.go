package nfs

import (
	"context"
	"errors"

	"github.com/pmsapp/pmsapp/internal/nfs3"
)

// create handles CREATE (RFC 1813 3.3.8): it creates a regular file, or opens an existing one if the mode allows that.
func (c *call) create(ctx context.Context) error {
	var a nfs3.CreateArgs
	if err := c.decodeArgs(&a); err != nil {
		return err
	}
	return c.createObject(ctx, a.Where, nfs3.Regular, a.Attr, func(at Name, s nfs3.SetAttr) (CreateResult, error) {
		var m CreateResult
		err := retryIfMoved(func() (err error) {
			if a.How == nfs3.Unchecked && s.Size != nil && !c.user.root() {
				if at.Expected, err = c.prepareTruncation(ctx, at, s); err != nil {
					return err
				}
			}
			m, err = c.share.Create(ctx, c.caller, at, Create{Mode: a.How, Attr: s, Verifier: a.Verifier})
			return err
		})
		return m, err
	})
}

// prepareTruncation checks whether the caller may truncate a file that an UNCHECKED CREATE would open, and clears its
// set-ID bits. It returns the file that was checked.
func (c *call) prepareTruncation(ctx context.Context, at Name, s nfs3.SetAttr) (*Ref, error) {
	ref, f, found, err := c.peekName(at)
	if err != nil || !found || f.Type != nfs3.Regular {
		return &ref, err
	}
	if !c.user.mayData(f, mayWrite) {
		return nil, unconfirmedStatus{nfs3.ErrAccess}
	}

	// A retransmission must keep the bits of the file that its original has created.
	mayBeOwnWork := c.user.owns(f) && f.FileMode == *s.Mode && f.Filesize == *s.Size
	mode := c.user.dropSetID(f.FileMode, f.GID)
	if mode == f.FileMode || mayBeOwnWork {
		return &ref, nil
	}

	chmod := c.caller
	chmod.Sum += ref.Ino // Otherwise the share would take the CREATE for a retransmission of this change.

	_, err = c.share.Setattr(ctx, chmod, ref, nfs3.SetAttr{Mode: &mode}, nil)
	if errors.Is(err, nfs3.ErrStale) {
		return nil, ErrMoved
	}

	return &ref, err
}

// mkdir handles MKDIR (RFC 1813 3.3.9), which creates a directory.
func (c *call) mkdir(ctx context.Context) error {
	var a nfs3.MkdirArgs
	if err := c.decodeArgs(&a); err != nil {
		return err
	}
	a.Attr.Size = nil
	return c.createObject(ctx, a.Where, nfs3.Directory, a.Attr, func(at Name, s nfs3.SetAttr) (CreateResult, error) {
		return c.share.Mkdir(ctx, c.caller, at, s)
	})
}

// symlink handles SYMLINK (RFC 1813 3.3.10), which creates a symbolic link. An empty or too long target is refused.
func (c *call) symlink(ctx context.Context) error {
	var a nfs3.SymlinkArgs
	if err := c.decodeArgs(&a); err != nil {
		return err
	}
	a.Attr.Size = nil
	return c.createObject(ctx, a.Where, nfs3.Symlink, a.Attr, func(at Name, s nfs3.SetAttr) (CreateResult, error) {
		switch {
		case a.Text == "":
			return CreateResult{}, nfs3.ErrInval
		case len(a.Text) > nfs3.MaxTarget:
			return CreateResult{}, nfs3.ErrNameTooLong
		}
		return c.share.Symlink(ctx, c.caller, at, a.Text, s)
	})
}

// mknod handles MKNOD (RFC 1813 3.3.11), which creates a device node, a socket or a FIFO. Only root may create devices.
func (c *call) mknod(ctx context.Context) error {
	var a nfs3.MknodArgs
	if err := c.decodeArgs(&a); err != nil {
		return err
	}
	a.Attr.Size = nil
	return c.createObject(ctx, a.Where, a.Type, a.Attr, func(at Name, s nfs3.SetAttr) (CreateResult, error) {
		switch a.Type {
		case nfs3.Block, nfs3.Character:
			if !c.user.root() {
				return CreateResult{}, nfs3.ErrPerm
			}
		case nfs3.Socket, nfs3.FIFO:
		default:
			return CreateResult{}, nfs3.ErrBadType
		}
		return c.share.Mknod(ctx, c.caller, at, a.Type, a.Dev, s)
	})
}

// createObject is the common part of all procedures that create a file. It checks the name and the caller's
// permissions, calls the function do to create the file, and encodes the result.
func (c *call) createObject(ctx context.Context, where nfs3.DirOp, t nfs3.FileType, s nfs3.SetAttr,
	do func(Name, nfs3.SetAttr) (CreateResult, error)) error {
	var m CreateResult
	dir, err := c.resolveHandle(ctx, where.Dir)
	if err == nil {
		m, err = c.createIn(Name{Dir: dir, Name: where.Name}, t, s, do)
	}
	ok, err := c.putStatus(ctx, err)
	if err != nil {
		return err
	}
	if ok {
		c.out.Bool(true)
		c.putHandle(m.Node.Ref)
		c.putPostOpAttr(&m.Node.Attr)
	}
	c.putWcc(m.Dir)
	return nil
}

func (c *call) createIn(at Name, t nfs3.FileType, s nfs3.SetAttr, do func(Name, nfs3.SetAttr) (CreateResult,
	error)) (CreateResult,
	error) {
	if err := c.mayAdd(at); err != nil {
		return CreateResult{}, err
	}
	if err := validateSetAttr(s); err != nil {
		return CreateResult{}, err
	}
	dir, _, err := c.peek(at.Dir) // If the directory is gone, the new file inherits nothing from it.
	if err != nil {
		return CreateResult{}, err
	}
	return do(at, c.user.newFileAttr(dir, t, s))
}
