package config

import (
	"fmt"
	"net/netip"
	"slices"
)

// This file decides which of a node's listening addresses share a socket, and which ones exclude each other.

// Covers reports whether a socket that listens at one address also accepts connections to addr. A socket at 0.0.0.0 or
// :: accepts both IP families. For port 0 the system chooses a port, so such a socket covers nothing.
func Covers(listen, addr string) bool {
	l, listenErr := netip.ParseAddrPort(listen)
	a, addrErr := netip.ParseAddrPort(addr)
	if listenErr != nil || addrErr != nil || l.Port() != a.Port() || l.Port() == 0 {
		return false
	}

	return l.Addr().IsUnspecified() || l.Addr().Unmap() == a.Addr().Unmap()
}

// Listener is an address at which a node accepts TCP connections.
type Listener struct {
	Key  string // the configuration key from which the address follows
	Addr string
}

// Portals returns the iSCSI listeners of a node. Hosts and other nodes share one if its address covers the other's.
func (a Address) Portals() []Listener {
	hosts := Listener{"address.portal", a.Portal}
	peers := Listener{"address.peer_portal", a.Peers()}

	switch {
	case peers.Addr == hosts.Addr || Covers(hosts.Addr, peers.Addr):
		return []Listener{hosts}
	case Covers(peers.Addr, hosts.Addr):
		return []Listener{peers}
	}

	return []Listener{hosts, peers}
}

// CoversPortal reports whether one of the node's iSCSI listeners accepts connections to addr.
func (a Address) CoversPortal(addr string) bool {
	return slices.ContainsFunc(a.Portals(), func(l Listener) bool { return Covers(l.Addr, addr) })
}

// Overlap is a pair of listeners of different services, of which only the first can be opened.
type Overlap struct{ First, Second Listener }

func (o Overlap) String() string {
	return fmt.Sprintf("%s overlaps %s, which %s needs", o.Second.Addr, o.First.Addr, o.First.Key)
}

// service is a protocol with all its listeners. These never exclude each other, because they can share a socket.
type service struct {
	own      []Listener // the node cannot start without these
	optional []Listener
}

func (s service) listeners() []Listener { return slices.Concat(s.own, s.optional) }

// services lists where each protocol listens. That includes the addresses that follow from other keys: the cluster's
// port on direct cables, and the ports of the API and of NFS at the virtual addresses.
func (c *Config) services() []service {
	var cables, floating []netip.Addr
	for _, cable := range c.Address.Cables() {
		cables = append(cables, cable.Addr())
	}

	var virtual []Listener
	for _, portal := range c.Virtual.Portals() {
		floating = append(floating, portal.Addr())
		virtual = append(virtual, Listener{"virtual.portal", portal.String()})
	}

	cluster := Listener{"address.cluster", c.Address.Cluster}
	api := Listener{"address.api", c.Address.API}
	nfs := Listener{"address.nfs", c.Address.NFS}
	portmap := Listener{"address.portmap", c.Address.Portmap}

	return []service{
		{own: []Listener{cluster}, optional: cluster.alsoAt(cables)},
		{own: []Listener{api}, optional: api.alsoAt(floating)},
		{own: []Listener{nfs}, optional: nfs.alsoAt(floating)},
		{own: c.Address.Portals(), optional: virtual},
		{optional: append([]Listener{portmap}, portmap.alsoAt(floating)...)},
	}
}

// alsoAt returns listeners with the port of l at other addresses.
func (l Listener) alsoAt(addresses []netip.Addr) (all []Listener) {
	own, err := netip.ParseAddrPort(l.Addr)
	if err != nil {
		return nil
	}

	for _, a := range addresses {
		all = append(all, Listener{l.Key, netip.AddrPortFrom(a, own.Port()).String()})
	}

	return all
}

// Overlaps returns the listeners that exclude each other, with one entry for each pair of keys. Host names must have
// been resolved.
func (c *Config) Overlaps() []Overlap { return c.overlapsAmong(service.listeners) }

// validateListeners refuses the overlaps with which the node cannot start. With the others it starts but lacks a
// service, which pmsapp check reports.
func (c *Config) validateListeners() error {
	fatal := c.overlapsAmong(func(s service) []Listener { return s.own })
	if len(fatal) == 0 {
		return nil
	}

	return invalidKey(fatal[0].Second.Key, "%v: choose another port", fatal[0])
}

func (c *Config) overlapsAmong(listenersOf func(service) []Listener) (all []Overlap) {
	var earlier []Listener
	isReported := map[[2]string]bool{}

	for _, s := range c.services() {
		for _, second := range listenersOf(s) {
			for _, first := range earlier {
				keys := [2]string{first.Key, second.Key}
				if !isReported[keys] && (Covers(first.Addr, second.Addr) || Covers(second.Addr, first.Addr)) {
					isReported[keys] = true
					all = append(all, Overlap{first, second})
				}
			}
		}

		earlier = append(earlier, listenersOf(s)...)
	}

	return all
}
