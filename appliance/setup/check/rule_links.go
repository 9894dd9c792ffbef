package check

import (
	"net/netip"
	"slices"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/network/links"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

// checkLinks finds the entries of address.links that cannot be used. The cluster itself warns of a cable that is down.
func (f Facts) checkLinks() (out []Finding) {
	const key = "address.links"
	cables := f.Config.Address.Cables()
	for _, p := range cables {
		if p.Addr().IsGlobalUnicast() && !slices.Contains(f.Own, p.Addr().String()) {
			out = append(out, newFinding(Warning, key, "give it to the interface of the cable, or correct it",
				"%s is not an address of this machine, which has %s", p.Addr(), orNone(strings.Join(f.Own, ", "))))
		}
	}
	if f.Status == nil {
		return out
	}
	nodes := f.Status.Nodes
	self := slices.IndexFunc(nodes, func(n api.Node) bool { return n.Name == f.Config.Name && n.Address != "" })
	if self >= 0 && f.Runs && !slices.Equal(nodes[self].Links, f.Config.Address.Links) {
		return append(out, newFinding(Warning, key, "restart the node",
			"the file says %s, and the cluster knows %s", orNone(strings.Join(f.Config.Address.Links, ", ")),
			orNone(strings.Join(nodes[self].Links, ", "))))
	}
	for _, p := range cables {
		faces := func(n api.Node) bool {
			return slices.ContainsFunc(catalog.Node{Links: n.Links}.Cables(),
				func(q netip.Prefix) bool { return links.AreCableEnds(p, q) })
		}
		if self >= 0 && !slices.ContainsFunc(nodes, faces) {
			out = append(out, newFinding(Warning, key, "name the other end in address.links of its node",
				"the cable at %s is not used, because no other node has a link in this subnet", p))
		}
	}
	return out
}
