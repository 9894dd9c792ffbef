package luns

// This file shows admins the same access that connection.go gives to the hosts' scripts.

import (
	"net/netip"
	"reflect"
	"slices"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/hosts/targets"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

// VolumeConnections says how hosts log in to a volume.
func (b *Backend) VolumeConnections(st *catalog.State, v catalog.Volume) []api.LUNConnection {
	return b.connections(st, volumeAccesses(st, v, targets.CommonName(st.Cluster)))
}

// SnapshotConnections says how hosts log in to a snapshot. The list is empty if the snapshot is not exported.
func (b *Backend) SnapshotConnections(st *catalog.State, v catalog.Volume, name string) ([]api.LUNConnection, error) {
	_, x, err := b.DiskSnapshotNamed(v.Name, name)

	return b.connections(st, snapshotAccesses(st, x)), err
}

// connections describes some accesses. Hosts with equal settings share an entry.
func (b *Backend) connections(st *catalog.State, accesses []access) []api.LUNConnection {
	all := []api.LUNConnection{}

	for _, a := range accesses {
		own := b.showAccess(st, a)
		if a.host == "" {
			all = append(all, own)
			continue
		}

		i := slices.IndexFunc(all, func(other api.LUNConnection) bool {
			other.Hosts = nil
			return reflect.DeepEqual(own, other)
		})
		if i < 0 {
			i = len(all)
			all = append(all, own)
		}

		all[i].Hosts = append(all[i].Hosts, a.host)
	}

	return all
}

func (b *Backend) showAccess(st *catalog.State, a access) api.LUNConnection {
	shown := api.LUNConnection{Target: a.lun.Target, LUN: a.lun.Number, Portals: []api.Portal{},
		CHAPUser: a.lun.CHAPUser, MutualUser: a.lun.MutualUser}

	virtual := st.VirtualPortal(b.FileVirtual)
	for _, address := range b.hostPortals(st, a.paths) {
		shown.Portals = append(shown.Portals, api.Portal{Address: address, Node: nodeAtPortal(st, address)})

		if address == virtual {
			shown.HomePortals = homePortals(st, virtual)
		}
	}

	if len(shown.Portals) > 1 {
		shown.Advice = portalAdvice(a.paths)
	}

	return shown
}

// nodeAtPortal returns the name of the node whose own portal this is, or "".
func nodeAtPortal(st *catalog.State, address string) string {
	for _, n := range st.Nodes {
		if n.Portal == address {
			return n.Name
		}
	}

	return ""
}

// homePortals returns each node's home address as a portal, with the same port as the virtual address.
func homePortals(st *catalog.State, virtual string) (all []api.Portal) {
	at, err := netip.ParseAddrPort(virtual)
	if err != nil {
		return nil
	}

	for _, n := range st.NodesByName() {
		if home, has := st.HomeOf(n.ID); has {
			all = append(all, api.Portal{Address: netip.AddrPortFrom(home.Address, at.Port()).String(), Node: n.Name})
		}
	}

	return all
}

// portalAdvice says how a host uses the portals of several nodes.
func portalAdvice(paths string) string {
	switch paths {
	case catalog.PathsRedirect:
		return "Log in at one of these portals, without multipath. It redirects the host to the serving node."
	case catalog.PathsNodes:
		return "Log in at all these portals, with multipath."
	default:
		return "The cluster has no virtual address, so log in at all these portals, with multipath. " +
			"For a host without multipath, set a virtual address first."
	}
}
