package catalog

import (
	"time"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// SetScrubDeadline sets Volume.ScrubDeadline of the listed volumes, or clears it if Deadline is zero. It skips volumes
// that do not exist any more.
type SetScrubDeadline struct {
	Epoch    uint64       `json:"Epoch"`
	Volumes  []ids.Volume `json:"Volumes"`
	Deadline time.Time    `json:"Deadline,omitzero"`
}

func (b SetScrubDeadline) apply(s *State, _ Command) (Result, error) {
	if err := s.checkEpoch(b.Epoch); err != nil {
		return Result{}, err
	}
	var changed []Volume
	for _, id := range b.Volumes {
		if v, ok := s.Volumes[id]; ok {
			v.ScrubDeadline = b.Deadline
			changed = append(changed, v)
		}
	}
	s.setVolumes(changed)
	return Result{}, nil
}

// IsScrubOverdue tells whether the volume's scrub should have ended before the time now.
func (v Volume) IsScrubOverdue(now time.Time) bool {
	return !v.ScrubDeadline.IsZero() && now.After(v.ScrubDeadline)
}
