package cluster

import (
	"bytes"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/netip"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// FullClusterHint says how a machine can join a cluster that has catalog.MaxNodes nodes.
const FullClusterHint = "to replace a node, take it out first; if it runs and has replicas, begin with pmsapp node " +
	"drain NODE; then type pmsapp node remove NODE"

// JoinToken makes a join token for an API request. It also returns the digest that the catalog stores to recognize the
// token. The same request gets the same token, so that a client can repeat a call whose response was lost.
func (c *Cluster) JoinToken(request string) (text string, digest []byte) {
	var addrs []string
	self := c.Self()
	for _, n := range c.presentNodes() {
		if n.ID == self {
			addrs = append([]string{n.Address}, addrs...)
		} else if n.Address != "" {
			addrs = append(addrs, n.Address)
		}
	}
	// In a mesh of direct cables, the joining machine may reach this node only by the cable between them. So the token
	// includes this node's cable addresses. Those of other nodes are not needed: one reachable node is enough.
	for _, cable := range c.State().Nodes[self].Cables() {
		if own, err := netip.ParseAddrPort(c.cfg.Advertise); err == nil && own.Addr() != cable.Addr() {
			addrs = append(addrs, netip.AddrPortFrom(cable.Addr(), own.Port()).String())
		}
	}
	if len(addrs) == 0 {
		addrs = []string{c.cfg.Advertise}
	}
	c.adoptKeys()
	t := newJoinToken(c.id.presentKeys().CA, addrs)
	if request != "" {
		mac := hmac.New(sha256.New, c.Secret("join tokens"))
		mac.Write([]byte(request))
		copy(t.secret[:], mac.Sum(nil))
	}
	return t.String(), t.digest()
}

// handleJoin answers a machine that wants to join with a token. The leader decides; any other node passes the request
// on to the leader.
func (c *Cluster) handleJoin(ctx context.Context, _ ids.Node, body json.RawMessage) (any, error) {
	if !c.leadsRaft() {
		return forwardToLeader(ctx, c, joinMethod, body)
	}
	var req joinRequest
	if err := json.Unmarshal(body, &req); err != nil || req.Node.IsZero() {
		return nil, fmt.Errorf("%w: the request cannot be read", ErrToken)
	}
	if c.State().DiskEncryption.IsOn() && !req.Encrypts {
		return nil, errMustEncrypt
	}
	former, err := c.mayJoin(ctx, req)
	if err != nil {
		return nil, err
	}
	if _, err := c.Propose(ctx, catalog.Command{Body: c.redeemTokenCommand(req)}); err != nil {
		return nil, explainTokenRefusal(err)
	}
	ans, err := c.joinResponseFor(req.Node, req.Public, req.Witness)
	ans.Former, ans.Was = former.ID, former
	return ans, err
}

// explainTokenRefusal adds advice for the admin to err if err is the catalog's refusal of a join token. Other errors
// stay as they are.
func explainTokenRefusal(err error) error {
	if !errors.Is(err, catalog.ErrToken) {
		return err
	}
	return fmt.Errorf("%w: %w; make another with pmsapp node token (one made with --witness is for join --witness). "+
		"If a machine that is none of yours has used a token, it has the keys of the cluster: pmsapp node token --list",
		ErrToken, err)
}

// directJoinHandler answers a join request that came to this node directly. It adds the machine's address (the
// parameter remote) to the request and calls handleJoin.
func (c *Cluster) directJoinHandler(remote net.Addr) Handler {
	return func(ctx context.Context, from ids.Node, body json.RawMessage) (any, error) {
		var req joinRequest
		if err := json.Unmarshal(body, &req); err != nil {
			return nil, fmt.Errorf("%w: the request cannot be read", ErrToken)
		}
		host, _, err := net.SplitHostPort(remote.String())
		if err != nil {
			host = remote.String()
		}
		req.From = host
		b, err := json.Marshal(req)
		if err != nil {
			return nil, fmt.Errorf("encoding a request: %w", err)
		}
		return c.handleJoin(ctx, from, b)
	}
}

// mayJoin tells whether a machine can join under the name that it asks for. If the machine takes the place of a node,
// the result former is that node.
func (c *Cluster) mayJoin(ctx context.Context, req joinRequest) (former catalog.Node, err error) {
	if req.Reinstalled {
		return c.reinstalledAs(ctx, req)
	}
	st := c.State()
	switch n, taken := st.NodeLike(req.Name); {
	case !taken || n.ID == req.Node:
	case !st.IsFormer(n.ID):
		return former, fmt.Errorf("%w: a node named %s exists; choose another name in the configuration or, if "+
			"this machine is that node and was reinstalled, join with --reinstalled", errNameTaken, n.Name)
	case req.Witness && len(n.Pools) > 0:
		return former, fmt.Errorf("%w: %s was a storage node when the catalog was backed up: let it join as one, or "+
			"choose another name", errNameTaken, req.Name)
	default:
		former = n
	}
	if former.ID.IsZero() && len(st.Nodes) >= catalog.MaxNodes {
		return former, fmt.Errorf("%w: the cluster has %d nodes already, and no more are allowed; %s", ErrToken,
			catalog.MaxNodes, FullClusterHint)
	}
	return former, nil
}

// redeemTokenCommand returns the command that uses up a join token. Until the cluster's upgrade to catalog.KeysSince is
// finished, it returns the older command UseToken, which does not record the machine's key, name and address.
func (c *Cluster) redeemTokenCommand(req joinRequest) catalog.Body {
	digest, key := sha256.Sum256(req.Secret), sha256.Sum256(req.Public)
	full := catalog.RedeemToken{Digest: digest[:], Node: req.Node, Witness: req.Witness, Key: key[:], Name: req.Name,
		From: req.From}
	if c.State().MayWrite(catalog.KeysSince) != nil {
		return catalog.UseToken{Digest: full.Digest, Node: full.Node, Witness: full.Witness}
	}
	return full
}

// joinResponseFor makes the response for a machine that joins or gets a new identity: its certificate, the cluster's
// keys and the addresses of the nodes. After a change of the cluster's keys a witness gets no CA key. Before the first
// change a witness needs the CA key to sign its own certificate for browsers.
func (c *Cluster) joinResponseFor(node ids.Node, public []byte, witness bool) (joinResponse, error) {
	c.adoptKeys()
	k := c.id.presentKeys()
	cert, err := k.sign(node, public)
	if err != nil {
		return joinResponse{}, err
	}
	ans := joinResponse{Cluster: c.id.Cluster, Cert: cert, CA: k.CA, CAKey: k.CAKey, Secret: k.Secret}
	if first := c.id.initialKeys(); !bytes.Equal(first.CA, k.CA) {
		ans.First = &first
		if witness {
			ans.CAKey, ans.First.CAKey = nil, nil
		}
	}
	if a := c.id.ancestry(); !a.Origin.IsZero() {
		ans.Ancestry = &a
	}
	for _, n := range c.presentNodes() {
		ans.Peers = append(ans.Peers, n.Address)
	}
	return ans, nil
}

// presentNodes returns the nodes of the catalog, without those that are known only from a backup.
func (c *Cluster) presentNodes() (all []catalog.Node) {
	st := c.State()
	for _, n := range st.Nodes {
		if !st.IsFormer(n.ID) {
			all = append(all, n)
		}
	}
	return all
}
