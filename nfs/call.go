package nfs

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/internal/nfs3"
	"github.com/pmsapp/pmsapp/internal/sunrpc"
	"github.com/pmsapp/pmsapp/internal/xdr"
	"github.com/pmsapp/pmsapp/nfs/rpc"
)

// call is one NFS call while a procedure handles it.
type call struct {
	srv    *Server
	rpc    *rpc.Call
	out    *rpc.Reply
	from   clientOrigin
	caller Caller

	// These are set by the first file handle of the call.
	export  *Export
	rule    Rule
	user    user
	leave   func()      // counts the call as ended in Server.drains
	version treeVersion // which files the call is about: the live ones, or those of a snapshot
	share   Share       // has these files; for the live ones it is export.Share

	// These are set by a READ or WRITE that has succeeded.
	load       Load
	loadedFile uint64
}

// unconfirmedStatus is an NFS error status that is based only on attributes in this node's memory (Share.Peek), which
// may be out of date. It is sent only after Share.Confirm has made sure that no other node has taken over the share.
type unconfirmedStatus struct{ nfs3.Status }

// needsConfirmation wraps err in an unconfirmedStatus if it is an nfs3.Status, and returns any other error unchanged.
func needsConfirmation(err error) error {
	if s, ok := errors.AsType[nfs3.Status](err); ok {
		return unconfirmedStatus{s}
	}
	return err
}

// decodeArgs decodes the arguments of the call into the parameter a. For modifying procedures other than WRITE, it also
// computes the checksum by which a retransmission is recognised.
func (c *call) decodeArgs(a nfs3.Args) error {
	if isModifyingProc(c.rpc.Proc) && c.rpc.Proc != nfs3.ProcWrite {
		c.caller.Sum = c.checksum(c.rpc.Args.Rest())
	}
	a.Decode(c.rpc.Args)
	if c.rpc.Args.Err() != nil {
		return sunrpc.GarbageArgs
	}
	return nil
}

// checksum returns a checksum of the caller and the arguments. It leaves out the stamp in the credentials, because a
// client may change the stamp in a retransmission.
func (c *call) checksum(args []byte) uint64 {
	var e xdr.Encoder
	h := c.rpc.Header
	for _, v := range append([]uint32{h.Prog, h.Vers, h.Proc, h.Cred.Flavor, h.Cred.UID, h.Cred.GID},
		h.Cred.Groups...) {
		e.Uint32(v)
	}
	s := sha256.Sum256(append(e.B, args...))
	return binary.BigEndian.Uint64(s[:])
}

// isModifyingProc tells whether an NFS procedure changes something. Such calls are refused on a read-only export, and a
// retransmission of such a call waits until the original has ended.
func isModifyingProc(proc uint32) bool {
	switch proc {
	case nfs3.ProcSetattr, nfs3.ProcWrite, nfs3.ProcCreate, nfs3.ProcMkdir, nfs3.ProcSymlink, nfs3.ProcMknod,
		nfs3.ProcRemove,
		nfs3.ProcRmdir, nfs3.ProcRename, nfs3.ProcLink:
		return true
	}
	return false
}

// resolveHandle finds the file of the call's first handle, and the rule and user that apply to the caller.
func (c *call) resolveHandle(ctx context.Context, h nfs3.Handle) (Ref, error) {
	id, m, ref, err := c.srv.handles.decode(h)
	if err != nil {
		return ref, err
	}

	if c.rpc.Prog == nfs3.Program {
		c.recordUse(id)
	}

	// The call is counted before the export is looked up. So Drain, which is called after an export has changed,
	// waits for every call that found the old export.
	leave := c.srv.drains.enter(id)
	e, err := c.srv.cfg.Exports.ByShare(ctx, id)
	if err != nil {
		leave()
		if stale := c.srv.cfg.Stale; stale != nil && errors.Is(err, nfs3.ErrStale) {
			stale(id, c.rpc.Client.Addr())
		}
		return ref, fmt.Errorf("share %s: %w", id, err)
	}
	c.leave = leave
	ref = e.masked(ref)
	if err := c.applyExportRule(ctx, e); err != nil {
		return ref, err
	}
	if c.rpc.Prog == nfs3.Program && isModifyingProc(c.rpc.Proc) { // NLM numbers its procedures differently.
		// A RENAME or LINK from a snapshot is not refused here. resolveSecondHandle refuses it, with a status that
		// depends on both handles.
		between := c.rpc.Proc == nfs3.ProcRename || c.rpc.Proc == nfs3.ProcLink
		if c.rule.ReadOnly || m.isSnapshot && !between {
			return ref, unconfirmedStatus{nfs3.ErrROFS}
		}
	}
	return ref, c.enterVersion(ctx, m)
}

// applyExportRule finds the rule of the export that applies to the caller, and the caller's user after squashing.
func (c *call) applyExportRule(ctx context.Context, e *Export) error {
	c.export = e
	var ok bool
	if c.rule, ok = e.rule(c.from); !ok {
		return unconfirmedStatus{nfs3.ErrAccess}
	}
	if c.rule.Secure && c.rpc.Client.Port() >= rootPorts {
		c.srv.portRefusals.add(PortRefusal{e.ID, c.from.stable}, time.Now())
		return unconfirmedStatus{nfs3.ErrAccess}
	}
	cred := c.rpc.Cred
	if c.rule.ManageGIDs && len(cred.Groups) == sunrpc.MaxGroups && cred.UID != 0 && c.rule.Squash != SquashAll &&
		c.srv.cfg.Groups != nil { // A call with fewer than 16 groups has named all of them.
		cred.Groups = slices.Concat(cred.Groups, c.srv.cfg.Groups(ctx, cred.UID))
	}
	c.user = c.rule.user(cred)
	c.caller.UID = c.user.uid
	c.srv.users.record(e.ID, c.from.stable, c.user, time.Now())
	return nil
}

// resolveSecondHandle finds the file of the second handle of a RENAME or LINK. It must be in the same share, and both
// files must be live ones. A snapshot counts as a file system of its own, so a RENAME or LINK between a snapshot and
// the live files gets nfs3.ErrXDev. On that error, mv falls back to copying the file.
func (c *call) resolveSecondHandle(h nfs3.Handle) (Ref, error) {
	id, m, ref, err := c.srv.handles.decode(h)
	switch {
	case err != nil:
	case id != c.export.ID || m != c.version:
		err = nfs3.ErrXDev
	case m.isSnapshot:
		err = nfs3.ErrROFS
	}
	return c.export.masked(ref), err
}

// peek returns a file's attributes for a permission check. If the file is not found, the second result is false, and
// the check must be skipped: the call may be a retransmission whose first attempt has removed the file. The share
// decides what to reply then.
func (c *call) peek(r Ref) (nfs3.Attr, bool, error) {
	n, err := c.share.Peek(r)
	return c.peekResult(n, err)
}

// peekName looks up a directory entry in memory, for a permission check, and returns the file and its attributes. If
// the name is not found, it returns the zero Ref and false; the check must then be skipped, as after call.peek.
func (c *call) peekName(at Name) (Ref, nfs3.Attr, bool, error) {
	n, err := c.share.PeekName(at.Dir, at.Name)
	a, found, err := c.peekResult(n, err)
	if !found {
		return Ref{}, a, false, err
	}
	return n.Ref, a, true, err
}

// maxRechecks bounds how many times a call is attempted when it keeps losing a race: its name is given to another file
// between the permission check and the change (ErrMoved).
const maxRechecks = 16

// retryIfMoved calls checkAndDo, and retries while it returns ErrMoved. That error reports a race: the name was given
// to another file between the permission check and the change. After maxRechecks attempts the call gets no reply.
func retryIfMoved(checkAndDo func() error) (err error) {
	for range maxRechecks {
		if err = checkAndDo(); !errors.Is(err, ErrMoved) {
			break
		}
	}
	return err
}

func (c *call) peekResult(n File, err error) (nfs3.Attr, bool, error) {
	if _, ok := errors.AsType[nfs3.Status](err); ok {
		return nfs3.Attr{}, false, nil
	}
	return n.Attr, err == nil, err
}

// checkName checks a name that is to be created or removed. For "." and ".." it returns the error in the argument
// special, because RFC 1813 3.3.8 and others leave the error to the server.
func checkName(s string, special error) error {
	switch {
	case s == "" || strings.ContainsAny(s, "/\x00"):
		return nfs3.ErrInval
	case len(s) > nfs3.MaxName:
		return nfs3.ErrNameTooLong
	case s == "." || s == "..":
		return special
	}
	return nil
}

// putStatus encodes the NFS status for err at the beginning of the result. The result ok is true if that status is OK.
// If err is not an nfs3.Status, putStatus returns it, and the call gets no reply.
func (c *call) putStatus(ctx context.Context, err error) (ok bool, _ error) {
	if d, ok := errors.AsType[unconfirmedStatus](err); ok {
		if err := c.export.Share.Confirm(ctx); err != nil {
			return false, err
		}
		err = d.Status
	}
	s := nfs3.OK
	if err != nil && !errors.As(err, &s) {
		return false, err
	}
	// A share must not return OK as an error. It is unclear then what the share has done.
	if s == nfs3.OK && err != nil {
		s = nfs3.ErrServerFault
	}
	c.out.Uint32(uint32(s))
	return s == nfs3.OK, nil
}

func (c *call) putAttr(a nfs3.Attr) {
	a.FSID = c.fsid()
	nfs3.PutAttr(&c.out.Encoder, &a)
}

func (c *call) putPostOpAttr(a *nfs3.Attr) {
	c.out.Bool(a != nil)
	if a != nil {
		c.putAttr(*a)
	}
}

func (c *call) putWcc(w nfs3.Wcc) {
	nfs3.PutWcc(&c.out.Encoder, nfs3.Wcc{Before: w.Before})
	if w.After != nil { // They replace the "no attributes" that PutWcc has just written.
		c.out.Cut(c.out.Len() - 4)
		c.putPostOpAttr(w.After)
	}
}

func (c *call) putHandle(r Ref) {
	c.out.Opaque(c.srv.handles.encode(c.export.ID, c.version, c.export.masked(r)))
}

// fsid returns the file system id that clients see in attributes. It is derived from the share's id.
func (c *call) fsid() uint64 { return fsid(c.export) }

func fsid(e *Export) uint64 {
	return binary.BigEndian.Uint64(e.ID[:8]) ^ binary.BigEndian.Uint64(e.ID[8:])
}
