package catalog

import (
	"slices"
	"strings"

	"github.com/pmsapp/pmsapp/internal/fault"
)

// CatalogKey is the key that seals the secrets in the backups of the catalog, unless the cluster is encrypted.
type CatalogKey struct {
	Key       Secret `json:"Key,omitempty"`
	Confirmed bool   `json:"Confirmed,omitempty"` // an admin has typed it back from its recovery sheet
	Needed    bool   `json:"Needed,omitempty"`    // a backup has left a node, and may outlast all state directories
}

// SealedSecrets has the secrets that were taken out of a backup of the catalog.
type SealedSecrets struct {
	Paths []string `json:"Paths,omitempty"` // where they were, sorted (State.ReplaceSecrets)
	Data  []byte   `json:"Data,omitempty"`  // empty: the cluster had no key yet, so they were left out
}

// SetCatalogKey stores the catalog's key, if the present one is Former. Needed is never cleared, and Confirmed only by
// another key.
type SetCatalogKey struct {
	Former Secret     `json:"Former,omitempty"`
	Key    CatalogKey `json:"Key"`
}

// ErrCatalogKeyChanged is returned for a SetCatalogKey that another one has overtaken.
var ErrCatalogKeyChanged = fault.New(fault.Conflict, "the catalog's key was changed just now",
	"pmsapp catalog sheet prints the present sheet")

func (b SetCatalogKey) apply(s *State, _ Command) (Result, error) {
	was := s.CatalogKey

	switch {
	case b.Key.Key == "" || len(b.Key.Key) > MaxText:
		return Result{}, invalid("a key of %d bytes", len(b.Key.Key))
	case b.Former != was.Key:
		return Result{}, ErrCatalogKeyChanged
	}

	s.CatalogKey = CatalogKey{Key: b.Key.Key, Needed: b.Key.Needed || was.Needed,
		Confirmed: b.Key.Confirmed || (was.Confirmed && b.Key.Key == was.Key)}

	return Result{}, nil
}

// SealsSecrets tells whether the backups of the catalog have their secrets sealed with State.CatalogKey.
func (s *State) SealsSecrets() bool {
	return !s.DiskEncryption.IsOn() && s.Upgraded >= SealedSecretsSince
}

// WithoutUnrestoredSecrets returns the state without the secrets that a restore drops anyway.
func (s *State) WithoutUnrestoredSecrets() *State {
	s = s.clone()
	s.SecondFactors, s.Heartbeat = nil, Heartbeat{}
	s.Pairing.dropTokens()
	s.dropPasswords()

	if copies := s.Overrides.Backup; copies != nil {
		s.Overrides.Backup = &BackupCopies{Directory: copies.Directory}
	}

	return s
}

// A stand-in takes the place of a password that a restore lacked. It keeps the login closed, because nobody knows its
// random part. Windows accepts no longer CHAP secret.
const (
	standInPrefix = "lost:"
	standInLength = 16
)

// StandIn returns the stand-in for a lost password. The parameter random must have 11 characters or more.
func StandIn(random string) SecretBytes { return SecretBytes(standInPrefix + random)[:standInLength] }

func isStandIn[T Secret | SecretBytes](secret T) bool {
	return len(secret) == standInLength && strings.HasPrefix(string(secret), standInPrefix)
}

// SecretKind says what a secret is for.
type SecretKind string

// These kinds of secrets have to be set again after a restore without the catalog's key.
const (
	SecretOfHost     SecretKind = "host"     // its CHAP secret
	SecretOfTarget   SecretKind = "mutual"   // the secret of a host for mutual CHAP
	SecretOfExport   SecretKind = "export"   // its CHAP secret
	SecretOfReceiver SecretKind = "receiver" // its address, and its password or key
	SecretOfUPS      SecretKind = "ups"      // the password for the UPS of a node
)

// MissingSecret is a secret that a restore of the catalog lacked.
type MissingSecret struct {
	Kind SecretKind
	Name string // of the host, the volume, the receiver or the node
	User string // the name that goes with the secret, if there is one
}

// MissingSecrets returns those that nobody has set again. For repositories, see Secrets.AreMissing.
func (s *State) MissingSecrets() (all []MissingSecret) {
	addIf := func(isMissing bool, kind SecretKind, name, user string) {
		if isMissing {
			all = append(all, MissingSecret{kind, name, user})
		}
	}

	for _, h := range s.Hosts {
		addIf(isStandIn(h.CHAPSecret), SecretOfHost, h.Name, h.CHAPUser)
		addIf(isStandIn(h.MutualSecret), SecretOfTarget, h.Name, h.MutualUser)
	}

	for id, e := range s.Exports {
		if isStandIn(e.CHAPSecret) {
			all = append(all, MissingSecret{SecretOfExport, s.Volumes[id].Name, e.CHAPUser})
		}
	}

	for _, r := range s.Receivers {
		addIf(r.URL == "", SecretOfReceiver, r.Name, r.User)
	}

	for node, ups := range s.Overrides.UPS {
		addIf(isStandIn(ups.Password), SecretOfUPS, node, ups.User)
	}

	slices.SortFunc(all, func(a, b MissingSecret) int {
		return strings.Compare(string(a.Kind)+" "+a.Name, string(b.Kind)+" "+b.Name)
	})

	return all
}
