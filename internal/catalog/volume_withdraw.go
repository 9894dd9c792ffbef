package catalog

import (
	"fmt"
	"maps"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// Withdraw ends all exports of a volume that the leader cannot serve, and removes its reservations
// (docs/adr/withdraw.md). It is refused if the volume was served under the current epoch.
type Withdraw struct {
	Epoch  uint64     `json:"Epoch"`
	Volume ids.Volume `json:"Volume"`
}

func (b Withdraw) apply(s *State, _ Command) (Result, error) {
	return Result{}, s.withdraw(b)
}

func (s *State) withdraw(b Withdraw) error {
	if err := s.checkEpoch(b.Epoch); err != nil {
		return err
	}
	v, ok := s.Volumes[b.Volume]
	switch {
	case !ok:
		return ErrNoVolume
	case v.LastServed == b.Epoch:
		return fmt.Errorf("%s is served: %w", v.Name, ErrInUse)
	}
	s.Exports, s.Shares = maps.Clone(s.Exports), maps.Clone(s.Shares)
	delete(s.Exports, v.ID)
	s.endFollowing(v.ID)
	delete(s.Shares, v.ID)
	s.setMaps(v.ID, nil)
	s.endSnapshotExports(v.ID)
	s.endReservations(v.ID)
	s.endOutcomes(v.ID)
	return nil
}
