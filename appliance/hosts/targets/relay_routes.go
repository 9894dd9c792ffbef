package targets

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strings"

	"github.com/pmsapp/pmsapp/internal/iscsi"
	"github.com/pmsapp/pmsapp/target"
)

// A login at a floating address goes to the node that serves its volume. The floating addresses are the virtual address
// and the home addresses, and all of them are in VirtualGroup. Package target relays the connection.

// FloatingAddresses is what a Registry needs to relay logins at the floating addresses. Only Dial may block.
type FloatingAddresses interface {
	// Leader returns the portal group of the leader that the catalog names, or 0.
	Leader() uint16
	// IsLeaving reports whether this node is about to exit.
	IsLeaving() bool
	// IsHome reports whether a portal is at a home address.
	IsHome(portal netip.AddrPort) bool
	// Dial connects to the node with a portal group, as target.Route.Dial does.
	Dial(ctx context.Context, group uint16) (net.Conn, error)
}

var (
	// errRerouted ends a session whose host can reach the volume's next server by logging in again at the same address.
	errRerouted = fmt.Errorf("this node no longer serves the volume: %w", target.ErrRerouted)
	// errAddressLeft ends the connections to an address that this node has given up.
	errAddressLeft = fmt.Errorf("this node no longer has the address: %w", target.ErrMoved)
	// errOtherServer ends a relayed connection that leads to a node which no longer serves the volume.
	errOtherServer = errors.New("another node serves the volume now")
	// errNoServer makes a login at a floating address wait for the next server.
	errNoServer = &target.Refusal{Status: iscsi.LoginUnavailable, Why: target.ErrUnavailable.Why, Temporary: true,
		RetrySoon: true}
	// errTooLate ends a login that has progressed too far to be relayed. The host's next login will be relayed.
	errTooLate = &target.Refusal{Status: iscsi.LoginUnavailable, Why: "its volume has moved during the login",
		Temporary: true, NeedsNewLogin: true}
)

// route is a login that this node relays.
type route struct {
	login target.Login
	to    uint16 // the portal group of the other node
	end   context.CancelCauseFunc
}

// isFloating reports whether a login has come to a floating address.
func (r *Registry) isFloating(l target.Login) bool {
	return l.Group == VirtualGroup && r.cfg.Floating != nil
}

// Route returns how to relay a login at a floating address to the node that has to answer it (see the method
// destination). It returns nil if this node answers the login itself. It implements target.Config.Route.
func (r *Registry) Route(l target.Login) *target.Route {
	if !r.isFloating(l) || l.Discovery || r.isVerifierLogin(l) || IsNodeTarget(l.Target) ||
		strings.EqualFold(l.Target, SourceTarget) {
		return nil
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.lastHosts[l.Portal.Addr()] = l.Remote.Addr()
	to := r.destination(l)
	if to == 0 || to == r.cfg.Group {
		return nil
	}
	valid, end := context.WithCancelCause(context.Background())
	x := &route{login: l, to: to, end: end}
	r.routes[x] = struct{}{}
	answered := r.beginAttempt(r.unserved, l.Portal.Addr())
	return &target.Route{Valid: valid, Answered: func() { answered(true) },
		Dial: func(ctx context.Context) (net.Conn, error) { return r.dial(ctx, l.Portal.Addr(), to) },
		Release: func() {
			answered(false)
			r.mu.Lock()
			defer r.mu.Unlock()
			delete(r.routes, x)
			end(nil)
		}}
}

// destination returns the portal group of the node that has to answer a login at a floating address. For an exported
// volume that is its serving node. In all other cases it is the leader, because the leader holds the I/O of volumes
// that no node serves, serves the mapped LUNs of single-path hosts, and is the only node that may report that a target
// does not exist. The caller holds mu.
func (r *Registry) destination(l target.Login) uint16 {
	w := r.views[viewKey{target: strings.ToLower(l.Target)}]
	switch {
	case w == nil:
		return r.cfg.Floating.Leader()
	case r.anyHere(w):
		return r.cfg.Group
	}
	return cmp.Or(r.servingGroup(w), r.cfg.Floating.Leader())
}

// reroute ends the relays that lead to another node than the catalog says now. The caller holds mu.
func (r *Registry) reroute() {
	for x := range r.routes {
		if r.destination(x.login) != x.to {
			x.end(errOtherServer)
		}
	}
}

// awaitsServer reports whether a login at a floating address has to wait, because its unit would stand by. The caller
// holds mu.
func (r *Registry) awaitsServer(l target.Login, w *view) bool {
	switch {
	case !r.isFloating(l):
		return false
	case w.isExport():
		return !r.anyHere(w)
	}
	return r.cfg.Floating.Leader() != r.cfg.Group || w.paths != PathsNodes && !r.anyHere(w)
}

// findsNextServer reports whether a host whose session is dropped can log in again at once at the same address, and so
// reach the next serving node. It cannot if the virtual address is about to leave this node, too. The caller holds mu.
func (r *Registry) findsNextServer(l target.Login, u *unit) bool {
	return r.isFloating(l) && (l.Relay != "" || r.cfg.Floating.IsHome(l.Portal) || u != nil && r.isElsewhere(u))
}

// Leave ends the sessions and relays of the hosts that are connected to an address of this node, after it has given the
// address up.
func (r *Registry) Leave(a netip.Addr) {
	isThere := func(l target.Login) bool { return r.isFloating(l) && l.Relay == "" && l.Portal.Addr() == a }
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, w := range r.views {
		w.drop(errAddressLeft, isThere)
	}
	for x := range r.routes {
		if isThere(x.login) {
			x.end(errAddressLeft)
		}
	}
}
