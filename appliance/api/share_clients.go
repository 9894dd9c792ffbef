package api

import (
	"cmp"
	"context"
	"net/http"
	"net/netip"
	"net/url"

	"github.com/pmsapp/pmsapp/internal/input"
)

// NewShareRule is the body of POST /v1/shares/NAME/rules. It adds one export rule for the address in the field Client,
// or the same rule for each entry of the field Clients. The call is atomic: if one client is refused, no rule is added.
type NewShareRule struct {
	ShareRule
	Clients []string `json:"clients,omitempty"`
}

// Nobody is the default of ShareRule.AnonUID and ShareRule.AnonGID.
const Nobody = 65534

// preset lets the server tell an omitted ID from a 0.
func (n *NewShareRule) preset() { n.AnonUID, n.AnonGID = Nobody, Nobody }

// withDefaults replaces each 0 that is not meant. The client does that too, because it always sends both IDs.
func (r ShareRule) withDefaults() ShareRule {
	if !r.AnonRoot {
		r.AnonUID, r.AnonGID = cmp.Or(r.AnonUID, Nobody), cmp.Or(r.AnonGID, Nobody)
	}

	return r
}

// EndShareRules is the body of POST /v1/shares/NAME/unexport. It names the clients whose rules are removed. If one of
// them is refused, no rule is removed.
type EndShareRules struct {
	Clients []string `json:"clients"`
}

// ExportShareTo atomically sets the same rule for each of the clients. r.Client is not used.
func (c *Client) ExportShareTo(ctx context.Context, name string, clients []string, r ShareRule) (out Share, err error) {
	n := NewShareRule{ShareRule: r.withDefaults(), Clients: clients}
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
// Host bits beyond the prefix length, and a port, are ignored. The error says what is wrong, but does not
// repeat s.
func ParseClients(s string) (netip.Prefix, error) {
	p, err := input.Network(s)
	if err != nil {
		return p, Errorf(ErrInvalid, "", "%v", err)
	}

	return p, nil
}
