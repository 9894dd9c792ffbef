package ownaddress

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/appliance/base"
	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/appliance/hosts/vip"
)

// errAddressChanged stops a node whose machine has a new address. The service manager starts the node again, and it
// uses the new address then.
type errAddressChanged struct{ from, to netip.Addr }

func (e errAddressChanged) Error() string {
	return fmt.Sprintf("this machine's address has changed from %v to %v, by DHCP or by hand: the node has to "+
		"restart to notify the others", e.from, e.to)
}

// WatchLoop stops the node if the address that it has advertised is gone, and the same network card has another one in
// its place. An address that is missing only for a moment changes nothing.
func WatchLoop(cfg config.Config, own Addresses, fail func(error)) base.Loop {
	advertised, err := netip.ParseAddrPort(own.Cluster)
	listen, _ := netip.ParseAddrPort(cfg.Address.Cluster)
	isChosen := err == nil && listen.Addr().IsUnspecified() // otherwise the configuration names the address
	const every, certain = 5 * time.Second, 2
	card, last, seen := "", netip.Addr{}, 0
	step := func(context.Context) error {
		cards, err := interfaceAddresses()
		if on := interfaceWith(cards, advertised.Addr()); on != "" {
			card, seen = on, 0
		} else if to := replacementAddress(cards[card], advertised.Addr(), cfg); err == nil && to.IsValid() {
			if to != last {
				last, seen = to, 0
			}
			if seen++; seen == certain {
				fail(errAddressChanged{advertised.Addr(), to})
			}
		}
		return err
	}
	return base.Loop{Name: "own-address", Every: every, AtOnce: true, Step: step,
		While: func() bool { return isChosen }}
}

// replacementAddress returns the address that has taken the place of a former one on a network card. It is of the same
// family (IPv4 or IPv6), and not the virtual address. The result is invalid if there is none.
func replacementAddress(has []netip.Addr, former netip.Addr, c config.Config) netip.Addr {
	for _, a := range has {
		if a.Is4() == former.Is4() && !c.Virtual.IsFloating(a) {
			return a
		}
	}
	return netip.Addr{}
}

// interfaceWith returns the name of the network card that has an address, or "".
func interfaceWith(cards map[string][]netip.Addr, addr netip.Addr) string {
	for card, all := range cards {
		if slices.Contains(all, addr) {
			return card
		}
	}
	return ""
}

// interfaceAddresses returns the machine's own addresses by their network cards.
func interfaceAddresses() (map[string][]netip.Addr, error) {
	all, err := vip.Own()
	out := map[string][]netip.Addr{}
	for _, a := range all {
		out[a.Interface] = append(out[a.Interface], a.Addr())
	}
	return out, err
}
