package catalog

import "net/netip"

// MaxLinks is how many addresses on direct cables a node may have.
const MaxLinks = 8

// Cables returns the node's addresses on direct cables.
func (n Node) Cables() (all []netip.Prefix) {
	for _, text := range n.Links {
		if p, err := netip.ParsePrefix(text); err == nil {
			all = append(all, p)
		}
	}
	return all
}

// Recordable returns a node's description without the fields that the cluster's catalog version does not support yet.
func (s *State) Recordable(n Node) Node {
	if len(n.Links) == 0 || s.MayWrite(LinksSince) != nil {
		n.Links = nil
	}
	return n
}

func checkLinks(n Node) error {
	if len(n.Links) > MaxLinks || len(n.Cables()) != len(n.Links) {
		return invalid("node %s: its links must be at most %d addresses, each with a prefix length", n.Name, MaxLinks)
	}
	return nil
}

// linksMinVersion returns LinksSince if the command is a PutNode with addresses on direct cables, and otherwise 0.
func linksMinVersion(b Body) int {
	if put, ok := b.(PutNode); ok && len(put.Node.Links) > 0 {
		return LinksSince
	}
	return firstVersion
}
