package api

import (
	"cmp"
	"context"
	"net/http"
	"net/netip"
	"net/url"

	"github.com/pmsapp/pmsapp/internal/input"
)

// NewShareRule is the body of POST /v1/shares/NAME/rules. It adds or changes the export rule for the address in the
// field Client, or for each entry of the field Clients. If one client is refused, no rule changes. A field that is left
// out stays as it is in an existing rule, and has its default in a new one. ShareRule describes the fields.
type NewShareRule struct {
	Client   string   `json:"client,omitempty"`
	Clients  []string `json:"clients,omitempty"`
	ReadOnly *bool    `json:"read_only,omitempty"`
	Squash   string   `json:"squash,omitempty"`   // "none", "root" (the default) or "all"
	AnonUID  *uint32  `json:"anon_uid,omitempty"` // by default 65534
	AnonGID  *uint32  `json:"anon_gid,omitempty"` // by default 65534
	// AnonRoot says that a 0 in AnonUID or AnonGID is meant, and gives squashed users the rights of root. Without it, 0
	// stands for the default. Only a request that squashes all users and sends 0 is refused instead.
	AnonRoot   bool  `json:"anon_root,omitempty"`
	Secure     *bool `json:"secure,omitempty"` // true by default; false allows source ports of 1024 and above
	ManageGIDs *bool `json:"manage_gids,omitempty"`
}

// Nobody is the default of ShareRule.AnonUID and ShareRule.AnonGID.
const Nobody = 65534

// request returns the request that names the fields which are set in r. It always names the anonymous user and group,
// because a leader of 0.6.0 would take 0.
func (r ShareRule) request() NewShareRule {
	if !r.AnonRoot {
		r.AnonUID, r.AnonGID = cmp.Or(r.AnonUID, Nobody), cmp.Or(r.AnonGID, Nobody)
	}

	ifSet := func(b bool) *bool {
		if !b {
			return nil
		}

		return &b
	}

	return NewShareRule{Client: r.Client, ReadOnly: ifSet(r.ReadOnly), Squash: r.Squash, AnonUID: &r.AnonUID,
		AnonGID: &r.AnonGID, AnonRoot: r.AnonRoot, Secure: ifSet(r.Secure), ManageGIDs: ifSet(r.ManageGIDs)}
}

// EndShareRules is the body of POST /v1/shares/NAME/unexport. It names the clients whose rules are removed. If one of
// them is refused, no rule is removed.
type EndShareRules struct {
	Clients []string `json:"clients"`
}

// ExportShareTo does atomically for each of the clients what ExportShare does. r.Client is not used.
func (c *Client) ExportShareTo(ctx context.Context, name string, clients []string, r ShareRule) (Share, error) {
	n := r.request()
	n.Client, n.Clients = "", clients

	return c.SetShareRule(ctx, name, n)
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
// A port is ignored, and host bits are refused. The error says what is wrong, but does not repeat s.
func ParseClients(s string) (netip.Prefix, error) {
	p, err := input.Network(s)
	if err != nil {
		return p, Errorf(ErrInvalid, "", "%v", err)
	}

	return p, nil
}
