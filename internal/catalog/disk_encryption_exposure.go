package catalog

import "slices"

// This file derives from the catalog which secrets a former recovery key still reveals
// (appliance/storage/diskencryption/DESIGN.md).

func (l NodeEncryption) minVersion() int {
	if l.Stale || l.Leaked || len(l.Exposed)+len(l.From) > 0 {
		return RenewalSince
	}
	return DiskEncryptionSince
}

// NeedsConversion tells whether the node has to restart, so that its state is copied into a new LUKS file.
func (l NodeEncryption) NeedsConversion() bool { return !l.StateEncrypted || l.Stale }

// NodesToConvert names the nodes whose state directories are unencrypted, or can be opened with a former recovery key.
func (s *State) NodesToConvert() []string {
	return s.nodeNamesMatching(func(_ Node, l NodeEncryption) bool { return l.NeedsConversion() })
}

// StaleNodes names the nodes whose state directories can be opened with a former recovery key, and do not hold the
// present key.
func (s *State) StaleNodes() []string {
	return s.nodeNamesMatching(func(_ Node, l NodeEncryption) bool { return l.Stale })
}

// LeakedNodes names the nodes whose state directories can be opened with a former recovery key, and hold the present
// key.
func (s *State) LeakedNodes() []string {
	return s.nodeNamesMatching(func(_ Node, l NodeEncryption) bool { return l.Leaked })
}

// IsChangingRecoveryKey tells whether a node may still have LUKS key slots for a former recovery key.
func (s *State) IsChangingRecoveryKey() bool {
	return len(s.nodeNamesMatching(func(_ Node, l NodeEncryption) bool {
		return l.RemainingKey != "" && l.RemainingKey != s.DiskEncryption.Key
	})) > 0
}

// ProtectsNewSecrets tells whether a secret that is added to the catalog now can be read only with the present recovery
// key.
func (s *State) ProtectsNewSecrets() bool {
	return s.DiskEncryption.IsOn() && len(s.NodesToConvert()) == 0 && !s.IsChangingRecoveryKey()
}

// MayBind tells whether a node may bind its disks with the policy p. It is false while that would seal a new recovery
// key to an outdated key of a key server, because old copies of that server's system disk still contain the outdated
// key.
func (s *State) MayBind(p UnlockPolicy) bool {
	return !s.IsChangingRecoveryKey() || len(s.nodeNamesMatching(func(n Node, l NodeEncryption) bool {
		return l.Round != p.Round && slices.Contains(p.Names(), n.Name)
	})) == 0
}

// ExposedSecrets has the secrets that a former recovery key reveals, and that are still valid.
type ExposedSecrets struct {
	ClusterKeys  bool
	AdminToken   bool
	Tokens       []string // the names of exposed API tokens with the role admin
	Repositories []string
}

// ExposedSecrets returns those of the current secrets whose digests are in DiskEncryption.ExposedSecrets.
func (s *State) ExposedSecrets() ExposedSecrets {
	return s.secretsMatching(func(digest string) bool {
		return slices.Contains(s.DiskEncryption.ExposedSecrets,
			digest)
	})
}

// secretsMatching returns the secrets for whose digests the function holds returns true. A digest changes when its
// secret is replaced.
func (s *State) secretsMatching(holds func(digest string) bool) (k ExposedSecrets) {
	k.ClusterKeys = holds(shortDigest("cluster", s.Lineage, s.Keys.CA)) // A catalog restore makes keys but sets no CA.
	k.AdminToken = holds(shortDigest("admin", s.Admin))
	for _, a := range s.APITokens {
		if a.Role == "admin" && holds(shortDigest("token", a.Digest)) {
			k.Tokens = append(k.Tokens, a.Name)
		}
	}
	for _, r := range s.RepositoriesByName() {
		if holds(shortDigest("repository", r.Unique)) {
			k.Repositories = append(k.Repositories, r.Name)
		}
	}
	return k
}

// recordExposedSecrets records all present secrets as exposed. It is called while a former recovery key opens a node's
// state directory, and once more when that directory has been replaced.
func (s *State) recordExposedSecrets(isStale bool) {
	var all []string
	s.secretsMatching(func(digest string) bool {
		all = append(all, digest)
		return false
	})
	if s.DiskEncryption.ExposedSecrets = all; !isStale {
		s.restartKeyChange() // the replaced directory may contain the cluster's next keys
	}
}
