package catalog

import (
	"fmt"
	"maps"
	"slices"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// The catalog records how many replicas each volume is to have (Volume.Wanted), so that replicas that are lost with
// their node or pool are replaced. The number follows from the commands with which admins add and remove replicas.
// SetWanted sets another number. The catalog records it only once the upgrade is finished.

// SetWanted sets how many replicas a volume is to have. The number cannot be lower than the number of its present
// replicas that are not being removed. Missing replicas are added when there is a place for them.
type SetWanted struct {
	Volume ids.Volume `json:"Volume"`
	Wanted int        `json:"Wanted"` // 1 to MaxReplicas
}

func (b SetWanted) apply(s *State, _ Command) (Result, error) {
	return Result{}, s.setWanted(b)
}

// StayingReplicas returns how many replicas of the volume are not leaving, whether they are in sync or not.
func (v *Volume) StayingReplicas() int { return len(v.Replicas) - len(v.Leaving) }

// StayingPlaces returns the places of these replicas.
func (v *Volume) StayingPlaces() []Place {
	return slices.DeleteFunc(slices.Clone(v.Replicas), func(p Place) bool {
		_, isLeaving := v.LeaveOf(p.Node)
		return isLeaving
	})
}

// MissingReplicas returns how many replicas still have to be added to the volume.
func (v *Volume) MissingReplicas() int { return max(v.Wanted-v.StayingReplicas(), 0) }

// keepsWanted tells whether the state records how many replicas volumes are to have.
func (s *State) keepsWanted() bool { return s.MayWrite(wantedSince) == nil }

// wantMore raises Wanted to the number of replicas that the volume has now, if that is higher.
func (s *State) wantMore(v *Volume) {
	if s.keepsWanted() {
		v.Wanted = max(v.Wanted, v.StayingReplicas(), 1)
	}
}

// wantFewer sets Wanted to the number of replicas that stay after an admin has removed one.
func (s *State) wantFewer(v *Volume) {
	if s.keepsWanted() {
		v.Wanted = max(v.StayingReplicas(), 1) // the last replica stays until another one replaces it
	}
}

// beginWanted sets Wanted for all volumes when the upgrade is finished, to the number of replicas that they have.
func (s *State) beginWanted() {
	s.Volumes, s.Trash = maps.Clone(s.Volumes), maps.Clone(s.Trash)
	for id, v := range s.Volumes {
		s.wantMore(&v)
		s.Volumes[id] = v
	}
	for id, t := range s.Trash {
		s.wantMore(&t.Volume)
		s.Trash[id] = t
	}
}

func (s *State) setWanted(b SetWanted) error {
	v, ok := s.Volumes[b.Volume]
	switch {
	case !ok:
		return ErrNoVolume
	case b.Wanted < 1 || b.Wanted > MaxReplicas:
		return invalid("%s: %d replicas, not 1 to %d", v.Name, b.Wanted, MaxReplicas)
	case b.Wanted < v.StayingReplicas():
		return fmt.Errorf("%s has %d replicas, and is to have %d: %w", v.Name, v.StayingReplicas(), b.Wanted, ErrInUse)
	}
	v.Wanted = b.Wanted
	s.setVolume(v)
	return nil
}
