package ownaddress

import (
	"net/netip"
	"slices"

	"github.com/pmsapp/pmsapp/appliance/base/catalogcache"
	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/appliance/hosts/vip"
)

// loopbackInterface is the name that Linux gives that interface.
const loopbackInterface = "lo"

// List returns the addresses at which others can reach this machine, in the order in which the node with this
// configuration prefers them for 0.0.0.0 and ::.
func List(c config.Config) ([]netip.Addr, error) {
	all, err := vip.Own()

	var list []netip.Addr
	for _, a := range MeshLast(all, knownPortal(c)) {
		list = append(list, a.Addr())
	}

	return list, err
}

// MeshLast moves the addresses of the loopback interface to the end. The kernel lists them first, but they
// belong to a routed mesh, which not all hosts and nodes reach. The exception is an address that the node has announced
// already, because hosts and firewalls may rely on it.
func MeshLast(all []vip.Address, announced netip.Addr) []vip.Address {
	var ordinary, mesh []vip.Address
	for _, a := range all {
		if a.Interface == loopbackInterface && a.Addr() != announced {
			mesh = append(mesh, a)
		} else {
			ordinary = append(ordinary, a)
		}
	}

	return slices.Concat(ordinary, mesh)
}

// knownPortal returns the address for hosts that the configuration names, or else the one that the node has last
// announced. It is invalid for a new node that leaves the choice to us.
func knownPortal(c config.Config) netip.Addr {
	configured, err := netip.ParseAddrPort(c.Address.Portal)
	if err == nil && !configured.Addr().IsUnspecified() {
		return configured.Addr()
	}

	for _, n := range catalogcache.ReadNodes(c.State) {
		portal, err := netip.ParseAddrPort(n.Portal)
		if n.Name == c.Name && err == nil {
			return portal.Addr()
		}
	}

	return netip.Addr{}
}
