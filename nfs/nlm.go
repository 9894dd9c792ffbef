package nfs

import (
	"context"
	"errors"

	"github.com/pmsapp/pmsapp/internal/nfs3"
	"github.com/pmsapp/pmsapp/internal/rangelock"
	"github.com/pmsapp/pmsapp/internal/sunrpc"
	"github.com/pmsapp/pmsapp/internal/xdr"
	"github.com/pmsapp/pmsapp/nfs/rpc"
)

// NLM version 4 (The Open Group, Protocols for Interworking: XNFS; RFC 1813 6.2). These are the supported synchronous
// procedures, whose RPC reply contains the result. nlm_async.go has the asynchronous ones, whose result is sent in a
// callback. SHARE, which is meant for DOS, is not supported, because no present client of NFS version 3 uses it.
const (
	lockProgram = 100021
	lockVersion = 4

	lockNull    = 0
	lockTest    = 1
	lockLock    = 2
	lockCancel  = 3
	lockUnlock  = 4
	lockGrant   = 5 // answered by clients
	lockNoMon   = 22
	lockFreeAll = 23

	maxNetobj = 1024
	maxCaller = 1024
)

// The status codes of NLM version 4 (nlm4_stats).
const (
	lockGranted = 0
	lockDenied  = 1
	lockNoLocks = 2
	lockBlocked = 3
	lockROFS    = 6
	lockStale   = 7
	lockFBig    = 8
	lockFailed  = 9
)

// lockArgs are the arguments of TEST, LOCK, CANCEL, UNLOCK and NM_LOCK.
type lockArgs struct {
	proc      uint32 // lockTest, lockLock, lockCancel, lockUnlock or lockNoMon
	cookie    []byte
	block     bool
	exclusive bool
	caller    string
	file      nfs3.Handle
	owner     string
	pid       uint32
	off, len  uint64
	state     uint32 // NSM's count of the client's restarts; only in LOCK and NM_LOCK
}

func (a *lockArgs) decode(d *xdr.Decoder, proc uint32) {
	a.proc = proc
	a.cookie = []byte(d.String(maxNetobj)) // The fields are copied, because they may be used after the call has ended.
	if proc == lockLock || proc == lockCancel || proc == lockNoMon {
		a.block = d.Bool()
	}
	if proc != lockUnlock {
		a.exclusive = d.Bool()
	}
	a.caller, a.file, a.owner = d.String(maxCaller), nfs3.Handle(d.String(maxNetobj)), d.String(maxNetobj)
	a.pid, a.off, a.len = d.Uint32(), d.Uint64(), d.Uint64()
	if proc == lockLock || proc == lockNoMon {
		d.Bool() // Whether a lock is reclaimed does not matter, because locks survive failovers.
		a.state = d.Uint32()
	}
}

// modifiesLocks tells whether a procedure of the lock manager changes locks or the list of waiting requests.
func modifiesLocks(proc uint32) bool {
	switch proc {
	case lockLock, lockCancel, lockUnlock, lockNoMon, lockFreeAll, lockLock + toMessage, lockCancel + toMessage,
		lockUnlock + toMessage:
		return true
	}
	return false
}

// nlm answers the calls of the lock manager protocol.
func (s *Server) nlm(ctx context.Context, rc *rpc.Call, out *rpc.Reply) error {
	switch rc.Proc {
	case lockNull:
		return nil
	case lockFreeAll:
		name := rc.Args.String(maxCaller)
		rc.Args.Uint32() // a state that is not used, according to XNFS
		if rc.Args.Err() != nil {
			return sunrpc.GarbageArgs
		}
		return s.releaseClientLocks(ctx, rc, name, 0)
	}
	proc, message := rc.Proc, false
	switch rc.Proc {
	case lockTest, lockLock, lockCancel, lockUnlock, lockNoMon:
	case lockTest + toMessage, lockLock + toMessage, lockCancel + toMessage, lockUnlock + toMessage:
		proc, message = rc.Proc-toMessage, true
	default:
		return sunrpc.ProcUnavail
	}
	c := s.newCall(rc, out)
	defer func() { c.leave() }()
	c.caller.Sum = c.checksum(rc.Args.Rest())
	var a lockArgs
	if a.decode(rc.Args, proc); rc.Args.Err() != nil {
		return sunrpc.GarbageArgs
	}
	if message {
		return c.serveAsyncMessage(ctx, a)
	}
	return c.serveLockCall(ctx, a, &out.Encoder)
}

// serveLockCall executes an NLM TEST, LOCK, CANCEL or UNLOCK, and encodes its result. If the call is a retransmission,
// it first waits until the original has ended.
func (c *call) serveLockCall(ctx context.Context, a lockArgs, out *xdr.Encoder) error {
	leave, err := c.srv.retries.enter(ctx, retryKey{c.caller.Client, c.rpc.XID, c.rpc.Proc | 1<<31, string(a.file)})
	if err != nil {
		return err
	}
	defer leave()
	stat, holder, err := c.lock(ctx, a)
	if err != nil {
		return err
	}
	out.Opaque(a.cookie)
	out.Uint32(stat)
	if a.proc == lockTest && stat == lockDenied {
		out.Bool(holder.Exclusive)
		out.Uint32(uint32(holder.Owner.PID))
		out.String(holder.Owner.Handle)
		out.Uint64(holder.Off)
		out.Uint64(holder.Len)
	}
	return nil
}

// lock checks permissions, applies an NLM request to the share's locks, and returns the NLM status. If the result of a
// TEST is lockDenied, it also returns the conflicting lock.
func (c *call) lock(ctx context.Context, a lockArgs) (uint32, rangelock.Lock, error) {
	l := rangelock.Lock{Off: a.off, Len: a.len, Exclusive: a.exclusive, State: a.state,
		Owner: rangelock.Owner{Addr: c.caller.Client, Host: a.caller, PID: int32(a.pid), Handle: a.owner}}
	if a.len == 1<<64-1 { // This also means "to the end of the file".
		l.Len = 0
	}
	f, err := c.resolveHandle(ctx, a.file)
	// Releasing locks needs no permission, even if the file has another owner now.
	if err == nil && a.proc != lockUnlock && a.proc != lockCancel {
		err = c.mayLock(f, a.exclusive && a.proc != lockTest) // TEST only asks for locks of others.
	}
	if err != nil {
		stat, err := c.lockStatus(ctx, err)
		return stat, l, err
	}
	locker, ok := c.share.(Locker)
	if !ok {
		return lockNoLocks, l, nil
	}
	l.Owner = c.lockOwner(locker, f, l.Owner)
	w := blockedLock{share: c.export.ID, ref: f, lock: l, args: a, client: c.from, from: c.rpc.Server.Addr()}
	var conflict *rangelock.Lock
	switch {
	case !l.Valid():
		return lockFBig, l, nil
	case a.proc == lockTest:
		conflict, err = locker.Locked(ctx, f, l)
	case a.proc == lockUnlock:
		if err = c.unlock(ctx, locker, f, l); err == nil {
			c.srv.grants.retryFile(w.share, w.ref)
		}
	case a.proc == lockCancel:
		removed, err := c.srv.grants.cancel(ctx, &w)
		if err != nil {
			return 0, l, err
		}
		if !removed { // The lock may have been granted. Then the client sends an UNLOCK.
			return lockDenied, l, nil
		}
	default:
		if err = c.srv.grants.replaceEarlier(ctx, &w); err != nil {
			return 0, l, err
		}
		conflict, err = locker.Lock(ctx, c.caller, f, l)
		if err == nil && conflict == nil && !l.Exclusive { // It may have replaced an exclusive lock of its owner.
			c.srv.grants.retryFile(w.share, w.ref)
		}
	}
	stat, err := c.lockStatus(ctx, err)
	if err != nil || stat != lockGranted || conflict == nil {
		return stat, l, err
	}
	if a.block && a.proc == lockLock {
		c.srv.grants.add(&w)
		return lockBlocked, *conflict, nil
	}
	return lockDenied, *conflict, nil
}

// mayLock checks whether the caller may lock a file. Read or write permission on the file is enough. An exclusive lock
// also needs a writable export.
func (c *call) mayLock(f Ref, exclusive bool) error {
	if exclusive && c.rule.ReadOnly {
		return unconfirmedStatus{nfs3.ErrROFS}
	}
	a, found, err := c.peek(f)
	if err != nil || !found || c.user.mayData(a, mayRead) || c.user.mayData(a, mayWrite) {
		return err
	}
	return unconfirmedStatus{nfs3.ErrAccess}
}

// lockStatus returns the nlm4_stats code for an error. If the error is not an nfs3.Status, lockStatus returns it, and
// the call gets no reply.
func (c *call) lockStatus(ctx context.Context, err error) (uint32, error) {
	if d, ok := errors.AsType[unconfirmedStatus](err); ok {
		if err := c.export.Share.Confirm(ctx); err != nil {
			return 0, err
		}
		err = d.Status
	}
	var s nfs3.Status
	switch {
	case err == nil:
		return lockGranted, nil
	case !errors.As(err, &s):
		return 0, err
	case s == nfs3.ErrStale || s == nfs3.ErrBadHandle:
		return lockStale, nil
	case s == nfs3.ErrNoSpace:
		return lockNoLocks, nil
	case s == nfs3.ErrROFS:
		return lockROFS, nil
	}
	return lockFailed, nil
}
