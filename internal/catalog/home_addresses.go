package catalog

import (
	"fmt"
	"net/netip"
	"slices"

	"github.com/pmsapp/pmsapp/internal/fault"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// MaxHomes is the largest number of home addresses: one for each node, and as many again for nodes that were removed.
const MaxHomes = 2 * MaxNodes

// HomeAddress is a home address: a floating address for hosts, which its node holds while it is healthy, and the leader
// holds otherwise. No invariant depends on who has it.
type HomeAddress struct {
	Address  netip.Addr `json:"Address"`
	Node     ids.Node   `json:"Node,omitzero"`  // zero: its node was removed
	AtLeader bool       `json:"Away,omitempty"` // the leader is to have it; always set if Node is zero
}

// AddHomes gives storage nodes home addresses. Each address must be new, or have belonged to a node that was removed.
// AtLeader is ignored.
type AddHomes struct {
	Homes []HomeAddress `json:"Homes"`
}

// RemoveHome deletes a home address.
type RemoveHome struct {
	Address netip.Addr `json:"Address"`
}

// MoveHome moves the home address of Node to the leader if AtLeader is set, and otherwise back to Node.
type MoveHome struct {
	Node     ids.Node `json:"Node"`
	AtLeader bool     `json:"Away,omitempty"`
}

func (b AddHomes) apply(s *State, _ Command) (Result, error) {
	for _, h := range b.Homes {
		n, isNode := s.Nodes[h.Node]
		own, has := s.HomeOf(h.Node)
		old, exists := s.HomeAt(h.Address)
		switch {
		case !isNode:
			return Result{}, ErrNoNode
		case n.Witness:
			return Result{}, invalid("%s is a witness, and only storage nodes have home addresses", n.Name)
		case !h.Address.Is4():
			return Result{}, invalid("the home address %s is no IPv4 address", h.Address)
		case has && own.Address == h.Address:
			continue
		case has:
			return Result{}, fault.Because(ErrInUse, "%s has the home address %s already", n.Name, own.Address)
		case !old.Node.IsZero():
			return Result{}, fault.Because(ErrInUse, "%s is the home address of %s", h.Address, s.Nodes[old.Node].Name)
		case !exists && len(s.Homes) >= MaxHomes:
			return Result{}, fmt.Errorf("%w home addresses: at most %d are allowed", ErrLimit, MaxHomes)
		}
		h.AtLeader = exists // it may be in use on the leader, which releases it when the node is ready
		s.setHome(h)
	}
	return Result{}, nil
}

func (b RemoveHome) apply(s *State, _ Command) (Result, error) {
	if h, exists := s.HomeAt(b.Address); exists {
		s.dropHome(h)
	}
	return Result{}, nil
}

func (b MoveHome) apply(s *State, _ Command) (Result, error) {
	h, has := s.HomeOf(b.Node)
	if !has {
		return Result{}, invalid("node %s has no home address", b.Node)
	}
	h.AtLeader = b.AtLeader
	s.setHome(h)
	if h.AtLeader {
		s.leaveHome(h.Node)
	}
	return Result{}, nil
}

// HomeOf returns the home address of a node.
func (s *State) HomeOf(n ids.Node) (HomeAddress, bool) {
	return s.findHome(func(h HomeAddress) bool { return h.Node == n && !n.IsZero() })
}

// HomeAt returns the record of a home address.
func (s *State) HomeAt(a netip.Addr) (HomeAddress, bool) {
	return s.findHome(func(h HomeAddress) bool { return h.Address == a })
}

func (s *State) findHome(match func(HomeAddress) bool) (HomeAddress, bool) {
	if i := slices.IndexFunc(s.Homes, match); i >= 0 {
		return s.Homes[i], true
	}
	return HomeAddress{}, false
}

func (s *State) setHome(h HomeAddress) {
	s.Homes = append(s.homesWithout(h.Address), h)
	slices.SortFunc(s.Homes, func(a, b HomeAddress) int { return a.Address.Compare(b.Address) })
}

func (s *State) dropHome(h HomeAddress) {
	s.Homes = s.homesWithout(h.Address)
	s.leaveHome(h.Node)
}

// homesWithout returns a copy of Homes that lacks an address.
func (s *State) homesWithout(a netip.Addr) (rest []HomeAddress) {
	for _, h := range s.Homes {
		if h.Address != a {
			rest = append(rest, h)
		}
	}
	return rest
}

// moveHome gives the home address of a node to the new identity of the same machine. If the parameter to is zero, the
// node was removed. The leader has the address in both cases.
func (s *State) moveHome(from, to ids.Node) {
	h, has := s.HomeOf(from)
	if !has {
		return
	}
	if _, hasOwn := s.HomeOf(to); hasOwn {
		to = ids.Node{}
	}
	s.setHome(HomeAddress{Address: h.Address, Node: to, AtLeader: true})
	s.leaveHome(from)
}

// leaveHome is called when a node loses its home address. It clears Volume.Follows for all volumes that followed their
// hosts to that node. So when the address returns to the node, the volumes follow only some seconds later. The delay is
// wanted: QEMU pauses if it loses its connection right after the volume has moved.
func (s *State) leaveHome(n ids.Node) {
	var changed []Volume
	for _, v := range s.Volumes {
		if v.Follows == n && !n.IsZero() {
			v.Follows = ids.Node{}
			changed = append(changed, v)
		}
	}
	s.setVolumes(changed)
}
