package vip

import (
	"errors"
	"net/netip"
	"testing"
	"time"
)

// TestFind: which addresses of a host were added by a Holder, and which cannot be the virtual address.
func TestFind(t *testing.T) {
	at := func(iface, prefix string, left time.Duration) hostAddr {
		return hostAddr{Prefix: netip.MustParsePrefix(prefix), iface: iface, left: left}
	}
	own := at("eth0", "192.0.2.1/24", 0)
	for _, c := range []struct {
		name, addr string
		have       []hostAddr
		want       place
		err        error
	}{
		{"free", "192.0.2.7", []hostAddr{own}, place{near: true, others: true}, nil},
		{"no address of the host's", "192.0.2.7", []hostAddr{at("eth1", "192.0.2.1/24", 0)}, place{}, nil},
		{"another network", "198.51.100.7", []hostAddr{own}, place{others: true}, nil},
		{"there", "192.0.2.7", []hostAddr{own, at("eth0", "192.0.2.7/32", time.Second)},
			place{there: true, near: true, others: true}, nil},
		{"of an earlier version", "192.0.2.7", []hostAddr{own, at("eth0", "192.0.2.7/24", time.Second)},
			place{former: []hostAddr{at("eth0", "192.0.2.7/24", time.Second)}, near: true, others: true}, nil},
		{"fixed", "192.0.2.1", []hostAddr{own}, place{}, ErrOwn},
		{"a lease", "192.0.2.7", []hostAddr{at("eth0", "192.0.2.7/24", time.Hour)}, place{}, ErrOwn},
		{"a fixed /32", "192.0.2.7", []hostAddr{at("eth0", "192.0.2.7/32", 0)}, place{}, ErrOwn},
		{"of another interface", "192.0.2.7", []hostAddr{at("lo", "192.0.2.7/32", 0)}, place{}, ErrOwn},
		{"the network", "192.0.2.0", []hostAddr{own}, place{}, ErrNoHost},
		{"broadcast", "192.0.2.255", []hostAddr{own}, place{}, ErrNoHost},
		{"in the middle of a larger one", "10.0.1.255", []hostAddr{at("eth0", "10.0.0.1/22", 0)},
			place{near: true, others: true}, nil},
		{"broadcast by the prefix", "192.0.2.255", nil, place{}, ErrNoHost},
		{"one of two", "192.0.2.2", []hostAddr{at("eth0", "192.0.2.3/31", 0)}, place{near: true, others: true}, nil},
	} {
		t.Run(c.name, func(t *testing.T) {
			got, err := find(Config{Addr: netip.MustParseAddr(c.addr), Prefix: 24, Interface: "eth0",
				Lifetime: 5 * time.Second}, c.have)
			if !errors.Is(err, c.err) || c.err == nil &&
				(got.there != c.want.there || len(got.former) != len(c.want.former) ||
					got.near != c.want.near || got.others != c.want.others) {
				t.Errorf("%+v, %v", got, err)
			}
		})
	}
}
