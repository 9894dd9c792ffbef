package catalog

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// KeyChange is the state of a change of the keys of all nodes. The leader makes the new keys and gives them to each
// node, and the catalog records which nodes have stored them on disk. Once all nodes have stored them, the new keys
// take effect and the former ones are no longer accepted: DESIGN.md of package cluster, "New keys".
type KeyChange struct {
	// Since is the log index at which the change began. The change begins again, with other keys, if a new leader
	// does not have the keys that were offered, or if a node's identity is given up or removed.
	Since uint64 `json:"Since"`
	// the digest of the new CA's certificate; empty: the new CA is not made yet
	CA []byte `json:"CA,omitempty"`
	// the nodes that have stored their new keys, each with the digest of its new public key
	Nodes map[ids.Node][]byte `json:"Nodes,omitempty"`
}

type (
	// ChangeKeys begins a change of all keys, unless one is in progress. If the field Since equals KeyChange.Since of
	// the change in progress, that change is restarted.
	ChangeKeys struct {
		Since uint64 `json:"Since,omitempty"`
	}
	// OfferKeys names the CA of the keys that a leader has made. The first offer counts; later ones with another CA
	// are refused.
	OfferKeys struct {
		Since uint64 `json:"Since"`
		CA    []byte `json:"CA"`
	}
	// ConfirmKeys records that a node has stored its new keys on disk.
	ConfirmKeys struct {
		Since uint64   `json:"Since"`
		Node  ids.Node `json:"Node"`
		Key   []byte   `json:"Key"` // the digest of the node's new public key
	}
)

func (b ChangeKeys) apply(s *State, _ Command) (Result, error) {
	if c := s.Keys.Change; c == nil && b.Since == 0 || c != nil && c.Since == b.Since {
		s.Keys.Change = &KeyChange{Since: s.Index}
	}
	return Result{}, nil
}

func (b OfferKeys) apply(s *State, _ Command) (Result, error) {
	c := s.Keys.Change
	switch {
	case len(b.CA) != sha256.Size:
		return Result{}, invalid("a CA's digest cannot have %d bytes", len(b.CA))
	case c == nil || c.Since != b.Since || len(c.CA) > 0 && !bytes.Equal(c.CA, b.CA):
		return Result{}, errOtherKeys()
	}
	next := *c
	next.CA = b.CA
	s.Keys.Change = &next
	return Result{}, nil
}

func (b ConfirmKeys) apply(s *State, c Command) (Result, error) {
	change := s.Keys.Change
	switch {
	case len(b.Key) != sha256.Size:
		return Result{}, invalid("a key's digest cannot have %d bytes", len(b.Key))
	case change == nil || change.Since != b.Since || len(change.CA) == 0:
		return Result{}, errOtherKeys()
	}
	if _, is := s.Nodes[b.Node]; !is {
		return Result{}, ErrNoNode
	}
	next := *change
	if next.Nodes = maps.Clone(next.Nodes); next.Nodes == nil {
		next.Nodes = map[ids.Node][]byte{}
	}
	next.Nodes[b.Node] = b.Key
	s.Keys.Change = &next
	s.finishKeys(c)
	return Result{}, nil
}

func errOtherKeys() error {
	return fmt.Errorf("%w: these keys do not belong to the change of keys in progress", ErrInvalid)
}

// NodesWithoutNewKeys returns the names of the nodes that do not have the new keys yet. Nodes that are known only from
// a backup do not count: they have to join again.
func (s *State) NodesWithoutNewKeys() (names []string) {
	if s.Keys.Change == nil {
		return nil
	}
	for id, n := range s.Nodes {
		if _, has := s.Keys.Change.Nodes[id]; !has && !s.IsFormer(id) {
			names = append(names, n.Name)
		}
	}
	slices.Sort(names)
	return names
}

// JoiningNodes names the machines that have joined since a time, and have not started as nodes yet. They have only the
// present keys, and would have to join again if the keys were changed now. Machines whose node has been removed
// meanwhile are left out.
func (s *State) JoiningNodes(since time.Time) (names []string) {
	for _, t := range s.JoinTokens {
		_, entered := s.Nodes[t.Used]
		entered = entered || slices.Contains(s.Removed, t.Used)
		if t.By != nil && !entered && t.By.Time.After(since) {
			names = append(names, t.By.Name)
		}
	}
	return names
}

// finishKeys completes a change of keys: it activates the new keys if all nodes have stored them. That invalidates the
// certificates of machines that have joined and are not nodes yet, and the join tokens, which name the former CA.
func (s *State) finishKeys(c Command) {
	change := s.Keys.Change
	if change == nil || len(change.CA) == 0 || len(s.NodesWithoutNewKeys()) > 0 {
		return
	}
	s.Keys = Keys{CA: change.CA, Nodes: map[ids.Node]NodeKey{}}
	for n, key := range change.Nodes {
		s.Keys.Nodes[n] = NodeKey{Digest: key}
	}
	s.JoinTokens = nil
	s.dropSpares(func(x SpareDisk) bool { return !s.HasPoolOf(x) })
	s.outdateSessions(ByKeys)
	s.appendEvents([]Event{{Index: s.Index, Time: c.Time, Kind: "keys-changed",
		Text: "all nodes have new keys; the former ones, which removed nodes and old disks have, open nothing any " +
			"more", Args: s.encodeEventArgs(map[string]any{})}})
}

// restartKeyChange restarts a change of keys that is in progress. It is called when an identity is given up or removed.
// That machine's disk may hold the new keys even if the catalog does not say so: its response may have been lost, or a
// ConfirmKeys may still be in flight. The new change cannot finish before a leader has removed the identity from Raft's
// configuration, because a leader removes such identities before it offers new keys.
func (s *State) restartKeyChange() {
	if s.Keys.Change != nil {
		s.Keys.Change = &KeyChange{Since: s.Index}
	}
}

// exposeKeys records that a machine which is no longer a node still has the cluster's keys on its disk.
func (s *State) exposeKeys(name string) {
	if s.Upgraded < KeysSince {
		return
	}
	if !slices.Contains(s.Keys.Exposed, name) {
		s.Keys.Exposed = appendBounded(s.Keys.Exposed, maxAdmitted, name)
	}
}
