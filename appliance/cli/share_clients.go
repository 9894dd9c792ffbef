package cli

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
)

// lookUp finds the addresses of a host, as net.Resolver.LookupNetIP does.
type lookUp func(ctx context.Context, network, host string) ([]netip.Addr, error)

// namedClient is a client of a share: what the user typed, such as a host name, and the address or prefix that it
// stands for.
type namedClient struct{ typed, is string }

// list returns all values of a flag that may be repeated, and splits each of them at commas. It refuses an empty value,
// which most likely comes from a shell variable that is not set: if it counted as no value, it could open a share to
// everybody, or end every export.
func list(flag string, values []string) (all []string, err error) {
	for _, v := range values {
		for _, one := range splitAddresses(v) {
			if one == "" {
				return nil, fmt.Errorf("%s: %q has an empty value: was a variable not set?", flag, v)
			}
			all = append(all, one)
		}
	}
	return all, nil
}

// clientsOf reads the values of --client. It looks up host names once, now and on this machine, because the rules of
// a share contain only addresses.
func clientsOf(ctx context.Context, values []string, look lookUp) (all []namedClient, err error) {
	typed, err := list("--client", values)
	if err != nil {
		return nil, err
	}
	for _, one := range typed {
		p, err := api.ParseClients(one)
		if err == nil {
			all = append(all, namedClient{one, clientOf(p)})
			continue
		}
		if !isHostName(one) {
			return nil, fmt.Errorf("--client %s: %w", one, err)
		}
		found, err := addressesOf(ctx, one, look)
		if err != nil {
			return nil, fmt.Errorf("--client %s: %w", one, err)
		}
		for _, a := range found {
			all = append(all, namedClient{one, a.String()})
		}
	}
	return all, nil
}

// clientOf formats a prefix, and omits the prefix length for a single address.
func clientOf(p netip.Prefix) string {
	if p.IsSingleIP() {
		return p.Addr().String()
	}
	return p.String()
}

// isHostName reports whether s, which is not an IP address, can be a host name: it has a letter, and none of the
// characters that only networks are written with, such as a slash.
func isHostName(s string) bool {
	letter := false
	for _, c := range strings.ToLower(s) {
		switch {
		case c >= 'a' && c <= 'z':
			letter = true
		case c >= '0' && c <= '9', c == '-', c == '.', c == '_':
		default:
			return false
		}
	}
	return letter
}

// addressesOf looks up the addresses of a host. It refuses a loopback address, because other machines do not reach
// the host by it.
func addressesOf(ctx context.Context, host string, look lookUp) (all []netip.Addr, err error) {
	found, err := look(ctx, "ip", host)
	if err != nil {
		return nil, fmt.Errorf("this machine cannot look up the host's name (give its address): %w", err)
	}
	for _, a := range found {
		a = a.Unmap().WithZone("")
		if a.IsLoopback() && !strings.EqualFold(host, "localhost") {
			return nil, fmt.Errorf("on this machine the name stands for %s, which no other machine can reach: give "+
				"the host's address", a)
		}
		if !slices.Contains(all, a) {
			all = append(all, a)
		}
	}
	if len(all) == 0 {
		return nil, errors.New("the host has no address")
	}
	return all, nil
}

// prefixes returns the addresses and prefixes of clients, without what the user typed.
func prefixes(clients []namedClient) []string {
	all := make([]string, len(clients))
	for i, c := range clients {
		all[i] = c.is
	}
	return all
}
