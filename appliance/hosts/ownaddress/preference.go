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
func List(c config.Config) ([]vip.Address, error) {
	all, err := vip.Own()

	for _, n := range catalogcache.Read(c.State).Nodes {
		if n.Name == c.Name && hasChosenMesh(c.Address, n, all) {
			return all, err
		}
	}

	return MeshLast(all), err
}

// MeshLast moves the addresses of the loopback interface to the end. The kernel lists them first, but they belong to a
// routed mesh, which not all hosts and nodes reach.
func MeshLast(all []vip.Address) []vip.Address {
	var ordinary, mesh []vip.Address
	for _, a := range all {
		if a.Interface == loopbackInterface {
			mesh = append(mesh, a)
		} else {
			ordinary = append(ordinary, a)
		}
	}

	return slices.Concat(ordinary, mesh)
}

// hasChosenMesh reports whether a node may have announced an address of the loopback interface for a wildcard. It then
// keeps the kernel's order, because hosts and firewalls may rely on that address.
func hasChosenMesh(configured config.Address, announced catalogcache.Node, own []vip.Address) bool {
	if announced.Address == "" {
		return true // The last release that ran here has always taken the kernel's order.
	}

	isChosen := func(listen, result string) bool {
		wildcard, _ := netip.ParseAddrPort(listen)
		chosen, _ := netip.ParseAddrPort(result)

		return wildcard.Addr().IsUnspecified() && slices.ContainsFunc(own, func(a vip.Address) bool {
			return a.Interface == loopbackInterface && a.Addr() == chosen.Addr()
		})
	}

	return isChosen(configured.Cluster, announced.Address) || isChosen(configured.Portal, announced.Portal) ||
		isChosen(configured.Peers(), announced.PeerPortal)
}
