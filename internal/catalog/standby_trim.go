package catalog

import (
	"slices"

	"github.com/pmsapp/pmsapp/internal/fault"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// TrimPoints reduces recovery points that are pinned for a deleted volume to what no later point has.
type TrimPoints struct {
	Points []ids.ID `json:"Points"`
}

// Trimmed returns the point with index i as TrimPoints leaves it, and whether that frees a snapshot. It keeps the
// volumes that the primary has deleted or forced since.
func (s *State) Trimmed(i int) (trimmed RecoveryPoint, hasChanged bool) {
	trimmed = s.Pairing.Points[i]
	trimmed.Volumes = slices.Clone(trimmed.Volumes)

	later := s.snapshotsAfter(i)
	for k, w := range trimmed.Volumes {
		before, had := s.SnapshotByID(w.Volume, w.Snapshot)
		after, has := s.SnapshotByID(w.Volume, later[w.Volume])
		if had && has && !w.Deleted && !isForcedBetween(before, after) {
			trimmed.Volumes[k], hasChanged = PointVolume{Name: w.Name}, true
		}
	}

	if !hasChanged || !slices.ContainsFunc(trimmed.Volumes, func(w PointVolume) bool { return !w.Snapshot.IsZero() }) {
		return s.Pairing.Points[i], false
	}

	trimmed.Whole, trimmed.Cut, trimmed.Trimmed = false, ids.ID{}, true
	return trimmed, true
}

// markDeleted records for which volumes a point has just been pinned.
func (s *State) markDeleted(last *RecoveryPoint, next RecoveryPoint) {
	if last.Pinned != PinnedVolumeDeleted || s.Upgraded < FailbackSince {
		return
	}

	isInNext := map[ids.Volume]bool{}
	for _, w := range next.Volumes {
		isInNext[w.Volume] = true
	}

	last.Volumes, last.PinnedAt = slices.Clone(last.Volumes), next.Made
	for i, w := range last.Volumes {
		last.Volumes[i].Deleted = !w.Volume.IsZero() && !isInNext[w.Volume]
	}
}

// snapshotsAfter returns the first snapshot of each volume in the points after the one with index i.
func (s *State) snapshotsAfter(i int) map[ids.Volume]ids.ID {
	later := map[ids.Volume]ids.ID{}
	for _, point := range slices.Backward(s.Pairing.Points[i+1:]) {
		for _, w := range point.Volumes {
			if !point.HasOwnData() {
				later[w.Volume] = w.Snapshot
			}
		}
	}

	return later
}

// PrecedesForce reports whether the point with index i is the last one before a volume was forced at the primary.
func (s *State) PrecedesForce(i int) bool {
	later := s.snapshotsAfter(i)

	return slices.ContainsFunc(s.Pairing.Points[i].Volumes, func(w PointVolume) bool {
		before, _ := s.SnapshotByID(w.Volume, w.Snapshot)
		after, _ := s.SnapshotByID(w.Volume, later[w.Volume])
		return isForcedBetween(before, after)
	})
}

func isForcedBetween(before, after Snapshot) bool {
	return before.Origin != nil && after.Origin != nil && before.Origin.Lineage != after.Origin.Lineage
}

func (b TrimPoints) apply(s *State, c Command) (Result, error) {
	p := &s.Pairing
	whole, _ := p.NewestWhole()
	p.Points = slices.Clone(p.Points)

	for i, x := range p.Points {
		switch {
		case !slices.Contains(b.Points, x.ID):
		case x.Pinned != PinnedVolumeDeleted || x.ID == whole.ID || p.Promotion != nil && p.Promotion.Point == x.ID:
			return Result{}, fault.Because(ErrInUse, "recovery point %s has to keep all its volumes", x.Name)
		default:
			p.Points[i], _ = s.Trimmed(i)
		}
	}

	s.deletePoints(c.Time, func(RecoveryPoint) bool { return false }) // It frees what no point names any more.
	return Result{}, nil
}
