package catalog

import (
	"github.com/pmsapp/pmsapp/internal/fault"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// Votes records that one of two nodes may commit commands without the other. Raft's configuration decides who votes,
// but the node that loses its vote may never receive the log entry with that configuration. It is sure to receive the
// earlier catalog command that sets Sole. See internal/twonodes/DESIGN.md.
type Votes struct {
	// Sole is the node that may have the only vote; zero: every command needs a quorum of the nodes.
	Sole ids.Node `json:"Sole,omitzero"`
	// Excluded is the node without which the node Sole has forced quorum. It stays excluded until it has shown that it
	// has not forced quorum, too. Meanwhile leaders send it no log entries, and do not use its replicas.
	Excluded ids.Node `json:"Apart,omitzero"`
	// Since is the index of the last TakeVote or ForceQuorum. It is kept when Sole is cleared.
	Since uint64 `json:"Since,omitempty"`
	// ForcedQuorums counts how many times quorum was forced (ForceQuorum).
	ForcedQuorums uint64 `json:"Partings,omitempty"`
}

type (
	// TakeVote announces that Node is about to take the vote of the only other voter, which is in maintenance.
	TakeVote struct {
		Node ids.Node `json:"Node"`
	}
	// ReturnVote records that a node no longer has the only vote: it clears Votes.Sole. It does nothing if Votes.Since
	// differs from its field Since. It is proposed only at the request of the node Votes.Sole.
	ReturnVote struct {
		Since uint64 `json:"Since"`
	}
	// ForceQuorum records that Node goes on without the only other node. No leader proposes it: Node writes it to its
	// own log at an admin's command.
	ForceQuorum struct {
		Node    ids.Node `json:"Node"`
		Without ids.Node `json:"Without"`
	}
	// Reunite readmits the node that a forced quorum has excluded: it clears Votes.Excluded. It does nothing if
	// Votes.Since differs from its field Since.
	Reunite struct {
		Since uint64 `json:"Since"`
	}
)

func (b TakeVote) apply(s *State, _ Command) (Result, error) {
	return Result{}, s.setSole(b.Node)
}

func (b ReturnVote) apply(s *State, _ Command) (Result, error) {
	if s.Votes.Since == b.Since {
		s.Votes.Sole = ids.Node{}
	}
	return Result{}, nil
}

func (b ForceQuorum) apply(s *State, _ Command) (Result, error) {
	if _, ok := s.Nodes[b.Without]; !ok || b.Without == b.Node {
		return Result{}, ErrNoNode
	}
	s.Votes.Excluded = b.Without
	s.Votes.ForcedQuorums++
	return Result{}, s.setSole(b.Node)
}

func (b Reunite) apply(s *State, _ Command) (Result, error) {
	if s.Votes.Since == b.Since {
		s.Votes.Excluded = ids.Node{}
	}
	return Result{}, nil
}

func (s *State) setSole(n ids.Node) error {
	if _, ok := s.Nodes[n]; !ok {
		return ErrNoNode
	}
	if other, taken := s.Nodes[s.Votes.Sole]; taken && other.ID != n {
		return fault.Because(ErrInUse, "%s may still have the only vote", other.Name)
	}
	s.Votes.Sole, s.Votes.Since = n, s.Index
	return nil
}

// forgetVote removes a node id that leaves the catalog from Votes, from State.Maintenance and from
// DiskEncryption.ConvertingNode.
func (s *State) forgetVote(n ids.Node) {
	for _, field := range []*ids.Node{&s.Maintenance, &s.Votes.Sole, &s.Votes.Excluded,
		&s.DiskEncryption.ConvertingNode} {
		if *field == n {
			*field = ids.Node{}
		}
	}
}
