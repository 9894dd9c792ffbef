package place

import (
	"slices"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// Space is the free space of a pool.
type Space struct {
	Node ids.Node
	Pool ids.Pool
	Free int64 // bytes
	// Spared is how many bytes of the pool copies leave to the writes of hosts (invariant 28).
	Spared int64
	// Tight says that the pool would promise more space than it may if it got the new replica. Such a pool is not
	// chosen.
	Tight bool
	// Doubtful says that the pool is in memory or on the system's disk, which is probably a mistake. Such a pool is
	// chosen only if no other one has space.
	Doubtful bool
}

// before tells whether the pool s is preferred to the pool t. Pools without free space come last.
func (s Space) before(t Space) bool {
	if (s.Free > 0) != (t.Free > 0) {
		return s.Free > 0
	}
	if s.Doubtful != t.Doubtful {
		return t.Doubtful
	}
	return s.Free > t.Free
}

// Refusal says why one pool cannot get a new replica.
type Refusal struct {
	Place      catalog.Place
	Why        Obstacle
	Free, Need int64 // bytes, if Why is PoolTooFull
}

// Choose chooses places for new replicas, each on another node, in pools with at least need bytes free. The
// best pools are chosen first (see Space.before); among equal ones the first. refused says why the other pools were
// not suitable.
func Choose(options []Option, replicas int, need int64) (places []catalog.Place, refused []Refusal) {
	var fit []Option
	for _, s := range options {
		r := Refusal{Place: catalog.Place{Node: s.Node, Pool: s.Pool}, Why: s.Obstacle}
		switch {
		case s.Obstacle != "":
		case s.Free < need:
			r.Why, r.Free, r.Need = PoolTooFull, s.Free, need
		case s.Tight:
			r.Why = PoolPromised
		default:
			fit = append(fit, s)
			continue
		}
		refused = append(refused, r)
	}
	slices.SortStableFunc(fit, func(a, b Option) int {
		switch {
		case a.IsSource != b.IsSource && a.IsSource, a.IsSource == b.IsSource && a.before(b.Space):
			return -1
		case a.IsSource != b.IsSource, b.before(a.Space):
			return 1
		}
		return 0
	})
	for _, s := range fit {
		if len(places) < replicas && !catalog.HasNode(places, s.Node) {
			places = append(places, catalog.Place{Node: s.Node, Pool: s.Pool})
		}
	}
	return places, refused
}
