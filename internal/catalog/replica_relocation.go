package catalog

import (
	"fmt"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// RelocateReplica records that a replica outside of the in-sync set is not in the pool Listed, but in the pool Found of
// the same node. That happens if the node's disks were reverted to a state before a move (docs/adr/pool-moves.md).
type RelocateReplica struct {
	Epoch   uint64     `json:"Epoch"`
	Volume  ids.Volume `json:"Volume"`
	Version uint64     `json:"Version"`
	Listed  ids.Pool   `json:"Listed"`
	Found   ids.Pool   `json:"Found"`
	// Ahead says that the replica has writes that the members lack. The command then clears StaleReplica.Copying. The
	// recorded resync went to the pool Listed, so the replica in Found is intact, and a rescue may keep it as a
	// snapshot.
	Ahead bool `json:"Ahead,omitempty"`
	// Repeat requests a pool move that brings the replica back to the pool Listed. It is ignored if that move would be
	// refused.
	Repeat bool `json:"Repeat,omitempty"`
	// Lost says that the pool Listed is absent. That pool may come back with a replica that is ahead, so it is kept in
	// Retired.
	Lost bool `json:"Lost,omitempty"`
}

func (b RelocateReplica) apply(s *State, c Command) (Result, error) {
	v, err := s.volumeForReplicaChange(b.Epoch, b.Volume, b.Version)
	if err != nil {
		return Result{}, err
	}
	if slices.ContainsFunc(v.InSync, func(p Place) bool { return p.Pool == b.Listed }) {
		return Result{}, fmt.Errorf("the replica of %s is in sync: %w", v.Name, ErrInUse)
	}
	listed, _ := v.StaleReplicaIn(b.Listed)
	if v, err = s.relocate(v, b.Listed, b.Found); err != nil {
		return Result{}, err
	}
	if b.Lost {
		n, _ := s.nodeWith(b.Found)
		v.Retired, v.StaleReplicas = append(slices.Clone(v.Retired), Place{n.ID, b.Listed}),
			append(slices.Clone(v.StaleReplicas), listed)
		v.updateStaleReplicas(nil, time.Time{})
	}
	for i := range v.StaleReplicas { // relocate has copied the list
		if x := &v.StaleReplicas[i]; x.Pool == b.Found && b.Ahead {
			x.Copying = false
		}
	}
	v.Version++
	s.setVolume(v)
	if move := (MoveToPool{Volume: v.ID, From: b.Found, To: b.Listed, Why: WhyAsked}); b.Repeat &&
		s.View().DryRun(move, c.Time) == nil {
		return move.apply(s, c)
	}
	return Result{}, nil
}

// relocate returns the volume with one replica's pool corrected: the parameter listed is the pool in the catalog, and
// the parameter found is the actual pool. It also corrects the pool in the volume's snapshots.
func (s *State) relocate(v Volume, listed, found ids.Pool) (Volume, error) {
	n, isKnown := s.nodeWith(found)
	switch {
	case !isKnown || listed == found || !slices.Contains(v.Replicas, Place{n.ID, listed}):
		return v, fmt.Errorf("%s: on the node that has pool %s: %w", v.Name, found, ErrNoReplica)
	case slices.Contains(v.Retired, Place{n.ID, found}):
		return v, fmt.Errorf("%s has a former replica in that pool: %w", v.Name, ErrInUse)
	}
	s.switchSnapshots(v.ID, listed, found)
	return v.Relocated(listed, found), nil
}

// Relocated returns a copy of the volume in which all records of one replica name a new pool. The parameters from and
// to are the old and the new pool.
func (v Volume) Relocated(from, to ids.Pool) Volume {
	place := func(p *Place) *ids.Pool { return &p.Pool }
	v.Replicas, v.InSync = replacePool(v.Replicas, from, to, place), replacePool(v.InSync, from, to, place)
	v.StaleReplicas = replacePool(v.StaleReplicas, from, to, func(x *StaleReplica) *ids.Pool { return &x.Pool })
	v.endEligibility() // the epochs of the new pool prove nothing about the replica's past
	v.Volatile = replacePool(v.Volatile, from, to, func(x *VolatileMember) *ids.Pool { return &x.Pool })
	if v.Adopted.Pool == from {
		v.Adopted.Pool = to
	}
	v.Arrivals = slices.DeleteFunc(slices.Clone(v.Arrivals), func(a PoolArrival) bool {
		return a.Epoch <= v.LastServed || a.Pool == to || !v.HasReplicaIn(a.Pool)
	})
	return v
}
