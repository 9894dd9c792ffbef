// Package ownaddress chooses the addresses that a node advertises to hosts and to other nodes, resolves the host names
// in its configuration, and notices when the machine's address changes. The start, init, join and pmsapp check use it.
package ownaddress

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"

	"github.com/pmsapp/pmsapp/appliance/config"
)

// Addresses are the addresses (host:port) at which others reach this node.
type Addresses struct{ Cluster, API, Portal, Peers, NFS, Portmap string }

// Error reports that no address can be advertised for a configuration key, such as address.portal.
type Error struct {
	Key string
	Err error
}

func (e Error) Error() string { return e.Key + ": " + e.Err.Error() }
func (e Error) Unwrap() error { return e.Err }

var errNoAddress = errors.New("this machine has no address besides its loopback")

// Advertise turns the addresses on which the node listens into addresses that others can connect to. It replaces
// 0.0.0.0 and :: by an address of this machine, and a name by its address.
func Advertise(c config.Config) (Addresses, error) {
	c, _, err := c.Resolve(context.Background(), net.DefaultResolver)
	if err != nil {
		return Addresses{}, err
	}
	all, listed := List(c)
	var own []netip.Addr
	for _, a := range all {
		own = append(own, a.Addr())
	}
	a, err := advertiseFrom(c, own)
	if err != nil {
		return a, errors.Join(err, listed)
	}
	return a, nil
}

// Check returns an Error if a node would not start on a machine whose addresses are those in `own`. The host names in c
// must already be resolved.
func Check(c config.Config, own []netip.Addr) error {
	_, err := advertiseFrom(c, own)
	return err
}

func advertiseFrom(c config.Config, own []netip.Addr) (a Addresses, err error) {
	for _, f := range []struct {
		key, listen string
		out         *string
	}{{"address.cluster", c.Address.Cluster, &a.Cluster}, {"address.portal", c.Address.Portal, &a.Portal},
		{"address.peer_portal", c.Address.Peers(), &a.Peers}, {"address.api", c.Address.API, &a.API},
		{"address.nfs", c.Address.NFS, &a.NFS}, {"address.portmap", c.Address.Portmap, &a.Portmap}} {
		if f.listen == "" {
			continue // only address.nfs and address.portmap may be empty: the node does not offer that service
		}
		ap, err := netip.ParseAddrPort(f.listen)
		if err == nil && ap.Addr().IsUnspecified() {
			ap, err = a.replaceWildcard(ap, c, own)
		}
		if err != nil {
			return a, Error{f.key, err}
		}
		*f.out = ap.String()
	}
	return a, nil
}

// replaceWildcard returns the address that is advertised for 0.0.0.0 or ::. The receiver has the addresses that were
// chosen so far. If the machine has no address of the wildcard's IP family, the result is an error. The other family is
// not used instead, because a dual-stack machine that is booting may merely not have its IPv4 address yet. There is one
// exception. If address.cluster and address.portal are both IPv6, other services at 0.0.0.0 advertise the portal's
// address, because their sockets accept both families.
func (a Addresses) replaceWildcard(all netip.AddrPort, c config.Config, own []netip.Addr) (netip.AddrPort, error) {
	four := all.Addr().Is4()
	if choices := Candidates(own, four, c); len(choices) > 0 {
		return netip.AddrPortFrom(choices[0], all.Port()), nil
	}
	others := Candidates(own, !four, c)
	if len(others) == 0 {
		return all, fmt.Errorf("%w: connect it, or name the address that the other nodes reach", errNoAddress)
	}
	cluster, _ := netip.ParseAddrPort(a.Cluster)
	if portal, _ := netip.ParseAddrPort(a.Portal); cluster.Addr().Is6() && portal.Addr().Is6() && four {
		return netip.AddrPortFrom(portal.Addr(), all.Port()), nil
	}
	family := map[bool]string{true: "IPv4", false: "IPv6"}
	return all, fmt.Errorf("%s stands for an %s address, and this machine has only %s: write \"%s\"", all.Addr(),
		family[four], family[!four], netip.AddrPortFrom(others[0], all.Port()))
}

// Candidates returns the addresses of one family that can be advertised for 0.0.0.0 or ::. The node uses the first of
// them. Addresses on direct cables are candidates only if there is no other address. The same holds for the virtual
// address, if an admin has configured it on the machine.
func Candidates(own []netip.Addr, four bool, c config.Config) []netip.Addr {
	var ordinary, onCables, virtual []netip.Addr
	for _, a := range own {
		switch {
		case a.Is4() != four || !a.IsGlobalUnicast():
		case c.Virtual.IsFloating(a):
			virtual = append(virtual, a)
		case slices.ContainsFunc(c.Address.Cables(), func(p netip.Prefix) bool { return p.Addr() == a }):
			onCables = append(onCables, a)
		default:
			ordinary = append(ordinary, a)
		}
	}
	if len(ordinary) > 0 {
		return ordinary
	}
	return append(onCables, virtual...)
}
