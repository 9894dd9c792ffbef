package config

import (
	"net/netip"
	"slices"

	"github.com/pmsapp/pmsapp/internal/input"
)

// Portals returns the addresses that follow the leader, each with the port for iSCSI: Portal, and then Former if that
// is set. The result is empty if there is no virtual address, or if v.Portal is a host name that has not been resolved.
func (v Virtual) Portals() []netip.AddrPort {
	portal, err := netip.ParseAddrPort(v.Portal)
	if err != nil {
		return nil
	}
	if former, err := netip.ParseAddr(v.Former); err == nil {
		return []netip.AddrPort{portal, netip.AddrPortFrom(former, portal.Port())}
	}
	return []netip.AddrPort{portal}
}

// IsFloating reports whether an address moves with the leadership, and so is not this machine's own.
func (v Virtual) IsFloating(a netip.Addr) bool {
	return slices.ContainsFunc(v.Portals(), func(p netip.AddrPort) bool { return p.Addr() == a })
}

// normalizeFormer drops a port or a prefix from v.Former, which may have been copied from the key virtual.portal.
func (v *Virtual) normalizeFormer() error {
	former, err := input.ParseAddress(v.Former)
	if err != nil {
		return nil // validateFormer reports what is wrong
	}

	portal, err := netip.ParseAddrPort(v.Portal)
	if err == nil {
		err = former.CheckPort(portal.Port())
		if err != nil {
			return invalidKey("virtual.former", "%v", err)
		}
	}

	v.Former = former.IP.String()

	return nil
}

func (v Virtual) validateFormer() error {
	if v.Former == "" {
		return nil
	}
	portal, _ := netip.ParseAddrPort(v.Portal)
	switch a, err := netip.ParseAddr(v.Former); {
	case err != nil || a.IsUnspecified():
		return invalidKey("virtual.former", "%q is no address without a port, as in \"192.168.1.10\"", v.Former)
	case v.Portal == "" || portal.Addr() == a:
		return invalidKey("virtual.former", "it is the old virtual address: name the new one in virtual.portal")
	case v.Interface != "" && !a.Is4():
		return invalidKey("virtual.former", "%s: on an interface the virtual address must be IPv4", a)
	}
	return nil
}
