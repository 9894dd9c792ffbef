package nfs

import (
	"context"
	"encoding/binary"
	"errors"
	"net/netip"
	"sync"

	"github.com/pmsapp/pmsapp/internal/nfs3"
	"github.com/pmsapp/pmsapp/internal/rangelock"
	"github.com/pmsapp/pmsapp/internal/sunrpc"
	"github.com/pmsapp/pmsapp/nfs/rpc"
)

// NSM version 1 (XNFS) announces restarts of hosts. Clients use it to say that they have restarted, so that their old
// locks are released. The server never has to announce its own restart, because locks survive failovers and clients
// need not reclaim them.
const (
	stateProgram = 100024
	stateVersion = 1

	stateNull   = 0
	stateNotify = 6
)

// nsm answers NOTIFY. The other procedures (MON and so on) are only for programs on the same host, and are not
// supported.
func (s *Server) nsm(ctx context.Context, rc *rpc.Call, _ *rpc.Reply) error {
	switch rc.Proc {
	case stateNull:
		return nil
	case stateNotify:
		name := rc.Args.String(maxCaller)
		state := rc.Args.Uint32()
		if rc.Args.Err() != nil {
			return sunrpc.GarbageArgs
		}
		return s.releaseClientLocks(ctx, rc, name, state)
	}
	return sunrpc.ProcUnavail
}

// releaseClientLocks releases the locks of a client in all shares that are exported to it. It is called when the client
// has restarted. The parameter state is the client's new NSM state number, which counts its restarts. Locks that were
// taken under this state are kept, because the notification may arrive long after the restart, when the client already
// has new locks. Only locks from the caller's own address are released, so no client can release those of another.
func (s *Server) releaseClientLocks(ctx context.Context, rc *rpc.Call, name string, state uint32) error {
	c := s.newCall(rc, nil)
	c.caller.Sum = c.checksum(binary.BigEndian.AppendUint32([]byte(name), state))

	exports, err := s.currentExports(ctx)
	if err != nil {
		return err
	}

	errs := make([]error, len(exports))
	var all sync.WaitGroup
	// The shares are handled in parallel, because one that cannot be served now blocks its call.
	for i, e := range exports {
		all.Go(func() {
			errs[i] = c.releaseIn(ctx, e, name, state)
		})
	}
	all.Wait()
	return errors.Join(errs...)
}

// releaseIn releases the client's locks in one share.
func (c *call) releaseIn(ctx context.Context, e *Export, name string, state uint32) error {
	if _, ok := e.rule(c.from); !ok {
		return nil
	}
	leave := c.srv.drains.enter(e.ID)
	defer leave()
	e, err := c.srv.cfg.Exports.ByShare(ctx, e.ID)
	if errors.Is(err, nfs3.ErrStale) {
		return nil
	}
	if err != nil {
		return err
	}
	l, ok := e.Share.(Locker)
	if !ok {
		return nil
	}
	addrs := []netip.Addr{c.from.stable}
	if c.from.source != c.from.stable { // Older locks may be stored with this address, see lockOwner.
		addrs = append(addrs, c.from.source)
	}
	for _, addr := range addrs {
		caller := c.caller
		caller.Client = addr // Otherwise the second Release would count as a retransmission of the first.
		if err := l.Release(ctx, caller, rangelock.Owner{Addr: addr, Host: name}, state); err != nil {
			return err
		}
	}
	c.srv.grants.retryShare(e.ID)
	return nil
}
