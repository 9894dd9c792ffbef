package nfs

import (
	"context"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/nfs3"
	"github.com/pmsapp/pmsapp/internal/sunrpc"
	"github.com/pmsapp/pmsapp/internal/xdr"
)

// replyHead is the largest size of the reply to a READ or a listing without its data, in bytes.
const replyHead = 512

// read answers READ (RFC 1813 3.3.6) with at most nfs3.MaxIO bytes of a file.
func (c *call) read(ctx context.Context) error {
	var a nfs3.ReadArgs
	if err := c.decodeArgs(&a); err != nil {
		return err
	}
	n := int(min(a.Count, nfs3.MaxIO))
	var r ReadResult
	var p []byte
	f, err := c.resolveHandle(ctx, a.File)
	if err == nil {
		err = c.requireDataAccess(f, mayRead)
	}
	if err == nil {
		if err := c.out.Reserve(ctx, n+replyHead); err != nil {
			return err
		}
		r, p, err = c.readShare(ctx, f, a.Offset, block.GetForTransfer(n))
	}
	ok, err := c.putStatus(ctx, err)
	if err != nil || !ok {
		block.Put(p)
		if err == nil {
			c.putPostOpAttr(r.Attr)
		}
		return err
	}
	c.noteTransfer(f, Load{Reads: 1, ReadBytes: int64(r.N)})
	c.putPostOpAttr(r.Attr)
	c.out.Uint32(uint32(r.N))
	c.out.Bool(r.EOF)
	c.out.Data(p[:r.N])
	c.out.BelongsTo(a.File)
	return nil
}

// requireDataAccess checks the permission to read or write a file's data. If the file is not a regular file, the check
// passes, and the share's method reports the error later.
func (c *call) requireDataAccess(f Ref, want uint32) error {
	a, found, err := c.peek(f)
	if err != nil || !found || a.Type != nfs3.Regular {
		return err
	}

	if err := c.require(f, a, func(a nfs3.Attr) bool { return c.user.mayData(a, want) }); err != nil {
		return err
	}

	return requireAllowed(c.isWithinReach(File{Ref: f, Attr: a}))
}

// write handles WRITE (RFC 1813 3.3.7): it checks the range and the caller's permission, and writes the data.
func (c *call) write(ctx context.Context) error {
	var a nfs3.WriteArgs
	if err := c.decodeArgs(&a); err != nil {
		return err
	}
	var r WriteResult
	f, err := c.resolveHandle(ctx, a.File)
	switch {
	case err != nil:
	case int64(a.Count) > int64(len(a.Data)):
		err = nfs3.ErrInval
	case a.Offset > nfs3.MaxFile-uint64(a.Count):
		err = nfs3.ErrFBig
	default:
		if err = c.requireDataAccess(f, mayWrite); err == nil {
			r, err = c.writeOnce(ctx, f, a)
		}
	}
	ok, err := c.putStatus(ctx, err)
	if err != nil {
		return err
	}
	c.putWcc(r.Wcc)
	if ok {
		c.noteTransfer(f, Load{Writes: 1, WrittenBytes: int64(a.Count)})
		c.out.Uint32(a.Count)
		c.out.Uint32(uint32(r.Committed))
		c.out.Fixed(r.Verifier[:])
	}
	return nil
}

// writeOnce executes a WRITE, unless the network has delayed it and its retransmission was already executed over a
// newer connection. The two cannot run concurrently, because retransmitGuard.enter serialises them.
func (c *call) writeOnce(ctx context.Context, f Ref, a nfs3.WriteArgs) (WriteResult, error) {
	k := writeKey(c.rpc, f, a)
	if err := c.srv.late.check(k, c.rpc.Conn); err != nil {
		return WriteResult{}, err
	}
	if err := c.dropSetID(ctx, f, a); err != nil {
		return WriteResult{}, err
	}
	r, err := c.writeShare(ctx, f, a)
	if err == nil && c.rpc.HasOlderConn {
		c.srv.late.add(k, c.rpc.Conn)
	}
	return r, err
}

// dropSetID clears the set-user-ID and set-group-ID bits of a program before a user other than root writes to it.
func (c *call) dropSetID(ctx context.Context, f Ref, w nfs3.WriteArgs) error {
	a, found, err := c.peek(f)
	if err != nil || !found || a.Type != nfs3.Regular || c.user.root() {
		return err
	}

	mode := c.user.dropSetID(a.FileMode, a.GID)
	if mode == a.FileMode {
		return nil
	}

	var e xdr.Encoder
	w.Encode(&e)
	c.caller.Sum = c.checksum(e.B)
	_, err = c.share.Setattr(ctx, c.caller, f, nfs3.SetAttr{Mode: &mode}, nil)
	return err
}

// commit handles COMMIT (RFC 1813 3.3.21): it makes a file's unstable writes durable, and returns the write verifier.
func (c *call) commit(ctx context.Context) error {
	var a nfs3.CommitArgs
	if err := c.decodeArgs(&a); err != nil {
		return err
	}
	var r WriteResult
	f, err := c.resolveHandle(ctx, a.File)
	if err == nil {
		err = c.requireDataAccess(f, mayWrite)
	}
	if err == nil {
		r, err = c.share.Commit(ctx, f, a.Offset, a.Count)
	}
	ok, err := c.putStatus(ctx, err)
	if err != nil {
		return err
	}
	c.putWcc(r.Wcc)
	if ok {
		c.out.Fixed(r.Verifier[:])
	}
	return nil
}

// writeDataOffset is given the first bytes b of an RPC record. If the record is an NFS WRITE of at least one page, it
// returns the offset of the data in the record, so that the data can be aligned in memory. Otherwise it returns 0.
func writeDataOffset(b []byte) int {
	d := xdr.NewDecoder(b, nil)
	d.Uint32() // XID
	call, version, program, vers, proc := d.Uint32(), d.Uint32(), d.Uint32(), d.Uint32(), d.Uint32()
	if call != 0 || version != 2 || program != nfs3.Program || vers != nfs3.Version || proc != nfs3.ProcWrite {
		return 0
	}
	for range 2 {
		d.Uint32()
		d.Opaque(sunrpc.MaxAuth)
	}
	d.Opaque(nfs3.MaxHandle)
	d.Uint64()
	d.Uint32()
	d.Uint32()
	if n := d.Uint32(); d.Err() != nil || n < block.Align {
		return 0
	}
	return len(b) - d.Left()
}
