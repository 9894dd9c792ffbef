package catalog

// Features is a set of those features of versions.go on which decisions of package replication depend. It is a set and
// not a version, so that a simulation can switch off one feature alone.
type Features uint32

// The features. Each is described at its version, which featureVersions names.
const (
	FeatureSnapshots Features = 1 << iota
	FeatureClones
	FeatureShareSnapshots
	FeatureServers
	FeatureAhead
	FeatureEventArgs
	FeatureLeases
	FeatureDiverged
	FeatureRelocations
	FeatureDigests
	FeatureCursors
	FeatureRejoins
	FeatureEligibility
	FeatureReadSnapshots
	FeatureIncidents
)

var featureVersions = map[Features]int{
	FeatureSnapshots:      SnapshotsSince,
	FeatureClones:         ClonesSince,
	FeatureShareSnapshots: ShareSnapshotsSince,
	FeatureServers:        ServersSince,
	FeatureAhead:          AheadSince,
	FeatureEventArgs:      EventArgsSince,
	FeatureLeases:         FollowingSince,
	FeatureDiverged:       DivergedSince,
	FeatureRelocations:    RelocationsSince,
	FeatureDigests:        DigestsSince,
	FeatureCursors:        CursorsSince,
	FeatureRejoins:        RejoinSince,
	FeatureEligibility:    EligibilitySince,
	FeatureReadSnapshots:  ReadSnapshotsSince,
	FeatureIncidents:      IncidentsSince,
}

// features returns the features that all nodes know, and that the finished upgrade allows.
func (s *State) features() Features {
	newest := max(BaseVersion, s.Upgraded)
	for _, n := range s.Nodes {
		newest = min(newest, n.Version)
	}

	var all Features
	for feature, since := range featureVersions {
		if since <= newest {
			all |= feature
		}
	}

	return all
}

// Supports tells whether the cluster may use a feature, as State.MayWrite does for its version.
func (v *View) Supports(feature Features) bool { return v.Features&feature == feature }
