package catalog

import "github.com/pmsapp/pmsapp/internal/ids"

// Floor is the oldest catalog version at which this program serves. Code that runs only at or above it may use the
// features up to that version without asking (DESIGN.md, "The floor").
const Floor = 27

// OldestProgram is the newest catalog version of the oldest program that may run beside this one, which is that of the
// previous release.
const OldestProgram = 28

// IsAtFloor tells whether the catalog has at least the version Floor.
func (s *State) IsAtFloor() bool { return s.Upgraded >= Floor }

// raisedToFloor returns the state of a backup after the migrations up to Floor.
func (s *State) raisedToFloor() *State {
	if s.IsAtFloor() {
		return s
	}

	s = s.clone()
	nodes := s.Nodes
	s.Nodes = make(map[ids.Node]Node, len(nodes))
	for id, n := range nodes {
		n.Version = max(n.Version, Floor) // A node with an older program cannot join the restored cluster.
		s.Nodes[id] = n
	}

	s.migrate(Floor)

	return s
}
