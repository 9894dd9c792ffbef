package catalog

import (
	"slices"

	"github.com/pmsapp/pmsapp/internal/fault"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// Removal is an admin's order to remove a pool or a node when it is empty. The leader carries it out
// (appliance/storage/replace/DESIGN.md). A pool or a node has at most one Removal.
//
// It is a record of its own, and not a field of the pool or the node, because its lifetime differs from that of their
// drain flags. A node's drain begins only when all its replicas have replacements, and a dead pool leaves the catalog
// before its replicas are rebuilt in the new pool.
type Removal struct {
	Node ids.Node `json:"Node"`
	Pool ids.Pool `json:"Pool,omitzero"` // zero: the node is removed
	// Path is the pool's path, for the time when the catalog does not have the pool any more.
	Path string `json:"Path,omitempty"`

	By ids.Node `json:"By,omitzero"` // the node that replaces Node
	// Replace says that the pool is replaced: the removal lasts until its replicas are rebuilt elsewhere. NewPath is
	// the path of the replacement pool, if the admin has named one. NewPool is that pool's id, once the node has added
	// it.
	Replace bool     `json:"Replace,omitempty"`
	NewPath string   `json:"NewPath,omitempty"`
	NewPool ids.Pool `json:"NewPool,omitzero"`

	// Keep says that the leader only makes the new copies. The record then ends, and the pool or the node stays.
	Keep bool `json:"Keep,omitempty"`

	// Closing says that the pool is empty, and that its node may have been told to close it. From then on its drain
	// cannot be cancelled.
	Closing bool `json:"Closing,omitempty"`

	Consent *RemovalConsent `json:"Consent,omitempty"` // nil: the admin has given nothing up
}

// RemovalConsent lists what an admin has given up for a removal. It is never changed in place.
type RemovalConsent struct {
	// Drops has the volumes that may lose their replica there, if no other node has space for it. Each has the number
	// of sound copies that must be left then.
	Drops map[ids.Volume]int `json:"Drops,omitempty"`
	// Purges has the deleted volumes that may be purged, each with its TrashedVolume.Since.
	Purges map[ids.Volume]uint64 `json:"Purges,omitempty"`
}

type (
	// PutRemoval records a removal, in place of a former one of the same pool or node. Closing stays as it was. If the
	// pool is still in the catalog, its drain flag must be set.
	PutRemoval struct {
		Removal Removal `json:"Removal"`
	}
	// ClosePool sets Removal.Closing, after which the pool's drain cannot be cancelled. It is refused if the pool has
	// no removal, or if its drain flag is not set.
	ClosePool struct {
		Node ids.Node `json:"Node"`
		Pool ids.Pool `json:"Pool"`
	}
	// EndRemoval drops a removal, if it is there. The drain flag stays.
	EndRemoval struct {
		Node ids.Node `json:"Node"`
		Pool ids.Pool `json:"Pool,omitzero"`
	}
)

// RemovalOf returns the removal of a pool of a node, or that of the node if pool is zero.
func (s *State) RemovalOf(n ids.Node, pool ids.Pool) (Removal, bool) {
	if i := s.removalIndex(n, pool); i >= 0 {
		return s.Removals[i], true
	}
	return Removal{}, false
}

func (s *State) removalIndex(n ids.Node, pool ids.Pool) int {
	return slices.IndexFunc(s.Removals, func(r Removal) bool { return r.Node == n && r.Pool == pool })
}

// PoolWithID returns one of the node's pools.
func (n Node) PoolWithID(id ids.Pool) (Pool, bool) {
	if i := slices.IndexFunc(n.Pools, func(p Pool) bool { return p.ID == id }); i >= 0 {
		return n.Pools[i], true
	}
	return Pool{}, false
}

func (b PutRemoval) apply(s *State, _ Command) (Result, error) {
	r := b.Removal
	if err := s.checkRemoval(r); err != nil {
		return Result{}, err
	}
	s.Removals = slices.Clone(s.Removals)
	switch i := s.removalIndex(r.Node, r.Pool); {
	case i >= 0:
		r.Closing = s.Removals[i].Closing
		s.Removals[i] = r
	case len(s.Removals) >= MaxNodes*(MaxPools+1):
		return Result{}, fault.Because(ErrLimit, "%d removals are under way", len(s.Removals))
	default:
		r.Closing = false
		s.Removals = append(s.Removals, r)
	}
	return Result{}, nil
}

func (s *State) checkRemoval(r Removal) error {
	n, isKnown := s.Nodes[r.Node]
	if !isKnown {
		return ErrNoNode
	}
	if r.Pool.IsZero() {
		if _, isKnown := s.Nodes[r.By]; !isKnown {
			return ErrNoNode
		}
		if r.By == r.Node || r != (Removal{Node: r.Node, By: r.By, Keep: r.Keep, Consent: r.Consent}) {
			return invalid("the removal of %s names another node, and nothing else", n.Name)
		}
		return nil
	}
	if !r.By.IsZero() || len(r.Path) > 4096 || len(r.NewPath) > 4096 {
		return invalid("the removal of a pool of %s", n.Name)
	}
	if p, isThere := n.PoolWithID(r.Pool); isThere && !p.Draining {
		return invalid("%s of %s is not being evacuated", p.Path, n.Name)
	}
	return nil
}

func (b ClosePool) apply(s *State, _ Command) (Result, error) {
	i := s.removalIndex(b.Node, b.Pool)
	if p, _ := s.Nodes[b.Node].PoolWithID(b.Pool); i < 0 || !p.Draining {
		return Result{}, invalid("the removal of the pool was cancelled")
	}
	s.Removals = slices.Clone(s.Removals)
	s.Removals[i].Closing = true
	return Result{}, nil
}

func (b EndRemoval) apply(s *State, _ Command) (Result, error) {
	s.dropRemovals(func(r Removal) bool { return r.Node == b.Node && r.Pool == b.Pool })
	return Result{}, nil
}

// cancelRemoval drops the removal of a pool or a node whose drain ends.
func (s *State) cancelRemoval(n Node, pool ids.Pool) error {
	r, _ := s.RemovalOf(n.ID, pool)
	if p, _ := n.PoolWithID(pool); r.Closing && p.Draining {
		return fault.Because(ErrInUse, "%s of %s is empty, and is being closed", p.Path, n.Name)
	}
	s.dropRemovals(func(r Removal) bool { return r.Node == n.ID && r.Pool == pool })
	return nil
}

func (s *State) dropRemovals(is func(Removal) bool) {
	if s.Removals = slices.DeleteFunc(slices.Clone(s.Removals), is); len(s.Removals) == 0 {
		s.Removals = nil
	}
}
