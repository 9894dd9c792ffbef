package catalog

import "unicode/utf8"

// MaxClusterName is the length of the longest name of a cluster, in characters.
const MaxClusterName = 64

// SetClusterName names the cluster. An empty Name removes the cluster's name. The proposer validates the name's
// characters. The state machine cannot, because Unicode tables differ between releases, and all nodes must reach the
// same state.
type SetClusterName struct {
	Name string `json:"Name"`
}

func (b SetClusterName) apply(s *State, _ Command) (Result, error) {
	if n := utf8.RuneCountInString(b.Name); n > MaxClusterName {
		return Result{}, invalid("the name of the cluster cannot have %d characters", n)
	}
	s.ClusterName = b.Name
	return Result{}, nil
}
