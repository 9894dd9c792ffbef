package config

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/internal/input"
)

// resolveTimeout is how long it may take to look up all host names of a file.
const resolveTimeout = 15 * time.Second

// addressSetting is a configuration key whose value is an address with a port.
type addressSetting struct {
	key   string
	value *string
	port  uint16 // the default port, used if the file has none
}

func (c *Config) addressSettings() []addressSetting {
	return []addressSetting{
		{"address.cluster", &c.Address.Cluster, 7460},
		{"address.api", &c.Address.API, 7443},
		{"address.portal", &c.Address.Portal, 3260},
		{"address.peer_portal", &c.Address.PeerPortal, 3260},
		{"address.nfs", &c.Address.NFS, 2049},
		{"address.portmap", &c.Address.Portmap, 111},
		{"virtual.portal", &c.Virtual.Portal, 3260},
	}
}

// normalizeAddresses gives all addresses their canonical form: it adds the default port, drops the prefix of the
// machine's network, and turns all ways to write "all addresses" into 0.0.0.0. hasPrefix says whether the file has the
// key virtual.prefix.
func (c *Config) normalizeAddresses(hasPrefix bool) error {
	if len(c.PoolClasses) == 0 { // nil makes Config.Text omit the key, which the previous release does not know
		c.PoolClasses = nil
	}
	if len(c.PoolSizes) == 0 {
		c.PoolSizes = nil
	}

	virtual, _ := input.ParseAddress(c.Virtual.Portal) // Validate reports what is wrong
	if !hasPrefix && virtual.Network.IsValid() && !virtual.Network.IsSingleIP() {
		c.Virtual.Prefix = virtual.Network.Bits()
	}

	if err := virtual.CheckNetwork(netip.PrefixFrom(virtual.IP, c.Virtual.Prefix)); err != nil {
		return invalidKey("virtual.portal", "%v, or correct virtual.prefix", err)
	}

	for _, p := range c.addressSettings() {
		*p.value = withPort(strings.TrimSpace(*p.value), p.port)
	}

	for i, text := range c.Address.Links {
		link, _ := input.ParseAddress(text)
		if link.Network.IsValid() {
			c.Address.Links[i] = link.Network.String()
		}
	}

	return c.Virtual.normalizeFormer()
}

func withPort(s string, usual uint16) string {
	if _, err := netip.ParseAddrPort(s); err == nil {
		return s
	}
	a, err := input.ParseAddress(s)
	if err == nil {
		return netip.AddrPortFrom(a.IP, cmp.Or(a.Port, usual)).String()
	}
	port := strconv.Itoa(int(usual))
	host, given, err := net.SplitHostPort(s)
	switch {
	case s == "":
		return ""
	case err != nil && !strings.ContainsAny(s, ":/") && !isNumber(s):
		host, given = s, port
	case err != nil:
		return s // Validate reports what is wrong
	}
	if host == "" || host == "*" {
		host = "0.0.0.0"
	}
	return net.JoinHostPort(host, given)
}

// isNumber reports whether s is a number: a port without a host.
func isNumber(s string) bool {
	_, err := strconv.ParseUint(s, 10, 64)
	return err == nil
}

// checkHostPort returns an error unless s is an address or a host name, with a port.
func checkHostPort(s string) error {
	if _, err := netip.ParseAddrPort(s); err == nil {
		return nil
	}
	_, err := input.ParseAddress(s)
	if err != nil && strings.Contains(s, "/") && !strings.Contains(s, "//") { // it is meant as an address with a prefix
		return err
	}
	host, port, err := net.SplitHostPort(s)
	if err == nil {
		_, err = strconv.ParseUint(port, 10, 16)
	}
	if err != nil || !isHostName(host) {
		return fmt.Errorf("%q is not an address and a port, as in \"192.168.1.11:3260\", nor a host's name and a port",
			s)
	}
	return nil
}

// isHostName reports whether s can be a host name (RFC 1123, 2.1). Its last label must not be a number, because such a
// name is taken for a mistyped IP address.
func isHostName(s string) bool {
	s = strings.TrimSuffix(s, ".")
	labels := strings.Split(s, ".")
	for _, l := range labels {
		if l == "" || len(l) > 63 || strings.Trim(strings.ToLower(l), "abcdefghijklmnopqrstuvwxyz0123456789-_") != "" {
			return false
		}
	}
	return len(s) <= 253 && strings.Trim(labels[len(labels)-1], "0123456789") != ""
}

// Resolver looks up the addresses of a host. net.DefaultResolver is one.
type Resolver interface {
	LookupNetIP(ctx context.Context, network, host string) ([]netip.Addr, error)
}

// Resolve returns c with the address in place of each host name, and a message about each replacement. It takes at most
// 15 s. If a name has an IPv4 and an IPv6 address, the IPv4 address is used. Each name must resolve to exactly one
// address that other machines can reach; otherwise the error is ErrInvalid.
func (c Config) Resolve(ctx context.Context, r Resolver) (Config, []string, error) {
	ctx, cancel := context.WithTimeout(ctx, resolveTimeout)
	defer cancel()
	var replaced []string
	for _, p := range c.addressSettings() {
		host, port, err := net.SplitHostPort(*p.value)
		if _, literal := netip.ParseAddr(host); err != nil || literal == nil {
			continue
		}
		a, err := resolve(ctx, r, host)
		if err != nil {
			return Config{}, nil, invalidKey(p.key, "%v: write the address", err)
		}
		*p.value = net.JoinHostPort(a.String(), port)
		replaced = append(replaced, fmt.Sprintf("%s: %s is %s", p.key, host, a))
	}
	// A resolved address can be invalid in ways that its name was not. For example, it may duplicate the address of
	// another setting.
	return c, replaced, c.Validate()
}

func resolve(ctx context.Context, r Resolver, host string) (netip.Addr, error) {
	all, err := r.LookupNetIP(ctx, "ip", host)
	if err != nil {
		return netip.Addr{}, fmt.Errorf("the host's name %s has no address here: %w", host, err)
	}
	for i := range all {
		all[i] = all[i].Unmap()
	}
	slices.SortFunc(all, netip.Addr.Compare) // IPv4 addresses come first
	all = slices.Compact(all)
	if four := slices.IndexFunc(all, netip.Addr.Is6); four > 0 {
		all = all[:four]
	}
	switch {
	case len(all) != 1:
		return netip.Addr{}, fmt.Errorf("the host's name %s has %d addresses (%v)", host, len(all), all)
	case all[0].IsLoopback() && host != "localhost":
		return netip.Addr{}, fmt.Errorf("the host's name %s is %s here (see /etc/hosts), which no other host reaches",
			host, all[0])
	}
	return all[0], nil
}
