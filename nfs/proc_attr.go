package nfs

import (
	"context"

	"github.com/pmsapp/pmsapp/internal/nfs3"
)

// getattr answers GETATTR (RFC 1813 3.3.1) with the attributes of a file.
func (c *call) getattr(ctx context.Context) error {
	var a nfs3.FileArgs
	if err := c.decodeArgs(&a); err != nil {
		return err
	}
	var attr nfs3.Attr
	f, err := c.resolveHandle(ctx, a.File)
	if err == nil {
		attr, err = c.share.Getattr(ctx, f)
	}
	ok, err := c.putStatus(ctx, err)
	if ok {
		c.putAttr(attr)
	}
	return err
}

// setattr handles SETATTR (RFC 1813 3.3.2): it changes the attributes of a file, if the caller is permitted to.
func (c *call) setattr(ctx context.Context) error {
	var a nfs3.SetattrArgs
	if err := c.decodeArgs(&a); err != nil {
		return err
	}
	var w nfs3.Wcc
	f, err := c.resolveHandle(ctx, a.File)
	if err == nil {
		w, err = c.setAttr(ctx, f, a)
	}
	if _, err := c.putStatus(ctx, err); err != nil {
		return err
	}
	c.putWcc(w)
	return nil
}

func (c *call) setAttr(ctx context.Context, f Ref, a nfs3.SetattrArgs) (nfs3.Wcc, error) {
	attr, found, err := c.peek(f)
	if err != nil {
		return nfs3.Wcc{}, err
	}
	if found {
		if a.Attr, err = c.user.checkSetattr(attr, a.Attr); err != nil {
			return nfs3.Wcc{After: &attr}, needsConfirmation(err)
		}
	}
	return c.share.Setattr(ctx, c.caller, f, a.Attr, a.Guard)
}

// access answers ACCESS (RFC 1813 3.3.4) with those of the requested permissions that the caller has on a file.
func (c *call) access(ctx context.Context) error {
	var a nfs3.AccessArgs
	if err := c.decodeArgs(&a); err != nil {
		return err
	}
	var attr nfs3.Attr
	var granted uint32
	f, err := c.resolveHandle(ctx, a.File)
	if err == nil {
		attr, err = c.share.Getattr(ctx, f)
	}
	if err == nil {
		granted, err = c.grantedAccess(File{Ref: f, Attr: attr})
	}
	ok, err := c.putStatus(ctx, err)
	if err != nil {
		return err
	}
	if !ok {
		c.putPostOpAttr(nil)
		return nil
	}
	c.putPostOpAttr(&attr)
	c.out.Uint32(granted & a.Access)
	return nil
}

// grantedAccess returns all permissions that the caller has on a file.
func (c *call) grantedAccess(f File) (uint32, error) {
	live, err := c.liveAttr(f.Ref, f.Attr)
	if err != nil {
		return 0, err
	}

	isWithinReach, err := c.isWithinReach(f)
	if err != nil || !isWithinReach {
		return 0, err
	}

	return c.user.access(f.Attr, c.rule.ReadOnly) & c.user.access(live, c.rule.ReadOnly), nil
}

// fsstat answers FSSTAT (RFC 1813 3.3.18) with the share's total and free bytes and inodes. Unlike in the RFC, the
// caller's quota limits them, because file managers know no other way to show it.
func (c *call) fsstat(ctx context.Context) error {
	var st Statfs
	ok, err := c.putStatusAndAttr(ctx, func() (err error) {
		st, err = c.share.Statfs(ctx)
		return err
	})
	if ok {
		if limiter, hasQuotas := c.share.(QuotaLimiter); hasQuotas {
			st = limiter.WithinQuota(st, c.user.uid)
		}

		// As with a quota on ZFS, the size shrinks by what the pools lack. Then clients get the right figures for both
		// used and free space, whichever fields they calculate them from.
		total := st.Total - st.Free + st.Avail
		for _, v := range [...]uint64{total, st.Avail, st.Avail, st.Files, st.FilesFree, st.FilesAvail} {
			c.out.Uint64(v)
		}
		c.out.Uint32(0) // seconds for which the values are expected to stay the same
	}
	return err
}

// fsinfo answers FSINFO (RFC 1813 3.3.19) with the server's transfer sizes, maximum file size and capabilities.
func (c *call) fsinfo(ctx context.Context) error {
	const links, symlinks, homogeneous, canSetTime = 1, 2, 8, 16
	ok, err := c.putStatusAndAttr(ctx, nil)
	if ok {
		for _, v := range [...]uint32{nfs3.MaxIO, nfs3.MaxIO, 4096, nfs3.MaxIO, nfs3.MaxIO, 4096, preferredDir} {
			c.out.Uint32(v)
		}
		c.out.Uint64(nfs3.MaxFile)
		c.out.Uint32(0)
		c.out.Uint32(1) // Times have a resolution of one nanosecond.
		c.out.Uint32(links | symlinks | homogeneous | canSetTime)
	}
	return err
}

// pathconf answers PATHCONF (RFC 1813 3.3.20) with the limits and rules for hard links and file names.
func (c *call) pathconf(ctx context.Context) error {
	ok, err := c.putStatusAndAttr(ctx, nil)
	if ok {
		c.out.Uint32(nfs3.MaxLinks)
		c.out.Uint32(nfs3.MaxName)
		c.out.Bool(true)  // names that are too long are refused, not truncated
		c.out.Bool(true)  // only root can change the owner of a file
		c.out.Bool(false) // names are case-sensitive
		c.out.Bool(true)  // the case of names is preserved
	}
	return err
}

// putStatusAndAttr is the common part of FSSTAT, FSINFO and PATHCONF: it writes the status and the attributes of a
// file. The function more, if not nil, is called first, and its error becomes the status.
func (c *call) putStatusAndAttr(ctx context.Context, more func() error) (bool, error) {
	var a nfs3.FileArgs
	if err := c.decodeArgs(&a); err != nil {
		return false, err
	}
	var attr *nfs3.Attr
	f, err := c.resolveHandle(ctx, a.File)
	if err == nil {
		var got nfs3.Attr
		if got, err = c.share.Getattr(ctx, f); err == nil {
			attr = &got
		}
	}
	if err == nil && more != nil {
		err = more()
	}
	ok, err := c.putStatus(ctx, err)
	if err == nil {
		c.putPostOpAttr(attr)
	}
	return ok, err
}
