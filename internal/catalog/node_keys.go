package catalog

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"maps"
	"slices"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// maxAdmitted bounds the number of identities that have a certificate but have not registered as nodes yet.
const maxAdmitted = 64

// Keys is what the catalog knows of the keys with which nodes prove that they belong to the cluster. It has only
// public keys: the secret ones are in the state directories of the nodes, and nowhere else.
type Keys struct {
	// Nodes has the public key of each node, and of each identity that has a certificate but has not entered the
	// cluster yet. The map is never changed in place.
	Nodes map[ids.Node]NodeKey `json:"Nodes,omitempty"`
	// CA is the SHA-256 digest of the certificate of the CA that signs the nodes' certificates. It is empty until the
	// keys are changed for the first time.
	CA []byte `json:"CA,omitempty"`
	// Change is the change of all keys that is in progress, or nil. It is never changed in place.
	Change *KeyChange `json:"Change,omitempty"`
	// Exposed has the names of removed machines whose disks still hold the present keys. The slice is never changed
	// in place.
	Exposed []string `json:"Exposed,omitempty"`
}

// NodeKey is the public key of an identity. An identity keeps its key until all keys are changed.
type NodeKey struct {
	Digest []byte `json:"Digest"` // SHA-256 of the key (PKIX, DER)
	// the log index at which the key was recorded; reset to 0 when the identity registers as a node
	Admitted uint64 `json:"Admitted,omitempty"`
}

// AdmitNode records the public key of an identity. It is proposed before a machine gets a certificate for a new
// identity (invariant 9), and for a node that entered before the catalog kept keys.
type AdmitNode struct {
	Node   ids.Node `json:"Node"`
	Key    []byte   `json:"Key"`    // as in NodeKey.Digest
	Former ids.Node `json:"Former"` // the identity that the machine gives up for this one; zero: none
}

func (b AdmitNode) apply(s *State, _ Command) (Result, error) {
	if err := s.admitNode(b.Node, b.Key); err != nil {
		return Result{}, err
	}
	if _, is := s.Nodes[b.Former]; is { // a change of keys must not finish before the new identity has the new keys
		s.restartKeyChange()
	}
	return Result{}, nil
}

// admitNode records the key of an identity. It succeeds if the same key is recorded, and refuses another one.
func (s *State) admitNode(n ids.Node, key []byte) error {
	if n.IsZero() || len(key) != sha256.Size {
		return invalid("a node needs an identity and a key")
	}
	if k, has := s.Keys.Nodes[n]; has {
		if !bytes.Equal(k.Digest, key) {
			return invalid("node %s has another key", n)
		}
		return nil
	}
	k := NodeKey{Digest: key}
	if _, entered := s.Nodes[n]; !entered {
		k.Admitted = s.Index
	}
	s.setNodeKey(n, k)
	s.dropAdmitted()
	return nil
}

// checkNewNodeKey returns an error if an identity that is not a node yet cannot become one. After a change of the
// cluster's keys, an identity without a recorded key is refused: it joined with the former keys, which no node accepts
// any more.
func (s *State) checkNewNodeKey(n Node) error {
	if _, has := s.Keys.Nodes[n.ID]; !has && len(s.Keys.CA) > 0 {
		return invalid("node %s has joined before the keys of the cluster were changed: it has to join again", n.Name)
	}
	return nil
}

func (s *State) setNodeKey(n ids.Node, k NodeKey) {
	s.Keys.Nodes = maps.Clone(s.Keys.Nodes)
	if s.Keys.Nodes == nil {
		s.Keys.Nodes = map[ids.Node]NodeKey{}
	}
	s.Keys.Nodes[n] = k
}

// dropAdmitted limits the number of identities that have a recorded key but have not registered as nodes. If there are
// more than maxAdmitted, it removes the key of the oldest.
func (s *State) dropAdmitted() {
	var waiting []ids.Node
	for n, k := range s.Keys.Nodes {
		if k.Admitted != 0 {
			waiting = append(waiting, n)
		}
	}
	if len(waiting) <= maxAdmitted {
		return
	}
	oldest := slices.MinFunc(waiting, func(a, b ids.Node) int {
		return cmp.Or(cmp.Compare(s.Keys.Nodes[a].Admitted, s.Keys.Nodes[b].Admitted), slices.Compare(a[:], b[:]))
	})
	s.dropNodeKey(oldest)
}

func (s *State) dropNodeKey(n ids.Node) {
	if _, has := s.Keys.Nodes[n]; has {
		s.Keys.Nodes = maps.Clone(s.Keys.Nodes)
		delete(s.Keys.Nodes, n)
	}
}

// markEntered records that an identity has become a node.
func (s *State) markEntered(n ids.Node) {
	if k, has := s.Keys.Nodes[n]; has && k.Admitted != 0 {
		k.Admitted = 0
		s.setNodeKey(n, k)
	}
}

// PeerStatus tells how the catalog regards a peer that shows a certificate with the id of a node.
type PeerStatus int

const (
	// PeerMember is a node, or an identity that is expected to become one.
	PeerMember PeerStatus = iota
	// PeerUnknown is an identity that is not in this catalog. A newer state of the catalog may have it.
	PeerUnknown
	// PeerImpostor is a peer that shows the id of a node with a key that is not that node's.
	PeerImpostor
)

// PeerStatus returns the standing of a peer that shows the id n. The parameter key is the SHA-256 digest of the public
// key in the peer's certificate. It is nil if the certificate was signed by another CA than Keys.CA; then only the id
// is checked. In two cases every peer is a PeerMember: before the upgrade is finished, because the catalog stores no
// keys until then, and in the empty catalog of a node that has just joined.
func (s *State) PeerStatus(n ids.Node, key []byte) PeerStatus {
	if s.Upgraded < KeysSince || len(s.Nodes) == 0 {
		return PeerMember
	}
	if k, has := s.Keys.Nodes[n]; has {
		if len(key) == 0 || bytes.Equal(k.Digest, key) {
			return PeerMember
		}
		return PeerImpostor
	}
	_, entered := s.Nodes[n]
	// A machine that used its join token before the catalog stored keys has no recorded key.
	joins := slices.ContainsFunc(s.JoinTokens, func(t JoinToken) bool { return t.Used == n })
	if entered || joins {
		return PeerMember
	}
	return PeerUnknown
}
