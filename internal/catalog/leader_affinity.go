package catalog

import (
	"maps"
	"time"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// maxPinDuration is the largest PinLeader.For.
const maxPinDuration = 7 * 24 * time.Hour

// LeaderAffinity decides whether the leadership moves automatically to the node that is co-located with the busiest
// host.
type LeaderAffinity struct {
	On bool `json:"On,omitempty"` // an admin allows it
	// Hosts maps the name of a host to the node on the same machine. The zero id stands for no node. For hosts that are
	// not listed, the co-located node is detected automatically. The map is never changed in place.
	Hosts map[string]ids.Node `json:"Hosts,omitempty"`
	// PinnedAt is when the leadership last moved to its preferred node, and PinnedFor is how long it stays there.
	PinnedAt  time.Time     `json:"Kept,omitzero"`
	PinnedFor time.Duration `json:"For,omitempty"`
	// Chosen is set if an admin named the node for that last move. Otherwise the move was automatic.
	Chosen bool `json:"Chosen,omitempty"`
}

type (
	// SetLeaderAffinity enables or disables automatic moves of the leadership. Enabling them also ends the pin of an
	// earlier PinLeader.
	SetLeaderAffinity struct {
		On bool `json:"On"`
	}
	// SetHostNode records which node is co-located with a host. If Node is nil, the co-located node is detected
	// automatically. The zero id means that no node is co-located with the host.
	SetHostNode struct {
		Host string    `json:"Host"`
		Node *ids.Node `json:"Node,omitempty"`
	}
	// PinLeader is committed before the leadership moves to a node. It suppresses automatic moves for the duration For.
	PinLeader struct {
		For    time.Duration `json:"For"`
		Chosen bool          `json:"Chosen,omitempty"` // an admin has named the node
	}
)

func (b SetLeaderAffinity) apply(s *State, _ Command) (Result, error) {
	if s.LeaderAffinity.On = b.On; b.On {
		s.LeaderAffinity.PinnedAt, s.LeaderAffinity.PinnedFor, s.LeaderAffinity.Chosen = time.Time{}, 0, false
	}
	return Result{}, nil
}

func (b SetHostNode) apply(s *State, _ Command) (Result, error) {
	if _, ok := s.Hosts[b.Host]; !ok {
		return Result{}, ErrNoHost
	}
	if b.Node == nil {
		s.forgetHostNode(b.Host)
		return Result{}, nil
	}
	if n, ok := s.Nodes[*b.Node]; !b.Node.IsZero() && (!ok || n.Witness) {
		return Result{}, invalid("a host can only share its machine with a storage node, and %s is none", b.Node)
	}
	s.LeaderAffinity.Hosts = maps.Clone(s.LeaderAffinity.Hosts)
	if s.LeaderAffinity.Hosts == nil {
		s.LeaderAffinity.Hosts = map[string]ids.Node{}
	}
	s.LeaderAffinity.Hosts[b.Host] = *b.Node
	return Result{}, nil
}

func (b PinLeader) apply(s *State, c Command) (Result, error) {
	if b.For < 0 || b.For > maxPinDuration {
		return Result{}, invalid("the leadership cannot stay for %v, only for up to %v", b.For, maxPinDuration)
	}
	s.LeaderAffinity.PinnedAt, s.LeaderAffinity.PinnedFor, s.LeaderAffinity.Chosen = c.Time, b.For, b.Chosen
	return Result{}, nil
}

// forgetHostNode removes the node that an admin has set for a host. It is also called when the host is removed, because
// another host may get its name.
func (s *State) forgetHostNode(host string) {
	if _, ok := s.LeaderAffinity.Hosts[host]; !ok {
		return
	}
	s.LeaderAffinity.Hosts = maps.Clone(s.LeaderAffinity.Hosts)
	delete(s.LeaderAffinity.Hosts, host)
	if len(s.LeaderAffinity.Hosts) == 0 {
		s.LeaderAffinity.Hosts = nil
	}
}
