package catalog

import (
	"fmt"
	"slices"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// VolatileMember names a member of an in-sync set that may acknowledge writes before they are durable on it. This holds
// for one incarnation of the member (invariant 10).
type VolatileMember struct {
	Pool        ids.Pool `json:"Pool"`
	Incarnation ids.ID   `json:"Incarnation"`
}

type (
	// SetVolatile replaces the list of a volume's volatile members. The volume's mirror adds a member to the list
	// before that member acknowledges a write that is not durable. It removes the member once all writes are durable
	// there: docs/adr/incarnation.md.
	SetVolatile struct {
		Epoch   uint64           `json:"Epoch"`
		Volume  ids.Volume       `json:"Volume"`
		Members []VolatileMember `json:"Members"`
	}
	// SetDurability changes what an acknowledgement means for a volume: that the write is durable, or, with Memory,
	// that it is in the memory of the members.
	SetDurability struct {
		Volume ids.Volume `json:"Volume"`
		Memory bool       `json:"Memory"`
	}
)

func (b SetVolatile) apply(s *State, _ Command) (Result, error) {
	return Result{}, s.setVolatile(b)
}

func (b SetDurability) apply(s *State, _ Command) (Result, error) {
	return Result{}, s.setDurability(b)
}

func (s *State) setVolatile(b SetVolatile) error {
	if err := s.checkEpoch(b.Epoch); err != nil {
		return err
	}
	v, ok := s.Volumes[b.Volume]
	switch {
	case !ok:
		return ErrNoVolume
	case len(b.Members) > MaxReplicas:
		return invalid("%s cannot have %d members with writes in memory", v.Name, len(b.Members))
	}
	v.Volatile = b.Members
	v.dropVolatile()
	s.setVolume(v)
	return nil
}

// dropVolatile removes from Volatile the members that have left the in-sync set. If such a replica comes back, a
// resync gives it everything that it lacks.
func (v *Volume) dropVolatile() {
	v.Volatile = slices.DeleteFunc(slices.Clone(v.Volatile), func(x VolatileMember) bool {
		return !slices.ContainsFunc(v.InSync, func(p Place) bool { return p.Pool == x.Pool })
	})
	if len(v.Volatile) == 0 {
		v.Volatile = nil
	}
}

func (s *State) setDurability(b SetDurability) error {
	v, ok := s.Volumes[b.Volume]
	switch {
	case !ok:
		return ErrNoVolume
	case v.Foreign:
		return fmt.Errorf("%s: %w", v.Name, ErrNotServed)
	}
	v.Memory = b.Memory
	s.setVolume(v)
	return nil
}
