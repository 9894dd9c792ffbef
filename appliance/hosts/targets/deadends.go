package targets

import (
	"context"
	"net"
	"net/netip"
	"time"
)

// A node may answer the leader by way of a third one, and yet reach no server of its hosts' volumes. Then its home
// address is of no use to them.

// deadEndAfter is how long the relays at an address must have failed before it is a dead end. A server that dies is
// replaced sooner.
const deadEndAfter = 3 * time.Second

// dialing is what has happened since a relay at an address has last reached its server.
type dialing struct {
	began   time.Time // of the first attempt
	failed  time.Time // the end of the last one
	pending int       // attempts that are under way
}

func (d *dialing) goesOn(now time.Time) bool {
	return d.pending > 0 || now.Sub(d.failed) < deadEndAfter
}

// dial connects a relay at the address a with the node of a portal group.
func (r *Registry) dial(ctx context.Context, a netip.Addr, group uint16) (net.Conn, error) {
	r.mu.Lock()
	d := r.dialing[a]
	if d == nil || !d.goesOn(r.now()) {
		d = &dialing{began: r.now()}
		r.dialing[a] = d
	}
	d.pending++
	r.mu.Unlock()
	c, err := r.cfg.Moving.Dial(ctx, group)
	r.mu.Lock()
	defer r.mu.Unlock()
	d.pending, d.failed = d.pending-1, r.now()
	if err == nil {
		delete(r.dialing, a)
	}
	return c, err
}

// IsDeadEnd reports whether hosts wait in vain to be relayed at an address of this node, while no host is served there.
func (r *Registry) IsDeadEnd(a netip.Addr) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if d, now := r.dialing[a], r.now(); d == nil || !d.goesOn(now) || now.Sub(d.began) < deadEndAfter {
		return false
	}
	for _, w := range r.views {
		for s := range w.sessions {
			if s.login.Portal.Addr() == a {
				return false
			}
		}
	}
	return true
}
