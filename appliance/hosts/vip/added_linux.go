package vip

import (
	"net/netip"
	"time"

	"github.com/vishvananda/netlink"
)

// Added returns the addresses that a Holder has added to an interface, perhaps in a process that has died. Each is a
// network of its own, and has at most this lifetime left. It returns none if the interface cannot be read.
func Added(iface string, lifetime time.Duration) (added []netip.Addr) {
	for _, a := range addressesOf(iface) {
		if ip, ok := netip.AddrFromSlice(a.IP.To4()); ok && prefixLength(a) == ip.BitLen() &&
			int64(a.ValidLft) <= int64(lifetime.Seconds()) {
			added = append(added, ip)
		}
	}
	return added
}

// Network returns the network of the interface in which an address is. It returns false if there is none.
func Network(iface string, of netip.Addr) (netip.Prefix, bool) {
	for _, a := range addressesOf(iface) {
		ip, _ := netip.AddrFromSlice(a.IP.To4())
		if p := netip.PrefixFrom(ip, prefixLength(a)); p.Contains(of) && !p.IsSingleIP() {
			return p.Masked(), true
		}
	}
	return netip.Prefix{}, false
}

func addressesOf(iface string) []netlink.Addr {
	if iface == "" {
		return nil
	}
	link, err := netlink.LinkByName(iface)
	if err != nil {
		return nil
	}
	all, _ := netlink.AddrList(link, netlink.FAMILY_V4) // what it has read before an error is better than nothing
	return all
}

func prefixLength(a netlink.Addr) int {
	bits, _ := a.Mask.Size()
	return bits
}
