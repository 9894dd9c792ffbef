package luns

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/input"
)

// This file converts source addresses between the forms of the API and of the catalog. Its functions have no side
// effects.

// parseSources returns the source addresses that a request asks for. If the request omits the addresses, it returns the
// present ones, which are in the parameter old.
func parseSources(st *catalog.State, asked api.Addresses, old catalog.SourceAddresses) (f catalog.SourceAddresses,
	err error) {
	switch {
	case asked == nil:
		return old, nil
	case len(asked) == 0:
		return f, api.Errorf(api.ErrInvalid.In("addresses"), "name at least one, or \"any\" to allow all",
			"addresses: the list is empty")
	case slices.Contains(asked, api.AnyAddress) && len(asked) > 1:
		return f, api.Errorf(api.ErrInvalid.In("addresses"), "name either \"any\" or addresses",
			"addresses: \"any\" is not alone")
	case asked[0] == api.AnyAddress:
		return f, nil
	case len(asked) > catalog.MaxSources:
		return f, api.Errorf(api.ErrInvalid.In("addresses"), "name a network or an address group",
			"addresses: there are %d, and at most %d are allowed", len(asked), catalog.MaxSources)
	}
	var networks []string
	for _, s := range asked {
		name, isGroup := strings.CutPrefix(s, api.GroupMark)
		switch {
		case !isGroup:
			networks = append(networks, s)
		case len(st.AddressGroups[name]) == 0 && !slices.Contains(old.Groups, name):
			return f, api.Errorf(api.ErrInvalid.In("addresses"), "pmsapp address-group list shows the groups",
				"addresses: there is no address group %.100q", name)
		default:
			f.Groups = append(f.Groups, name)
		}
	}
	slices.Sort(f.Groups)
	f.Groups = slices.Compact(f.Groups)
	f.Networks, err = parseNetworks(networks)
	return f, err
}

// parseNetworks parses IP addresses and CIDR networks, in the syntax of the export rules of shares. The result is
// sorted, and has no duplicates.
func parseNetworks(all []string) (out []netip.Prefix, err error) {
	for _, s := range all {
		n, err := input.Network(s)
		if err != nil {
			return nil, api.Errorf(api.ErrInvalid.In("addresses"),
				"write it as 192.0.2.7, 192.0.2.0/24 or 2001:db8::/64", "addresses: %.100q: %v", s, err)
		}
		out = append(out, n)
	}
	slices.SortFunc(out, func(a, b netip.Prefix) int {
		return cmp.Or(a.Addr().Compare(b.Addr()), cmp.Compare(a.Bits(), b.Bits()))
	})
	return slices.Compact(out), nil
}

// AddressesOf formats source addresses as the strings of the API: address groups first, then addresses and networks.
// The result is nil if all addresses are allowed.
func AddressesOf(f catalog.SourceAddresses) (out []string) {
	for _, g := range f.Groups {
		out = append(out, api.GroupMark+g)
	}
	for _, n := range f.Networks {
		if n.IsSingleIP() {
			out = append(out, n.Addr().String())
		} else {
			out = append(out, n.String())
		}
	}
	return out
}
