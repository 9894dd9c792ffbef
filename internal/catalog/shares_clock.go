package catalog

import (
	"time"

	"github.com/pmsapp/pmsapp/internal/fault"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// ResetShareClock sets the clock of a share back to the time To (appliance/base/clustertime/DESIGN.md). The share must
// not be exported, and its proposer has closed it. If the clock is not ahead of To, nothing changes.
type ResetShareClock struct {
	Epoch  uint64     `json:"Epoch"`
	Volume ids.Volume `json:"Volume"`
	To     time.Time  `json:"To"`
}

func (b ResetShareClock) apply(s *State, _ Command) (Result, error) {
	if err := s.mayExport(b.Epoch, b.Volume); err != nil {
		return Result{}, err
	}

	v := s.Volumes[b.Volume]
	tree := s.Trees[b.Volume]
	_, isExported := s.Shares[b.Volume]
	switch {
	case tree == nil:
		return Result{}, ErrNoShare
	case isExported:
		return Result{}, fault.Because(ErrInUse, "share %s is exported", v.Name)
	case v.Rollback != nil:
		return Result{}, fault.Because(ErrInUse, "%s is being rolled back to a snapshot", v.Name)
	case b.To.Unix() <= 0 || b.To.Year() >= 2100:
		return Result{}, invalid("a share's clock cannot be set to %s", b.To.Format(time.DateOnly))
	case tree.Clock() <= b.To.UnixNano():
		return Result{}, nil
	}

	// The times of files no longer tell whether they have changed since an earlier snapshot.
	v.Forced = s.Index
	s.setVolume(v)
	s.setTree(v.ID, tree.WithClockReset(b.To.UnixNano()))

	return Result{}, nil
}
