package catalog

import "slices"

// MaxRevocations bounds each list of Revocations.
const MaxRevocations = 4096

// Revocations remembers the access that admins have removed, so that a site's file does not grant it again unasked. An
// entry is a digest, which package grants makes. Each list has the oldest first, and is never changed in place. The
// lists are apart, so that the daily work with volumes cannot evict a dismissed user.
type Revocations struct {
	Users   []uint64 `json:"Users,omitempty"`
	Hosts   []uint64 `json:"Hosts,omitempty"` // also all else that belongs to no user and no volume
	Volumes []uint64 `json:"Volumes,omitempty"`
}

// RecordRevocations adds entries to State.Revocations. It is committed together with the removal.
type RecordRevocations struct {
	Revocations Revocations `json:"Revocations"`
}

func (b RecordRevocations) apply(s *State, _ Command) (Result, error) {
	s.Revocations.Users = withRevocations(s.Revocations.Users, b.Revocations.Users)
	s.Revocations.Hosts = withRevocations(s.Revocations.Hosts, b.Revocations.Hosts)
	s.Revocations.Volumes = withRevocations(s.Revocations.Volumes, b.Revocations.Volumes)

	return Result{}, nil
}

// withRevocations appends entries to a list. One that the list has already moves to its end.
func withRevocations(list, more []uint64) []uint64 {
	if len(more) == 0 {
		return list
	}

	more = slices.Compact(slices.Sorted(slices.Values(more)))
	others := slices.DeleteFunc(slices.Clone(list), func(entry uint64) bool {
		_, isAdded := slices.BinarySearch(more, entry)
		return isAdded
	})

	return appendBounded(others, MaxRevocations, more...)
}
