package admin

import (
	"net/netip"
	"slices"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/health"
	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

// shareServers returns the addresses at which clients find shares: the virtual address or, without one, the address of
// each node. At the virtual address the NFS server has the port of the node that leads, so all nodes should have the
// same port.
func shareServers(nodes []catalog.Node, virtual string) []api.ShareServer {
	all := []api.ShareServer{}
	for _, m := range nodes {
		a, err := netip.ParseAddrPort(m.NFS)
		if err != nil {
			continue
		}
		p, err := netip.ParseAddrPort(m.Portmap)
		s := api.ShareServer{Host: a.Addr().String(), Port: a.Port(), Portmap: err == nil && p.Port() == 111}
		if v, err := netip.ParseAddrPort(virtual); err == nil {
			s.Host = v.Addr().String()
		}
		if !slices.Contains(all, s) {
			all = append(all, s)
		}
	}
	return all
}

// outOfReachShare says why clients may fail to mount a share. If no client may use it yet, only one reason is worth a
// warning: no node serves shares, so the admin has more to do than to allow clients.
func outOfReachShare(nodes []catalog.Node, servers []api.ShareServer, exported, virtual bool) []string {
	if !exported && len(servers) > 0 {
		return nil
	}
	return append(warning.Texts(health.ShareWarnings(nodes, virtual)), lonelyMounts(servers, virtual)...)
}

// lonelyMounts warns that a share that is mounted from a node's own address is out of reach while another node leads.
func lonelyMounts(servers []api.ShareServer, virtual bool) []string {
	if virtual || len(servers) < 2 {
		return nil
	}
	return []string{"the cluster has no virtual address (virtual.portal): what is mounted from a node is out of " +
		"reach while another node leads"}
}
