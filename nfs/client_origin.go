package nfs

import (
	"context"
	"net/netip"

	"github.com/pmsapp/pmsapp/internal/rangelock"
	"github.com/pmsapp/pmsapp/nfs/rpc"
)

// clientOrigin has the addresses by which a client is known. Usually that is only the address from which it calls. The
// exception is a client on this machine that has mounted from the virtual address: while this node has the virtual
// address, the kernel also uses it as the client's source address. DESIGN.md, "Clients on a node", argues why such a
// client may count as the machine's own address.
type clientOrigin struct {
	source netip.Addr // the address from which the client calls
	// stable is the address that identifies the client in NLM locks and recorded replies. Unlike the field source, it
	// stays the same when the virtual address moves to another node.
	stable netip.Addr
	own    []netip.Addr // the machine's own addresses, if source is the virtual one; rules for them apply, too
}

// origin returns the clientOrigin of a connection from the address source to the server address `called`. Only a
// connection within this machine has the same address at both ends, so no other machine can get the rights of this one.
func (s *Server) origin(source, called netip.Addr) clientOrigin {
	if s.cfg.LocalAddrs != nil && source == called {
		if own := s.cfg.LocalAddrs(source); len(own) > 0 {
			return clientOrigin{source: source, stable: own[0], own: own}
		}
	}
	return clientOrigin{source: source, stable: source}
}

func (s *Server) originOf(rc *rpc.Call) clientOrigin {
	return s.origin(rc.Client.Addr(), rc.Server.Addr())
}

// newCall returns the state for handling an RPC call. Caller.Sum, the checksum of the arguments, is not set yet.
func (s *Server) newCall(rc *rpc.Call, out *rpc.Reply) *call {
	from := s.originOf(rc)
	return &call{srv: s, rpc: rc, out: out, from: from, caller: Caller{Client: from.stable, XID: rc.XID},
		leave: func() {}}
}

// rule returns the most specific export rule for a client. If the second result is false, no rule matches, and the
// client has no access. If two rules are equally specific, the one for the address from which the client calls applies.
func (e *Export) rule(from clientOrigin) (Rule, bool) {
	best, found := e.ruleFor(from.source)
	for _, own := range from.own {
		if r, ok := e.ruleFor(own); ok && (!found || r.Clients.Bits() > best.Clients.Bits()) {
			best, found = r, true
		}
	}
	return best, found
}

func (e *Export) hasRuleFor(from clientOrigin) bool {
	_, found := e.rule(from)
	return found
}

// lockOwner returns the owner under which the caller's locks in a file are stored. Release 0.1.0 stores the locks of a
// client on the node's own machine under the virtual address. While the file has such locks of the caller, lockOwner
// returns an owner with that address. So the client does not conflict with its own old locks, and can release them.
func (c *call) lockOwner(l Locker, f Ref, o rangelock.Owner) rangelock.Owner {
	if c.from.source == c.from.stable {
		return o
	}
	stored := o
	stored.Addr = c.from.source
	if held, err := l.Holds(f, rangelock.Lock{Owner: stored}); err == nil && held {
		return stored
	}
	return o // After an error, too: the call itself meets the same error, and reports it.
}

// unlock releases what the caller has locked in a range. A client on this machine may have locks under two addresses,
// clientOrigin.source and clientOrigin.stable (see lockOwner), so both are released.
func (c *call) unlock(ctx context.Context, locker Locker, f Ref, l rangelock.Lock) error {
	for _, addr := range []netip.Addr{c.from.source, c.from.stable} {
		caller := c.caller
		// The two Unlock calls need different Callers, or the second would count as a retransmission of the first.
		caller.Client, l.Owner.Addr = addr, addr
		if addr != c.from.stable {
			if held, err := locker.Holds(f, l); err != nil || !held {
				continue // after an error, the other call reports it
			}
		}
		if err := locker.Unlock(ctx, caller, f, l); err != nil || c.from.source == c.from.stable {
			return err
		}
	}
	return nil
}

// IsRunning tells whether the machine of a client answers on one of its connections before ctx ends. The parameter
// client is the address under which the client's locks are stored.
func (s *Server) IsRunning(ctx context.Context, client netip.Addr) bool {
	return s.rpc.IsClientAlive(ctx, func(source, called netip.Addr) bool {
		return source == client || s.origin(source, called).stable == client
	})
}
