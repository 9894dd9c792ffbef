package targets

import (
	"net/netip"
	"slices"

	"github.com/pmsapp/pmsapp/internal/iscsi"
	"github.com/pmsapp/pmsapp/target"
	"github.com/pmsapp/pmsapp/target/scsi"
)

// Paths says by which portals a host reaches its LUNs. docs/adr/login-redirection.md says which value suits which
// hosts.
type Paths string

const (
	// PathsVirtual, the default: the host uses only the virtual address, which follows the leader. In a cluster without
	// a virtual address, discovery reports the portals of all nodes, as for PathsNodes.
	PathsVirtual Paths = "virtual"
	// PathsNodes: the host uses the portals of all nodes. It needs multipath, and chooses the path by ALUA.
	PathsNodes Paths = "nodes"
	// PathsRedirect: the host uses the portal of any node, and a login at a node that does not serve the volume is
	// redirected to the one that does. This is for hosts without multipath in networks that allow no virtual address.
	PathsRedirect Paths = "redirect"
)

// PrefersVirtual reports whether the host uses the virtual address and no other portal, if the cluster has one. All
// other hosts use only the nodes' own portals.
func (p Paths) PrefersVirtual() bool { return p == "" || p == PathsVirtual }

// portals returns the portals that discovery reports to a host. The parameter own is this node's portal group, and the
// parameter `found` is the portal at which the host has sent the discovery request. That portal is reported for this
// node, because the node's other addresses may be in networks that the host does not reach. Its IP address also
// replaces the wildcard address (0.0.0.0) in other portals.
func (p Paths) portals(all []target.Portal, own uint16, found target.Portal) (out []target.Portal) {
	virtual := false
	for _, o := range all {
		virtual = virtual || o.Group == VirtualGroup
	}
	virtual = virtual && p.PrefersVirtual()
	for _, o := range all {
		if (o.Group == VirtualGroup) != virtual {
			continue
		}
		switch {
		case o.Group == own && found.Group == own && isRoutable(found.Addr.Addr()):
			o.Addr = found.Addr
		case o.Addr.Addr().IsUnspecified():
			o.Addr = netip.AddrPortFrom(found.Addr.Addr(), o.Addr.Port())
		}
		out = append(out, o)
	}
	return out
}

// isRoutable reports whether an address is usable from other machines, which loopback and link-local addresses are not.
// That matters because a host may store a discovered address, and pass it on to other hosts.
func isRoutable(a netip.Addr) bool { return a.IsValid() && !a.IsLoopback() && !a.IsLinkLocalUnicast() }

// redirectTarget returns the portal to which a login is redirected: that of the serving node, whose port group is the
// argument `access`. The result ok is false unless p is PathsRedirect. It is also false if the login came to the
// virtual address, if no node or this node serves the volume, or if the other node's address is not known.
func (p Paths) redirectTarget(all []target.Portal, l target.Login, own, access uint16) (to netip.AddrPort, ok bool) {
	if p != PathsRedirect || l.Group == VirtualGroup || access == 0 || access == own {
		return to, false
	}
	for _, o := range all {
		if o.Group == access && o.Addr.IsValid() && !o.Addr.Addr().IsUnspecified() && o.Addr != l.Portal {
			return o.Addr, true
		}
	}
	return to, false
}

// redirectRefusal returns the refusal that redirects an initiator to another address for now (RFC 7143 11.13.5, 13.8).
func redirectRefusal(a netip.AddrPort) *target.Refusal {
	return &target.Refusal{Status: iscsi.LoginMovedTemporarily, Why: "another node serves it: " + a.String(),
		Keys: []iscsi.Pair{{Key: iscsi.KeyTargetAddress, Value: a.String()}}}
}

// belongsElsewhere returns a function that reports whether a session of the view should be at another node. The caller
// holds mu.
func (r *Registry) belongsElsewhere(w *view) func(l target.Login) bool {
	if w.paths != PathsRedirect || r.anyHere(w) {
		return func(target.Login) bool { return false }
	}
	all, holder := r.cfg.Portals(), r.holdingGroup(w)
	return func(l target.Login) bool {
		_, ok := w.paths.redirectTarget(all, l, r.cfg.Group, holder)
		return ok
	}
}

// anyHere reports whether this node serves one of the volumes of a view, or holds its I/O. The caller holds mu.
func (r *Registry) anyHere(w *view) bool {
	return slices.ContainsFunc(w.luns, func(l HostLUN) bool { return r.isHere(l.Volume) })
}

// allHere reports whether this node serves all volumes of a view, or holds their I/O. The caller holds mu.
func (r *Registry) allHere(w *view) bool {
	return !slices.ContainsFunc(w.luns, func(l HostLUN) bool { return !r.isHere(l.Volume) })
}

// hasOtherPortals reports whether the cluster has another storage node, to which a host may have a path, too.
func (r *Registry) hasOtherPortals() bool {
	return slices.ContainsFunc(r.cfg.Portals(), func(p target.Portal) bool {
		return p.Group != r.cfg.Group && p.Group != VirtualGroup
	})
}

// holdingGroup returns the port group of the node that serves all volumes of a view. If no single node does, it returns
// the active port group of the view's first volume. While no node serves that volume, this is the group of the leader,
// which holds the I/O. It returns 0 if no node's group is active. The caller holds mu.
func (r *Registry) holdingGroup(w *view) uint16 {
	access := r.servingGroup(w)
	if access != 0 || r.cfg.Peers.Groups == nil || len(w.luns) == 0 {
		return access
	}
	for _, g := range r.cfg.Peers.Groups(w.luns[0].Volume) {
		if g.Access == scsi.ActiveOptimized && g.ID != VirtualGroup {
			return g.ID
		}
	}
	return 0
}

// servingGroup returns the port group of the node that serves all volumes of a view. It returns 0 if some volume is not
// served, or if the volumes have different servers. The caller holds mu.
func (r *Registry) servingGroup(w *view) (group uint16) {
	for i, l := range w.luns {
		u := r.units[l.Volume]
		if u == nil || u.Access == 0 || i > 0 && u.Access != group {
			return 0
		}
		group = u.Access
	}
	return group
}

// checkRightNode returns nil if a login may proceed at this node. Otherwise it returns a redirection to the node that
// serves the view's volumes, or a temporary refusal. A multipath host may log in at any node. A single-path host may
// not, because it would treat a standby unit as a failed disk. The caller holds mu.
func (r *Registry) checkRightNode(l target.Login, w *view) error {
	switch {
	case r.awaitsServer(l, w):
		return errNoServer
	case w.paths == PathsNodes:
		return nil
	case l.Group == VirtualGroup: // the address comes to this node only when all its units take commands
		if r.anyHere(w) {
			return nil
		}
	case w.paths != PathsRedirect && r.hasOtherPortals(), r.allHere(w):
		return nil
	}
	if to, ok := w.paths.redirectTarget(r.cfg.Portals(), l, r.cfg.Group, r.holdingGroup(w)); ok {
		r.noteRedirect(l)
		return redirectRefusal(to)
	}
	if r.cfg.Peers.Groups == nil { // there are no other nodes
		return nil
	}
	return target.ErrUnavailable
}
