package catalog

import "slices"

// MaxRevocations bounds each list of Revocations.
const MaxRevocations = 4096

// Revocations remembers the access that admins have removed, so that no site's file or restore grants it again unasked.
// An entry is a digest, which package grants makes. Each list has the oldest first, and is never changed in place.
// The lists are apart, so that the daily work with volumes cannot evict a dismissed user.
type Revocations struct {
	Users   []uint64 `json:"Users,omitempty"`
	Hosts   []uint64 `json:"Hosts,omitempty"` // also all else that belongs to no user and no volume
	Volumes []uint64 `json:"Volumes,omitempty"`
}

// RecordRevocations adds entries to State.Revocations. It is committed together with the removal.
type RecordRevocations struct {
	Revocations Revocations `json:"Revocations"`
	AreLifted   bool        `json:"AreLifted,omitempty"` // the entries are removed instead
}

func (b RecordRevocations) apply(s *State, _ Command) (Result, error) {
	s.Revocations.Users = b.applyTo(s.Revocations.Users, b.Revocations.Users)
	s.Revocations.Hosts = b.applyTo(s.Revocations.Hosts, b.Revocations.Hosts)
	s.Revocations.Volumes = b.applyTo(s.Revocations.Volumes, b.Revocations.Volumes)

	return Result{}, nil
}

// applyTo appends entries to a list, or lifts them. One that the list has already moves to its end.
func (b RecordRevocations) applyTo(list, more []uint64) []uint64 {
	if len(more) == 0 {
		return list
	}

	more = slices.Compact(slices.Sorted(slices.Values(more)))
	others := without(list, func(entry uint64) bool {
		_, isAdded := slices.BinarySearch(more, entry)
		return isAdded
	})

	if b.AreLifted {
		return others
	}

	return appendBounded(others, MaxRevocations, more...)
}
