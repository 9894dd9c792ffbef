package catalog

import (
	"fmt"
	"slices"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// SwitchPool commits a PoolMove for some volumes, atomically: from now on the copies in To are their replicas on Node.
// The node has confirmed under this epoch that these copies are durable and equal to those in From, and none of the
// volumes has been served since. It succeeds if none of the volumes has a replica in From any more.
type SwitchPool struct {
	Epoch   uint64       `json:"Epoch"`
	Node    ids.Node     `json:"Node"`
	From    ids.Pool     `json:"From"`
	To      ids.Pool     `json:"To"`
	Volumes []ids.Volume `json:"Volumes"`
}

// PoolArrival says under which epoch a replica has moved into a pool, or was readmitted, while its volume was not
// served. The pool may never have seen the older epoch under which the volume was last served, so EpochOf uses this
// epoch for it.
type PoolArrival struct {
	Pool  ids.Pool `json:"Pool"`
	Epoch uint64   `json:"Epoch"`
}

// EpochOf returns the lowest epoch that a member's pool must have accepted. With a lower epoch, the member may lack
// acknowledged writes (invariant 14). The result is 0 if the volume was never served.
func (v *Volume) EpochOf(pool ids.Pool) uint64 {
	if i := slices.IndexFunc(v.Arrivals, func(a PoolArrival) bool { return a.Pool == pool }); i >= 0 &&
		v.LastServed != 0 {
		return max(v.LastServed, v.Arrivals[i].Epoch)
	}
	return v.LastServed
}

func (b SwitchPool) apply(s *State, _ Command) (Result, error) {
	if err := s.checkEpoch(b.Epoch); err != nil {
		return Result{}, err
	}
	isWanted := slices.ContainsFunc(s.PoolMoves, func(m PoolMove) bool {
		return m.From == b.From && m.To == b.To && m.IsWanted()
	})
	n, _ := s.nodeWith(b.To)
	for _, id := range b.Volumes {
		t, isTrashed := s.Trash[id]
		v := s.Volumes[id]
		if isTrashed {
			v = t.Volume
		}
		switch {
		case !v.HasReplicaIn(b.From): // it was purged meanwhile, or the command is repeated
			continue
		case !isWanted:
			return Result{}, fmt.Errorf("%s: the move was cancelled: %w", v.Name, ErrNoReplica)
		case n.ID != b.Node || !slices.Contains(v.Replicas, Place{b.Node, b.From}):
			return Result{}, fmt.Errorf("%s: a pool has left the node: %w", v.Name, ErrNoNode)
		case v.Foreign || slices.Contains(v.Retired, Place{b.Node, b.To}):
			return Result{}, fmt.Errorf("%s has another replica in that pool, or may have: %w", v.Name, ErrInUse)
		}
		v.switchPool(b)
		s.switchSnapshots(id, b.From, b.To)
		if isTrashed {
			t.Volume = v
			s.setTrash(t)
		} else {
			s.setVolume(v)
		}
	}
	return Result{}, nil
}

// replacePool returns a copy of a list in which one pool id (the parameter from) is replaced by another (the parameter
// to). The function pool returns a pointer to the pool field of an element.
func replacePool[T any](list []T, from, to ids.Pool, pool func(*T) *ids.Pool) []T {
	list = slices.Clone(list)
	for i := range list {
		if p := pool(&list[i]); *p == from {
			*p = to
		}
	}
	return list
}

// switchPool transfers everything that the volume records about its replica in the old pool to the new pool.
func (v *Volume) switchPool(b SwitchPool) {
	*v = v.Relocated(b.From, b.To)
	if v.LastServed != b.Epoch {
		v.Arrivals = append(v.Arrivals, PoolArrival{b.To, b.Epoch})
	}
	v.Version++
}

// switchSnapshots records that the snapshots of a volume that were complete in the old pool are complete in the new
// one.
func (s *State) switchSnapshots(v ids.Volume, from, to ids.Pool) {
	s.clearCompleteSnapshots(v, to)
	list := slices.Clone(s.Snapshots[v])
	for i := range list {
		list[i].CompleteIn = replacePool(list[i].CompleteIn, from, to, func(p *ids.Pool) *ids.Pool { return p })
	}
	s.setSnapshots(v, list)
}
