package admin

import (
	"context"
	"net"
	"net/netip"

	"github.com/pmsapp/pmsapp/appliance/api"
)

// Meet implements api.Backend.
func (b *Backend) Meet(ctx context.Context, m api.Meeting) error {
	me := b.Cluster.State().Nodes[b.Cluster.Self()].Address
	if me == "" && len(b.Cluster.LookedFor()) > 0 { // this node has just started, and no leader has told it the catalog
		me = b.Cluster.LookedFor()[0]
	}
	_, port, err := net.SplitHostPort(me)
	if err != nil {
		return api.Errorf(api.ErrConflict, "it has the address of the first one from its join token",
			"this node has never met another one")
	}
	var addrs []string
	for _, a := range m.Addresses {
		if ip, err := netip.ParseAddr(a); err == nil {
			// All nodes have the same port, unless the configuration says otherwise.
			a = net.JoinHostPort(ip.String(), port)
		}
		if _, err := netip.ParseAddrPort(a); err != nil {
			return api.Errorf(api.ErrInvalid, "write an address, as in 192.168.1.12", "%q is no address", a)
		}
		addrs = append(addrs, a)
	}
	if len(addrs) == 0 {
		return api.Errorf(api.ErrInvalid, "name the new address of each node that is missing", "no address was given")
	}
	if err := b.Cluster.Meet(ctx, addrs); err != nil {
		return api.Errorf(api.ErrConflict, "look up the node's address on its console, and whether pmsapp runs there",
			"%v", err)
	}
	return nil
}
