package input

import (
	"errors"
	"fmt"
	"net/netip"
	"strings"
)

// Network reads a set of addresses: a prefix (192.0.2.0/24), a network with its mask (192.0.2.0/255.255.255.0), the
// beginning of an IPv4 address with a star for each byte that follows (192.0.2.*), or a single address. A port,
// with which sessions and logs show an address, is ignored. Host bits are refused, because 192.0.2.7/24 may mean one
// machine or its whole network. The error says what is wrong, but does not repeat the text.
func Network(text string) (netip.Prefix, error) {
	p, err := parsePrefix(text)
	if err == nil && p != p.Masked() {
		return netip.Prefix{}, fmt.Errorf("it has two meanings: write %s for one machine, or %s for its whole network",
			p.Addr(), p.Masked())
	}

	return p, err
}

// Subnet is like Network, for a value that can only mean a network. It ignores host bits.
func Subnet(text string) (netip.Prefix, error) {
	p, err := parsePrefix(text)

	return p.Masked(), err
}

func parsePrefix(text string) (netip.Prefix, error) {
	a, err := splitAddress(withoutStars(strings.TrimSpace(text)))
	switch {
	case errors.Is(err, errForm):
		return netip.Prefix{}, errors.New("it is neither an address nor a network, as in 192.0.2.0/24")
	case err != nil:
		return netip.Prefix{}, fmt.Errorf("it is neither an address nor a network: %w", err)
	case a.IP.Is4In6():
		return netip.Prefix{}, fmt.Errorf("this is an IPv4 address in the form of an IPv6 address: write %s",
			a.IP.Unmap())
	case a.Network.IsValid():
		return netip.PrefixFrom(a.IP.WithZone(""), a.Network.Bits()), nil
	}

	return netip.PrefixFrom(a.IP.WithZone(""), a.IP.BitLen()), nil
}

// withoutStars turns 192.0.2.* into 192.0.2.0/24. At least the first byte must be a number, and only stars may follow a
// star. Any other text is returned unchanged.
func withoutStars(text string) string {
	known, stars := text, 0
	for strings.HasSuffix(known, ".*") {
		known = strings.TrimSuffix(known, ".*")
		stars++
	}

	if stars == 0 || strings.Count(text, ".") != 3 || strings.Contains(text, ":") {
		return text
	}

	return fmt.Sprintf("%s%s/%d", known, strings.Repeat(".0", stars), 32-8*stars)
}
