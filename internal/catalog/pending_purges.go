package catalog

import (
	"slices"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// The leader deletes the replicas of the volumes in State.Deleted. This file keeps a volume in that list until each of
// its pools has confirmed the deletion or was removed, however long a pool is offline.

// MaxPendingPurges bounds State.PendingPurges. An offline pool gets no new replicas, so a node adds at most MaxVolumes
// entries while it is off. Only pools that keep failing to delete, or that vanish without a removal, can fill the list.
const MaxPendingPurges = MaxNodes * MaxVolumes

// PendingPurge says that a pool may still have a replica of a purged volume.
type PendingPurge struct {
	Volume ids.Volume `json:"Volume"`
	Pool   ids.Pool   `json:"Pool"`
}

// ConfirmPurges removes entries from State.PendingPurges, because their pools have deleted the replicas.
type ConfirmPurges struct {
	Purges []PendingPurge `json:"Purges"`
}

func (b ConfirmPurges) apply(s *State, _ Command) (Result, error) {
	isConfirmed := map[PendingPurge]bool{}
	for _, p := range b.Purges {
		isConfirmed[p] = true
	}

	s.PendingPurges = without(s.PendingPurges, func(p PendingPurge) bool { return isConfirmed[p] })

	return Result{}, nil
}

// recordPurge adds a volume to Deleted, and evicts the older entries for which no pool is awaited.
func (s *State) recordPurge(v *Volume) {
	if s.Upgraded >= PendingPurgesSince {
		var added []PendingPurge
		for _, p := range slices.Concat(v.Replicas, v.Retired) {
			added = append(added, PendingPurge{v.ID, p.Pool})
		}

		s.PendingPurges = appendBounded(s.PendingPurges, MaxPendingPurges, added...)
	}

	isPending := map[ids.Volume]bool{}
	for _, p := range s.PendingPurges {
		isPending[p.Volume] = true
	}

	older := max(len(s.Deleted)+1-MaxDeleted, 0)
	awaited := without(s.Deleted[:older], func(id ids.Volume) bool { return !isPending[id] })
	s.Deleted = slices.Concat(awaited, s.Deleted[older:], []ids.Volume{v.ID})
}

// forgetPurgesIn ends the wait for a pool that is removed.
func (s *State) forgetPurgesIn(pool ids.Pool) {
	s.PendingPurges = without(s.PendingPurges, func(p PendingPurge) bool { return p.Pool == pool })
}
