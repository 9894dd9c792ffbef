package shareadmin

import (
	"net"
	"net/netip"
	"slices"
	"strconv"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/health"
	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

// shareServers returns the addresses at which clients find shares: the virtual address or, if the cluster has none, the
// address of each node. At the virtual address the NFS server has the port of the node that leads, so all nodes should
// have the same port. A portmapper is reported for the virtual address only if all NFS nodes run one, because a mount
// has to keep working after a failover to any of them.
func shareServers(nodes []catalog.Node, virtual string) []api.ShareServer {
	all := []api.ShareServer{}
	// A witness serves no share, even if its configuration was copied from a storage node.
	nodes = slices.DeleteFunc(slices.Clone(nodes), func(m catalog.Node) bool { return m.Witness })
	allHavePortmap := !slices.ContainsFunc(nodes, func(m catalog.Node) bool {
		return m.NFS != "" && !health.HasPortmap(m)
	})
	for _, m := range nodes {
		a, err := netip.ParseAddrPort(m.NFS)
		if err != nil {
			continue
		}
		s := api.ShareServer{Host: a.Addr().String(), Port: a.Port(), Portmap: health.HasPortmap(m)}
		if v, err := netip.ParseAddrPort(virtual); err == nil {
			s.Host, s.Portmap = v.Addr().String(), allHavePortmap
		}
		if !slices.Contains(all, s) {
			all = append(all, s)
		}
	}
	return all
}

// sharePath returns the path that clients mount.
func sharePath(v catalog.Volume) string { return "/" + v.Name }

// MountAddresses says how clients mount a share. The list is empty while no client may.
func (b *Backend) MountAddresses(st *catalog.State, v catalog.Volume) []api.MountAddress {
	if len(st.Shares[v.ID].Rules) == 0 {
		return []api.MountAddress{}
	}

	leader := st.Nodes[b.Cluster.Self()].Name

	return mountAddresses(st.NodesByName(), st.VirtualPortal(b.FileVirtual), leader, sharePath(v))
}

// mountAddresses has an entry for each of shareServers. That of the leader comes first, because only it serves shares.
func mountAddresses(nodes []catalog.Node, virtual, leader, path string) []api.MountAddress {
	all := []api.MountAddress{}

	for _, s := range shareServers(nodes, virtual) {
		m := api.MountAddress{Source: s.MountSource(path), Server: s.Host, Path: path, Options: s.MountOptions()}

		at := net.JoinHostPort(s.Host, strconv.Itoa(int(s.Port)))
		if i := slices.IndexFunc(nodes, func(n catalog.Node) bool { return n.NFS == at }); i >= 0 {
			m.Node = nodes[i].Name
		}

		if m.Node == leader {
			all = slices.Insert(all, 0, m)
		} else {
			all = append(all, m)
		}
	}

	return all
}

// mountWarnings says why clients may fail to mount a share. For a share that is not exported yet, it warns only if no
// node serves shares, because an export alone would then not make the share mountable.
func mountWarnings(nodes []catalog.Node, servers []api.ShareServer, exported, virtual bool) []string {
	if !exported && len(servers) > 0 {
		return nil
	}
	return append(warning.Texts(health.ShareWarnings(nodes, virtual)), noVirtualAddressWarning(servers, virtual)...)
}

// noVirtualAddressWarning warns that clients which mount a share from a node's own address cannot reach it while
// another node leads.
func noVirtualAddressWarning(servers []api.ShareServer, virtual bool) []string {
	if virtual || len(servers) < 2 {
		return nil
	}
	return []string{"the cluster has no virtual address (virtual.portal): what is mounted from a node is out of " +
		"reach while another node leads"}
}
