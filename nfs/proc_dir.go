package nfs

import (
	"context"

	"github.com/pmsapp/pmsapp/internal/nfs3"
	"github.com/pmsapp/pmsapp/internal/xdr"
)

const (
	preferredDir = 64 << 10  // the size of a listing that clients should ask for (dtpref), in bytes
	maxDir       = 256 << 10 // the largest size of a listing in bytes

	// Cookies of "." and "..", which this package adds. The cookies of the share are higher.
	cookieSelf   = 1
	cookieParent = 2

	maxEntries = 4096
)

// readdirArgs has the parameters of READDIR or READDIRPLUS.
type readdirArgs struct {
	dir      nfs3.Handle
	cookie   uint64
	verifier nfs3.Verifier
	names    int // the most bytes of names, inode numbers and cookies (dircount, RFC 1813 3.3.17)
	size     int // the most bytes of the whole result
	plus     bool
}

// readdir answers READDIR (RFC 1813 3.3.16) with the next names of a directory.
func (c *call) readdir(ctx context.Context) error {
	var a nfs3.ReaddirArgs
	if err := c.decodeArgs(&a); err != nil {
		return err
	}
	size := int(min(a.Count, maxDir))
	return c.list(ctx, readdirArgs{dir: a.Dir, cookie: a.Cookie, verifier: a.Verifier, names: size, size: size})
}

// readdirplus answers READDIRPLUS (RFC 1813 3.3.17) with the next names of a directory, and their attributes and file
// handles.
func (c *call) readdirplus(ctx context.Context) error {
	var a nfs3.ReaddirplusArgs
	if err := c.decodeArgs(&a); err != nil {
		return err
	}
	return c.list(ctx, readdirArgs{dir: a.Dir, cookie: a.Cookie, verifier: a.Verifier,
		names: int(min(a.DirCount, maxDir)),
		size:  int(min(a.MaxCount, maxDir)), plus: true})
}

func (c *call) list(ctx context.Context, l readdirArgs) error {
	var r ReaddirResult
	dir, err := c.resolveHandle(ctx, l.dir)
	if err == nil {
		if err := c.out.Reserve(ctx, l.size+replyHead); err != nil {
			return err
		}
		r, err = c.entries(ctx, dir, l)
	}
	at := c.out.Len()
	ok, err := c.putStatus(ctx, err)
	if err != nil {
		return err
	}
	c.putPostOpAttr(r.Attr)
	if !ok {
		return nil
	}
	c.out.Fixed(r.Verifier[:])
	if c.putEntries(at, l, r) == 0 && len(r.Entries) > 0 { // Not even one entry fits.
		c.out.Cut(at)
		c.out.Uint32(uint32(nfs3.ErrTooSmall))
		c.putPostOpAttr(r.Attr)
	}
	return nil
}

// entries returns the entries of a directory that follow the client's cookie. At the start of a listing it adds "." and
// "..", which the share does not list.
func (c *call) entries(ctx context.Context, dir Ref, l readdirArgs) (ReaddirResult, error) {
	if err := c.requireDirAccess(dir, mayRead); err != nil {
		return ReaddirResult{}, err
	}
	var first []Entry
	if l.cookie <= cookieParent {
		for _, special := range [...]Entry{{Name: ".", Cookie: cookieSelf}, {Name: "..", Cookie: cookieParent}} {
			if special.Cookie <= l.cookie {
				continue
			}
			var err error
			if special.Name == "." {
				special.Node, err = c.share.Peek(dir)
			} else {
				special.Node, err = c.parentDir(dir)
			}
			if err != nil {
				return ReaddirResult{}, needsConfirmation(err)
			}
			first = append(first, special)
		}
		l.cookie, l.verifier = 0, nfs3.Verifier{}
	}
	least := c.entrySize(1, l.plus)
	r, err := c.share.Readdir(ctx, dir, l.cookie, l.verifier,
		max(1, min(maxEntries, l.size/least, l.names/c.entrySize(1, false))))
	if err == nil && l.plus {
		err = c.withholdHandles(dir, r.Entries)
	}
	r.Entries = append(first, r.Entries...)
	return r, err
}

// entrySize returns the XDR size of a directory entry, including the boolean that precedes it. The parameter name is
// the length of the entry's name, and plus selects the format of READDIRPLUS.
func (c *call) entrySize(name int, plus bool) int {
	n := 4 + 8 + 4 + name + xdr.Pad(name) + 8
	if plus {
		n += 4 + attrSize + 4 + 4 + c.version.handleLen()
	}
	return n
}

const attrSize = 84

// putEntries writes as many entries as fit and returns their number. The parameter begin is the offset at which the
// result begins in the reply.
func (c *call) putEntries(begin int, l readdirArgs, r ReaddirResult) int {
	const trailer = 8 // the end of the list and the EOF flag
	names := 0
	n := 0
	for _, e := range r.Entries {
		names += c.entrySize(len(e.Name), false)
		if c.out.Len()-begin+c.entrySize(len(e.Name), l.plus)+trailer > l.size || names > l.names && n > 0 {
			break
		}
		n++
		c.out.Bool(true)
		c.out.Uint64(e.Node.Ref.Ino)
		c.out.String(e.Name)
		c.out.Uint64(e.Cookie)
		switch known := e.Node.Attr.Type != 0; {
		case l.plus && known:
			c.putPostOpAttr(&e.Node.Attr)
			c.out.Bool(true)
			c.putHandle(e.Node.Ref)
		case l.plus:
			c.putPostOpAttr(nil)
			c.out.Bool(false) // no handle
		}
	}
	c.out.Bool(false)
	c.out.Bool(r.EOF && n == len(r.Entries))
	return n
}
