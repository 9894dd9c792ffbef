package input

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"
)

// Address is the IP address of one machine, with the port or the prefix length that was written beside it. A caller
// that has no use for those checks them, so that nobody believes to have set them.
type Address struct {
	IP      netip.Addr
	Port    uint16       // 0 if none was written
	Network netip.Prefix // IP with its prefix length; not valid if none was written
}

var (
	// portalGroupTag matches the end of a portal as iscsiadm prints it, as in 192.0.2.1:3260,1.
	portalGroupTag = regexp.MustCompile(`(:\d+),-?\d{1,5}$`)
	leadingZero    = regexp.MustCompile(`^(\d+\.){0,3}0\d[\d.]*$`)

	errForm = errors.New("write it as in 192.168.1.20")
)

// ParseAddress reads an address as programs write it: "10.0.0.5", "10.0.0.5:3260", "10.0.0.5:3260,1", "10.0.0.5/24",
// "10.0.0.5/255.255.255.0", "[fd00::1]" or "[fd00::1]:3260". It refuses a network.
func ParseAddress(text string) (Address, error) {
	a, err := machineAddress(text)
	if err != nil {
		return Address{}, fmt.Errorf("%.80q is no address: %w", text, err)
	}

	return a, nil
}

// ParseIPv4 is ParseAddress for settings that cannot have an IPv6 address.
func ParseIPv4(text string) (Address, error) {
	a, err := machineAddress(text)
	if err == nil && !a.IP.Is4() {
		err = errors.New("IPv6 is not supported here")
	}

	if err != nil {
		return Address{}, fmt.Errorf("%.80q is no IPv4 address: %w", text, err)
	}

	return a, nil
}

func machineAddress(text string) (Address, error) {
	a, err := splitAddress(text)
	if err != nil {
		return a, err
	}

	// Both addresses of a /31 or a /127 belong to machines (RFC 3021, RFC 6164).
	if a.Network.IsValid() && a.Network == a.Network.Masked() && a.Network.Bits() < a.IP.BitLen()-1 {
		return a, errors.New("it is a network, so name one address in it")
	}

	return a, nil
}

// splitAddress reads an address or a network. Its errors are only the cause, without the text.
func splitAddress(text string) (Address, error) {
	clean := portalGroupTag.ReplaceAllString(strings.TrimSpace(text), "$1")

	ip, err := netip.ParseAddr(clean)
	if err == nil {
		return Address{IP: ip}, nil
	}

	if host, mask, hasMask := strings.Cut(clean, "/"); hasMask {
		return withMask(host, mask)
	}

	host, digits, err := net.SplitHostPort(clean)
	if err != nil {
		ip, err := parseIP(strings.TrimSuffix(strings.TrimPrefix(clean, "["), "]"))

		return Address{IP: ip}, err
	}

	ip, err = parseIP(host)
	if err != nil {
		return Address{}, err
	}

	port, err := strconv.ParseUint(digits, 10, 16)
	if err != nil || port == 0 {
		return Address{}, errors.New("a port is a number from 1 to 65535")
	}

	return Address{IP: ip, Port: uint16(port)}, nil
}

func parseIP(text string) (netip.Addr, error) {
	ip, err := netip.ParseAddr(text)
	switch {
	case err == nil:
		return ip, nil
	case leadingZero.MatchString(text):
		return ip, errors.New("some programs read a number with a leading zero as octal, so leave such zeros out")
	}

	return ip, errForm
}

// withMask reads an address with the length of its prefix, or with an IPv4 netmask.
func withMask(host, mask string) (Address, error) {
	ip, err := parseIP(host)
	if err != nil {
		return Address{}, err
	}

	dotted, err := netip.ParseAddr(mask)
	if err == nil && dotted.Is4() && ip.Is4() {
		ones, bits := net.IPMask(dotted.AsSlice()).Size()
		if bits == 0 {
			return Address{}, fmt.Errorf("%s is no netmask, as in 255.255.255.0", dotted)
		}

		mask = strconv.Itoa(ones)
	}

	network, err := netip.ParsePrefix(host + "/" + mask)
	if err != nil {
		return Address{}, fmt.Errorf("the length of its prefix must be a number from 0 to %d", ip.BitLen())
	}

	return Address{IP: ip, Network: network}, nil
}

// CheckPort refuses a port that is not among those in use. The error names the first of them.
func (a Address) CheckPort(inUse ...uint16) error {
	if a.Port == 0 || slices.Contains(inUse, a.Port) {
		return nil
	}

	return fmt.Errorf("the port of %s would be %d, and not %d: leave the port out", a.IP, inUse[0], a.Port)
}

// CheckNetwork refuses a prefix length that differs from that of the network in which the address will be. It accepts
// /32, because `ip address` shows a floating address so.
func (a Address) CheckNetwork(network netip.Prefix) error {
	if !a.Network.IsValid() || a.Network.IsSingleIP() || a.Network.Bits() == network.Bits() {
		return nil
	}

	return fmt.Errorf("%s has the prefix /%d, but the network is %s: leave the prefix out", a.IP, a.Network.Bits(),
		network.Masked())
}

// WithoutPrefix turns an address with a prefix length, such as 10.0.0.5/24, into the host part of a URL. Any other
// text, such as a host name, is returned unchanged.
func WithoutPrefix(text string) string {
	a, err := machineAddress(text)
	switch {
	case err != nil || !a.Network.IsValid():
		return text
	case a.IP.Is6():
		return "[" + a.IP.String() + "]"
	}

	return a.IP.String()
}

// HostPort reads an address or a host name with a port, also as the URL of a node's web interface. It returns the
// form HOST:PORT.
func HostPort(text string) (string, error) {
	clean := strings.TrimSpace(text)
	if rest, isURL := strings.CutPrefix(clean, "https://"); isURL {
		clean = strings.TrimSuffix(rest, "/")
	}

	isOdd := func(r rune) bool {
		return r > unicode.MaxASCII || !unicode.IsPrint(r) || strings.ContainsRune(" ,/@?#\\", r)
	}

	host, digits, _ := net.SplitHostPort(clean) // both are empty after an error
	port, err := strconv.ParseUint(digits, 10, 16)
	if err != nil || port == 0 || host == "" || len(host) > 253 || strings.ContainsFunc(clean, isOdd) {
		return "", fmt.Errorf("%.80q is no address with a port, as in 192.0.2.1:7443", text)
	}

	return clean, nil
}
