package appliance

import (
	"context"
	"fmt"
	"net"
	"net/netip"

	"github.com/pmsapp/pmsapp/appliance/hosts/homeaddress"
	"github.com/pmsapp/pmsapp/appliance/hosts/targets"
	"github.com/pmsapp/pmsapp/appliance/hosts/vip"
	"github.com/pmsapp/pmsapp/appliance/hosts/virtualaddress"
	"github.com/pmsapp/pmsapp/appliance/network/linkwatch"
	"github.com/pmsapp/pmsapp/cluster"
	"github.com/pmsapp/pmsapp/internal/iscsitls"
	"github.com/pmsapp/pmsapp/target"
)

// This file connects the node with the floating addresses: the relays of package targets, and package homeaddress.

// floatingAddresses implements targets.FloatingAddresses. It tells the iSCSI targets which addresses are home addresses
// and which node leads, and opens the connections for relays.
type floatingAddresses struct {
	cluster   *cluster.Cluster
	links     *linkwatch.Watch
	isLeaving func() bool
}

func (n *node) floatingAddresses() floatingAddresses {
	return floatingAddresses{cluster: n.cluster, links: n.links, isLeaving: n.isLeaving}
}

func (a floatingAddresses) IsLeaving() bool { return a.isLeaving() }

func (a floatingAddresses) Leader() uint16 {
	st := a.cluster.State()
	return st.Nodes[st.Leader].Group
}

func (a floatingAddresses) IsHome(portal netip.AddrPort) bool {
	_, is := a.cluster.State().HomeAt(portal.Addr())
	return is
}

// Dial connects to the storage node that has the given portal group. It always uses TLS, because this node's
// certificate is what authorizes it to relay a host's connection to another node.
func (a floatingAddresses) Dial(ctx context.Context, group uint16) (net.Conn, error) {
	for _, o := range a.cluster.State().Nodes {
		if o.Group != group || o.Witness {
			continue
		}
		cfg, err := a.cluster.ReplicaClientTLS(o.ID)
		if err != nil {
			return nil, err
		}
		socket, err := a.links.Router.DialReplicas(ctx, o.Address, o.PeerPortal)
		if err != nil {
			return nil, err
		}
		c, err := iscsitls.Client(ctx, socket, cfg)
		if err != nil {
			socket.Close()
			return nil, err
		}
		return c, nil
	}
	return nil, fmt.Errorf("no node of the catalog has the portal group %d", group)
}

// homeAddressTargets implements homeaddress.Targets. It gives the manager of the home addresses access to this node's
// iSCSI targets.
type homeAddressTargets struct {
	*targets.Registry
	server *target.Server
}

// Leave ends all connections to an address that this node has given up. It ends the logins in progress first, so that
// none of them becomes a session or a relay afterwards.
func (p homeAddressTargets) Leave(a netip.Addr) {
	p.server.EndLogins(a)
	p.Registry.Leave(a)
}

// newVirtualAddresses creates the manager of the virtual address.
func (n *node) newVirtualAddresses() *virtualaddress.Manager {
	return virtualaddress.New(virtualaddress.Config{Cluster: n.cluster, File: n.cfg.Virtual, Guardian: n.guardian,
		Clients: &n.vipClients, Services: n.virtualServices, Prepare: n.prepareVirtual,
		Leave: homeAddressTargets{n.targets, n.target}.Leave, Log: n.log})
}

// newHomeAddresses creates the manager of the home addresses.
func (n *node) newHomeAddresses() *homeaddress.Manager {
	cfg := homeaddress.Config{Cluster: n.cluster, Call: n.forwarder.Call, Spread: n.broadcastCommit,
		Targets: homeAddressTargets{n.targets, n.target},
		Events:  n.events, IsLeaving: n.isLeaving, StepsDown: n.links.StepsDown, IsPartitioned: n.links.IsPartitioned,
		MayBePartitioned: n.links.MayBePartitioned, DiagnoseStall: n.links.DiagnoseStall,
		StoresCatalog: n.storesCatalog, Log: n.log}
	cfg.Virtual = n.virtual.Portals
	cfg.Services = func(a netip.AddrPort) []vip.Service { return n.withPacketLimit(n.portalServices(a)) }

	guardian := n.guardian.ForHome()
	cfg.Network = func() vip.Config {
		network := n.virtual.Network()
		network.Guardian = guardian

		return network
	}

	return homeaddress.New(cfg)
}
