package catalog

import (
	"slices"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// MaxReadSnapshots limits State.ReadSnapshots.
const MaxReadSnapshots = 1024

// SetReadSnapshots records which snapshots somebody reads while a pool is short of space. The next leader spares them,
// too, until their readers have found it.
type SetReadSnapshots struct {
	Epoch     uint64   `json:"Epoch"`
	Snapshots []ids.ID `json:"Snapshots,omitempty"`
}

func (b SetReadSnapshots) apply(s *State, _ Command) (Result, error) {
	if err := s.checkEpoch(b.Epoch); err != nil {
		return Result{}, err
	}
	if len(b.Snapshots) > MaxReadSnapshots {
		return Result{}, invalid("%d snapshots are being read", len(b.Snapshots))
	}

	s.ReadSnapshots = nil
	if len(b.Snapshots) > 0 {
		s.ReadSnapshots = slices.Clone(b.Snapshots)
	}

	return Result{}, nil
}
