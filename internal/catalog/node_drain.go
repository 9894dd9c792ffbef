package catalog

import (
	"slices"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// SetDrain starts or ends the draining of a node, or of one pool of it. While it is draining, its replicas are moved
// to other nodes or pools. Ending the drain also cancels the pending Removal. The Removal of a witness is cancelled in
// the same way, although a witness has nothing to drain.
type SetDrain struct {
	Node ids.Node `json:"Node"`
	Pool ids.Pool `json:"Pool"` // zero: all pools of the node
	On   bool     `json:"On"`
}

func (b SetDrain) apply(s *State, _ Command) (Result, error) {
	return Result{}, s.setDrain(b)
}

func (s *State) setDrain(b SetDrain) error {
	n, ok := s.Nodes[b.Node]
	_, isRemoved := s.RemovalOf(b.Node, b.Pool)
	switch {
	case !ok:
		return ErrNoNode
	case isRemoved && !b.On:
		if err := s.cancelRemoval(n, b.Pool); err != nil {
			return err
		}
	case n.Witness:
		return invalid("%s is a witness: it holds nothing", n.Name)
	}
	if b.Pool.IsZero() {
		n.Draining = b.On
		s.setNode(n)
		return nil
	}
	i := slices.IndexFunc(n.Pools, func(p Pool) bool { return p.ID == b.Pool })
	if i < 0 && isRemoved && !b.On { // the pool is gone, and its replacement was still making copies
		return nil
	}
	if i < 0 {
		return invalid("%s has no such pool", n.Name)
	}
	n.Pools = slices.Clone(n.Pools)
	n.Pools[i].Draining = b.On
	s.dropSpares(func(x SpareDisk) bool { return x.Pool == b.Pool })
	s.setNode(n)
	return nil
}

// copyDrainFlags copies the drain flags of a node and its pools into n, which is what the node reports about itself:
// the node does not know these flags.
func (s *State) copyDrainFlags(n *Node) {
	drains := map[ids.Pool]bool{}
	for _, o := range s.Nodes {
		for _, p := range o.Pools {
			drains[p.ID] = drains[p.ID] || p.Draining
		}
	}
	n.Draining = s.Nodes[n.ID].Draining
	n.Pools = slices.Clone(n.Pools)
	for i, p := range n.Pools {
		n.Pools[i].Draining = drains[p.ID]
	}
}
