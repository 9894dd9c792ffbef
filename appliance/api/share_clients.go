package api

import (
	"context"
	"net/http"
	"net/netip"
	"net/url"
	"strings"
)

// NewShareRule is the body of POST /v1/shares/NAME/rules. It adds one export rule for the address in the field Client,
// or the same rule for each entry of the field Clients. The call is atomic: if one client is refused, no rule is added.
type NewShareRule struct {
	ShareRule
	Clients []string `json:"clients,omitempty"`
}

// EndShareRules is the body of POST /v1/shares/NAME/unexport. It names the clients whose rules are removed. If one of
// them is refused, no rule is removed.
type EndShareRules struct {
	Clients []string `json:"clients"`
}

// ExportShareTo atomically sets the same rule for each of the clients. r.Client is not used.
func (c *Client) ExportShareTo(ctx context.Context, name string, clients []string, r ShareRule) (out Share, err error) {
	n := NewShareRule{ShareRule: r, Clients: clients}
	if n.Client = ""; len(clients) == 1 { // a single client is sent in the form that nodes of every release know
		n.Client, n.Clients = clients[0], nil
	}
	return out, c.call(ctx, http.MethodPost, "/v1/shares/"+url.PathEscape(name)+"/rules", n, &out)
}

// UnexportShareTo atomically removes the rule of each of the clients. Each of them must have a rule.
func (c *Client) UnexportShareTo(ctx context.Context, name string, clients []string) error {
	if len(clients) == 1 && clients[0] != "" {
		return c.UnexportShare(ctx, name, clients[0])
	}
	return c.call(ctx, http.MethodPost, "/v1/shares/"+url.PathEscape(name)+"/unexport", EndShareRules{clients}, nil)
}

// ParseClients reads the clients that a rule is for: an address, a prefix (192.0.2.0/24), a network with its mask
// (192.0.2.0/255.255.255.0), or the beginning of an IPv4 address with a star for each byte that follows (192.0.2.*).
// Host bits beyond the prefix length are ignored. The error says what is wrong, but does not repeat s.
func ParseClients(s string) (netip.Prefix, error) {
	if a, err := netip.ParseAddr(s); err == nil {
		if a.Is4In6() {
			return netip.Prefix{}, Errorf(ErrInvalid, "say "+a.Unmap().String(),
				"this is an IPv4 address in the form of an IPv6 address")
		}
		return netip.PrefixFrom(a.WithZone(""), a.BitLen()), nil
	}
	if p, err := netip.ParsePrefix(s); err == nil && !p.Addr().Is4In6() {
		return p.Masked(), nil
	}
	if p, ok := parseMask(s); ok {
		return p, nil
	}
	if p, ok := parseStars(s); ok {
		return p, nil
	}
	return netip.Prefix{}, Errorf(ErrInvalid, "", "it is neither an address nor a network, as in 192.0.2.0/24")
}

// parseMask reads a network with its mask, as in 192.0.2.0/255.255.255.0.
func parseMask(s string) (p netip.Prefix, ok bool) {
	net, mask, _ := strings.Cut(s, "/")
	a, err := netip.ParseAddr(net)
	m, merr := netip.ParseAddr(mask)
	if err != nil || merr != nil || !a.Is4() || !m.Is4() {
		return p, false
	}
	for bits := 0; bits <= 32; bits++ { // a valid mask is some ones, then only zeros
		if netip.PrefixFrom(netip.AddrFrom4([4]byte{255, 255, 255, 255}), bits).Masked().Addr() == m {
			return netip.PrefixFrom(a, bits).Masked(), true
		}
	}
	return p, false
}

// parseStars reads an address with stars, as in 192.0.2.* and 192.0.*.*. At least the first byte must be a number, and
// only stars may follow a star.
func parseStars(s string) (p netip.Prefix, ok bool) {
	parts := strings.Split(s, ".")
	known := 0
	for known < len(parts) && parts[known] != "*" {
		known++
	}
	if len(parts) != 4 || known == 0 || known == 4 {
		return p, false
	}
	for i := known; i < 4; i++ {
		if parts[i] != "*" {
			return p, false
		}
		parts[i] = "0"
	}
	a, err := netip.ParseAddr(strings.Join(parts, "."))
	return netip.PrefixFrom(a, 8*known), err == nil
}
