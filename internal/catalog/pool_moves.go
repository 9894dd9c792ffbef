package catalog

import (
	"fmt"
	"slices"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// Further reasons for a PoolMove, besides WhyAsked and WhyDrain.
const (
	WhyClass = "class" // the volume requires another class than its pool has
	WhyFull  = "full"  // its pool is filling up
)

// maxPoolMoves bounds State.PoolMoves.
const maxPoolMoves = 1024

// PoolMove is a request to move replicas from one pool to another pool of the same node (docs/adr/pool-moves.md). It
// stays in the catalog until the node has only one copy of each of them again.
type PoolMove struct {
	// Volume is the volume whose replica moves, with its family (MovingWith); zero: all replicas in From move.
	Volume ids.Volume `json:"Volume,omitzero"`
	From   ids.Pool   `json:"From"`
	To     ids.Pool   `json:"To"`
	Why    string     `json:"Why"`
	// Since is the log index of the command that has requested the move. It identifies the move.
	Since     uint64 `json:"Since"`
	Failed    string `json:"Failed,omitempty"` // why the leader has given the move up
	Cancelled bool   `json:"Cancelled,omitempty"`
}

// IsWanted tells whether the move has neither failed nor been cancelled.
func (m PoolMove) IsWanted() bool { return m.Failed == "" && !m.Cancelled }

// MovesOutOf tells whether one of the moves takes a volume's replica out of a pool. Failed and cancelled moves are
// ignored.
func MovesOutOf(moves []PoolMove, v ids.Volume, from ids.Pool) bool {
	return slices.ContainsFunc(moves, func(m PoolMove) bool {
		return m.From == from && m.IsWanted() && (m.Volume.IsZero() || m.Volume == v)
	})
}

type (
	// MoveToPool adds a PoolMove. It succeeds without a change if the same move is already pending, or if nothing has
	// to move. It cancels another move of the same volume out of the same pool.
	MoveToPool struct {
		Volume ids.Volume       `json:"Volume,omitzero"`
		From   ids.Pool         `json:"From"`
		To     ids.Pool         `json:"To"`
		Why    string           `json:"Why"`
		Limits []ProvisionLimit `json:"Limits,omitempty"`
	}
	// CancelPoolMove cancels the move of a volume out of a pool, if there is one. Replicas that have moved stay where
	// they are.
	CancelPoolMove struct {
		Volume ids.Volume `json:"Volume,omitzero"`
		From   ids.Pool   `json:"From"`
	}
	// EndPoolMove removes a PoolMove once no replica has a second copy left on the node. If Failed is set, the move is
	// marked as failed instead, and stays in the catalog.
	EndPoolMove struct {
		Epoch  uint64 `json:"Epoch"`
		Since  uint64 `json:"Since"`
		Failed string `json:"Failed,omitempty"`
	}
)

func (b MoveToPool) apply(s *State, _ Command) (Result, error) {
	n, isKnown := s.nodeWith(b.From)
	to := slices.IndexFunc(n.Pools, func(p Pool) bool { return p.ID == b.To })
	switch {
	case !isKnown || to < 0 || b.From == b.To:
		return Result{}, invalid("a replica moves between two pools of one node, and %s and %s are not", b.From, b.To)
	case n.Draining || n.Pools[to].Draining:
		return Result{}, fmt.Errorf("pool %s of %s is being emptied: %w", n.Pools[to].Path, n.Name, ErrInUse)
	case !slices.Contains([]string{WhyAsked, WhyDrain, WhyClass, WhyFull}, b.Why):
		return Result{}, invalid("a replica cannot move for the reason %.40q", b.Why)
	}
	m := PoolMove{Volume: b.Volume, From: b.From, To: b.To, Why: b.Why, Since: s.Index}
	moving, size := s.View().MovingWith(m), int64(0)
	isSame := func(o PoolMove) bool { return o.Volume == m.Volume && o.From == m.From && o.To == m.To }
	if i := slices.IndexFunc(s.PoolMoves, isSame); len(moving) == 0 || i >= 0 && s.PoolMoves[i].IsWanted() {
		return Result{}, nil
	}
	for _, v := range moving {
		size += v.Size
	}
	if err := s.checkProvisioning(b.Limits, []Place{{n.ID, b.To}}, size); err != nil {
		return Result{}, err
	}
	s.cancelPoolMove(b.Volume, b.From)
	s.PoolMoves = append(slices.DeleteFunc(s.PoolMoves, isSame), m)
	if len(s.PoolMoves) > maxPoolMoves {
		return Result{}, fmt.Errorf("%d replicas wait to move to other pools: %w", maxPoolMoves, ErrLimit)
	}
	return Result{}, nil
}

func (b CancelPoolMove) apply(s *State, _ Command) (Result, error) {
	s.cancelPoolMove(b.Volume, b.From)
	return Result{}, nil
}

// cancelPoolMove replaces PoolMoves by a copy in which the moves of a volume out of a pool are cancelled.
func (s *State) cancelPoolMove(v ids.Volume, from ids.Pool) {
	s.PoolMoves = slices.Clone(s.PoolMoves)
	for i, m := range s.PoolMoves {
		s.PoolMoves[i].Cancelled = m.Cancelled || m.Volume == v && m.From == from
	}
}

func (b EndPoolMove) apply(s *State, _ Command) (Result, error) {
	if err := s.checkEpoch(b.Epoch); err != nil {
		return Result{}, err
	}
	i := slices.IndexFunc(s.PoolMoves, func(m PoolMove) bool { return m.Since == b.Since })
	s.PoolMoves = slices.Clone(s.PoolMoves)
	switch {
	case len(b.Failed) > MaxText:
		return Result{}, invalid("the reason is too long, with %d bytes", len(b.Failed))
	case i < 0:
	case b.Failed != "":
		s.PoolMoves[i].Failed = b.Failed
	default:
		s.PoolMoves = slices.Delete(s.PoolMoves, i, i+1)
	}
	return Result{}, nil
}

// nodeWith returns the node that has a pool.
func (s *State) nodeWith(pool ids.Pool) (Node, bool) {
	for _, n := range s.Nodes {
		if slices.ContainsFunc(n.Pools, func(p Pool) bool { return p.ID == pool }) {
			return n, true
		}
	}
	return Node{}, false
}

// PoolPath returns the path of a pool, or its id if no node has the pool.
func (v *View) PoolPath(pool ids.Pool) string {
	if v.state != nil {
		n, _ := v.state.nodeWith(pool)
		if i := slices.IndexFunc(n.Pools, func(p Pool) bool { return p.ID == pool }); i >= 0 {
			return n.Pools[i].Path
		}
	}
	return pool.String()
}
