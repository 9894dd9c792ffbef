package vip

import (
	"errors"
	"fmt"
	"net/netip"
	"time"
)

// These are the reasons why the address cannot be taken. Trying again at once does not help.
var (
	// ErrOwn is returned if the address is one of this host's own.
	ErrOwn = errors.New("it is this host's own address: [virtual] needs one that no host has")
	// ErrNoHost is returned if the address is that of a network, or a broadcast address.
	ErrNoHost = errors.New("no host can have it")
	// ErrTaken is returned while another host answers for the address.
	ErrTaken = errors.New("another host has it")
	// ErrOutside is returned by Check if the address is in none of the interface's networks. Hold takes it all the
	// same.
	ErrOutside = errors.New("it is outside the networks of its interface")
)

// hostAddr is an address of this host, with its network.
type hostAddr struct {
	netip.Prefix
	iface string
	left  time.Duration // the rest of its lifetime; 0: it has no limit
	// secondary says that another address of the same network was added first. If the kernel removes that one, it may
	// remove this one, too.
	secondary bool
}

// place says whether the address is on this host, and which other addresses are near it.
type place struct {
	there  bool       // the interface has the address, and a Holder has added it, perhaps one that has hung or died
	former []hostAddr // the same, but with the length of its network, as older versions have added it
	// The interface has an address of its own in the same network, so this host can answer hosts there.
	near   bool
	others bool // the interface has any address of its own
}

// find compares the address with those that the host has. An address that a Holder has added has at most c.Lifetime
// left; one that the host got from DHCP has hours. The error is ErrOwn or ErrNoHost.
func find(c Config, have []hostAddr) (p place, err error) {
	all := c.Addr.BitLen()
	for _, a := range have {
		switch {
		case a.Addr() != c.Addr:
			if a.iface != c.Interface {
				continue
			}
			p.others = true
			if a.Contains(c.Addr) {
				p.near = true
				if err := mayBeHosts(c.Addr, a.Prefix); err != nil {
					return p, err
				}
			}
		case a.iface != c.Interface || a.left == 0 || a.left > c.Lifetime:
			return p, fmt.Errorf("%w (%s has %s)", ErrOwn, a.iface, a.Prefix)
		case a.Bits() == all:
			p.there = true
		default:
			p.former = append(p.former, a)
		}
	}
	if p.near {
		return p, nil
	}
	if err := mayBeHosts(c.Addr, netip.PrefixFrom(c.Addr, c.Prefix)); err != nil {
		return p, fmt.Errorf("%w, according to virtual.prefix", err)
	}
	return p, nil
}

// mayBeHosts returns an error if no host of a network can have the address. That is the case for the first and the
// last address of a network, except in networks with only one or two addresses (RFC 3021).
func mayBeHosts(a netip.Addr, of netip.Prefix) error {
	if !a.Is4() || of.Bits() > 30 {
		return nil
	}
	first := of.Masked()
	switch {
	case a == first.Addr():
		return fmt.Errorf("%w: it is the address of the network %s itself", ErrNoHost, first)
	case !of.Contains(a.Next()):
		return fmt.Errorf("%w: it is the broadcast address of %s", ErrNoHost, first)
	}
	return nil
}
