package appliance

import (
	"net/netip"

	"github.com/pmsapp/pmsapp/appliance/admin"
	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/appliance/network/links"
	"github.com/pmsapp/pmsapp/appliance/network/linkwatch"
)

// newLinkWatch connects package linkwatch with the node.
func (n *node) newLinkWatch() *linkwatch.Watch {
	own := linkwatch.ProbeAddresses(n.addrs.Cluster, n.addrs.Peers, n.addrs.Portal)
	if n.id.witness {
		own = linkwatch.ProbeAddresses(n.addrs.Cluster, "", "")
	}
	return linkwatch.New(linkwatch.Config{Addresses: own, Witness: n.id.witness, Timeouts: n.cfg.Timeouts.Cluster,
		Cache: n.catalogCache, Electable: n.mayLead, Log: n.log,
		Cables:         func() []netip.Prefix { return n.listenState.get().address.Cables() },
		ClusterListens: func(a netip.AddrPort) bool { return config.Covers(n.cfg.Address.Cluster, a.String()) },
		Changed: func(was, is links.View) {
			n.evacuation.Wake()

			names := admin.NodeNamesIn(n.cluster.State(), n.CachedNodes)
			for _, e := range admin.LinkEvents(names, n.cluster.Self(), was, is) {
				n.events.Add(e)
			}
		}})
}
