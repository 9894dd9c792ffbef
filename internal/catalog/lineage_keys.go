package catalog

// WithLineageKeys returns the state with the lineage keys added, for a backup. The keys are left out until the upgrade
// is finished.
func (s *State) WithLineageKeys(keys []SecretBytes) *State {
	if s.Upgraded >= LineageKeysSince {
		s = s.clone()
		s.LineageKeys = keys
	}
	return s
}
