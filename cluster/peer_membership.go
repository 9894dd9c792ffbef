package cluster

import (
	"bytes"
	"context"
	"crypto/sha256"
	"crypto/x509"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// A machine with a certificate of the cluster's CA is accepted as a node only if the catalog says so. See DESIGN.md,
// "Who is a node".

// peer identifies the machine at the other end of a stream by the certificate that it has presented.
type peer struct {
	node ids.Node
	key  [sha256.Size]byte // digest of the public key (PKIX, DER)
	ca   [sha256.Size]byte // digest of the CA that signed the certificate
}

// peerOf identifies the peer that has presented a verified certificate. The parameter all has the accepted sets of
// keys, the present set first. The CA of one of these sets must have signed the certificate.
func peerOf(cert *x509.Certificate, all []keys) (p peer, err error) {
	id, err := ids.Parse(cert.Subject.CommonName)
	if err != nil {
		return p, fmt.Errorf("%w: a certificate for %.40q, which is no node's id", ErrCall, cert.Subject.CommonName)
	}
	p = peer{node: ids.Node(id), key: sha256.Sum256(cert.RawSubjectPublicKeyInfo), ca: all[0].digest()}
	for _, k := range all[1:] {
		if ca, err := x509.ParseCertificate(k.CA); err == nil && cert.CheckSignatureFrom(ca) == nil {
			p.ca = k.digest()
		}
	}
	return p, nil
}

// peerStatus returns what this node's catalog says about a peer. The catalog stores the nodes' public keys for only one
// CA, which may be outdated: from a start until a leader is elected, the node may have only an older state of the
// catalog. So the public key is not compared if another valid CA has signed the peer's certificate. Otherwise nodes
// that restart after a change of keys would refuse each other, and could elect no leader.
func (c *Cluster) peerStatus(p peer) catalog.PeerStatus {
	st := c.State()
	ca := st.Keys.CA
	if len(ca) == 0 {
		first := sha256.Sum256(c.id.initialKeys().CA)
		ca = first[:]
	}
	if !bytes.Equal(ca, p.ca[:]) {
		return st.PeerStatus(p.node, nil)
	}
	return st.PeerStatus(p.node, p.key[:])
}

// membershipQuery asks the leader about a peer that the node's catalog does not have. The response is the same message
// with Member set.
type membershipQuery struct {
	Node ids.Node          `json:"Node"`
	Key  [sha256.Size]byte `json:"Key"` // as in peer
	CA   [sha256.Size]byte `json:"CA"`
	// Member is true in the response if the peer belongs to the cluster.
	Member bool `json:"Member"`
}

// membershipTimeout is how long this node waits for the response to a membershipQuery.
const membershipTimeout = 2 * time.Second

// cachedMembership is a leader's response about a peer that this node's catalog does not have.
type cachedMembership struct {
	member bool
	until  time.Time // the response is valid until then
}

// membershipTTL is how long a cached response is valid. maxCachedMemberships is how many are kept.
const (
	membershipTTL        = 10 * time.Second
	maxCachedMemberships = 64
)

// refuses tells whether a peer may not talk to this node, because it was removed or does not belong to the cluster.
func (c *Cluster) refuses(p peer) bool { return c.refusesWithin(p, membershipTimeout) }

// refusesWithin tells whether a peer was removed or does not belong to the cluster. If the leader has to be asked, the
// parameter limit is the timeout for its response.
func (c *Cluster) refusesWithin(p peer, limit time.Duration) bool {
	if c.wasRemoved(p.node) {
		return true
	}
	c.adoptKeys()
	standing := c.peerStatus(p)
	if standing == catalog.PeerMember || c.isSelf(p) {
		return false
	}
	c.mu.Lock()
	j, known := c.membershipCache[p]
	c.mu.Unlock()
	switch {
	case known && time.Now().Before(j.until):
		return !j.member
	case standing == catalog.PeerImpostor:
		c.logRefusedPeer(p, "it has the id of a node, and another key than that")
		c.cacheMembership(p, false)
		return true
	}
	return !c.isMember(p, limit)
}

// isSelf tells whether the peer is this node itself. This happens while the only node of a restored catalog registers.
// The catalog lists a former node at the same address, so the node calls itself, and its new identity is not in the
// catalog yet. It must not answer itself that it was removed.
func (c *Cluster) isSelf(p peer) bool {
	for _, k := range c.id.acceptedKeys() {
		if own, err := k.publicKey(); err == nil && p.node == c.id.Node && bytes.Equal(own, p.key[:]) {
			return true
		}
	}
	return false
}

// cacheMembership caches for membershipTTL whether a peer belongs to the cluster.
func (c *Cluster) cacheMembership(p peer, member bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.membershipCache) >= maxCachedMemberships {
		clear(c.membershipCache)
	}
	c.membershipCache[p] = cachedMembership{member, time.Now().Add(membershipTTL)}
}

// isMember tells whether a peer belongs to the cluster although this node's catalog does not list it. The catalog may
// be behind, and the peer may be the very leader that would bring it up to date. So only a leader with a quorum can
// reject a peer. If no such leader can be asked, a valid certificate is enough.
func (c *Cluster) isMember(p peer, limit time.Duration) (member bool) {
	ctx, cancel := context.WithTimeout(c.ctx, limit)
	defer cancel()
	ans, err := c.queryMembership(ctx, membershipQuery{Node: p.node, Key: p.key, CA: p.ca})
	if err != nil {
		c.log.Info("nobody can say whether a node belongs to the cluster, so its certificate counts", "node",
			p.node.String(), "err", err)
		// The result is cached. Otherwise each vote request from this peer would wait until the membership query to a
		// dead node times out.
		if limit >= membershipTimeout {
			c.cacheMembership(p, true)
		}
		return true
	}
	if !ans.Member {
		c.logRefusedPeer(p, "the catalog does not have it")
	}
	c.cacheMembership(p, ans.Member)
	return ans.Member
}

func (c *Cluster) logRefusedPeer(p peer, why string) {
	c.log.Warn("refused somebody who has a certificate of the cluster's CA and is no node of it: if this goes on, "+
		"somebody has the keys of a node, and pmsapp cluster rekey makes them worthless", "node", p.node.String(),
		"why", why)
}

// queryMembership asks the leader whether a peer belongs to the cluster. All nodes that this one knows are asked at
// once, and forward the query to the leader.
func (c *Cluster) queryMembership(ctx context.Context, q membershipQuery) (membershipQuery, error) {
	if c.leads.Load() {
		return c.handleMembership(ctx, ids.Node{}, q)
	}
	ctx, cancel := context.WithCancel(ctx)
	var all sync.WaitGroup
	defer all.Wait()
	defer cancel()
	type text struct {
		membershipQuery
		err error
	}
	answers, asked := make(chan text, catalog.MaxNodes), 0
	for id := range c.State().Nodes {
		if id == c.Self() {
			continue
		}
		asked++
		all.Go(func() {
			var s text
			s.membershipQuery, s.err = Call(ctx, c, id, membershipMethod, q)
			answers <- s
		})
	}
	err := ErrNoLeader
	for range asked {
		s := <-answers
		if s.err == nil {
			return s.membershipQuery, nil
		}
		err = s.err
	}
	return q, err
}

// handleMembership answers the query whether a peer belongs to the cluster. A node that does not lead forwards the
// query to the leader.
func (c *Cluster) handleMembership(ctx context.Context, _ ids.Node, q membershipQuery) (membershipQuery, error) {
	if !c.leadsRaft() {
		return CallLeader(ctx, c, membershipMethod, q)
	}
	if !c.verifyRaftLeader(ctx) {
		return q, ErrNoLeader
	}
	q.Member = !c.wasRemoved(q.Node) && c.peerStatus(peer{q.Node, q.Key, q.CA}) == catalog.PeerMember
	return q, nil
}

// recordKeys adds to the catalog the public keys of nodes that joined before the catalog stored such keys. Only the
// leader calls it.
func (c *Cluster) recordKeys(ctx context.Context) (err error) {
	st := c.State()
	if st.MayWrite(catalog.KeysSince) != nil {
		return nil
	}
	for _, n := range c.presentNodes() {
		if _, has := st.Keys.Nodes[n.ID]; has {
			continue
		}
		key, kerr := c.keyOf(ctx, n)
		if kerr == nil {
			_, kerr = c.Propose(ctx, catalog.Command{Body: catalog.AdmitNode{Node: n.ID, Key: key}})
		}
		if kerr != nil { // continue with the other nodes
			err = errors.Join(err, fmt.Errorf("the public key of %s: %w", n.Name, kerr))
		}
	}
	return err
}

// keyOf gets the public key of a node from the certificate that the node presents at its address.
func (c *Cluster) keyOf(ctx context.Context, n catalog.Node) ([]byte, error) {
	if n.ID == c.Self() {
		return c.id.presentKeys().publicKey()
	}
	conn, err := c.id.dial(ctx, n.Address, n.ID, streamCall)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	digest := sha256.Sum256(conn.ConnectionState().PeerCertificates[0].RawSubjectPublicKeyInfo)
	return digest[:], nil
}
