package health

import (
	"time"

	"github.com/pmsapp/pmsapp/appliance/health/warning"
)

// Credential is a token or a certificate that is in use, and expires on a known date.
type Credential struct {
	Kind    warning.CredentialKind
	Name    string // of the token, repository or receiver; empty: the cluster has only one of the kind
	Expires time.Time
	// Lifetime is for how long a token is valid in all; 0: it is a certificate.
	Lifetime time.Duration
}

// IsExpiring tells whether the credential has expired, or soon will. A short-lived token does so only in the last third
// of its life, or it would have a warning from its first use on.
func (c Credential) IsExpiring(now time.Time) bool {
	notice := warning.ExpiryNotice
	if c.Lifetime > 0 {
		notice = min(notice, c.Lifetime/3)
	}

	return c.Expires.Sub(now) <= notice
}

// credentialsExpiring leaves out the certificates of the web interface, which the kind "machine" reports.
func credentialsExpiring(f Facts) (out []warning.Warning) {
	for _, c := range f.Credentials {
		if !c.IsExpiring(f.ClusterTime) || c.Kind == warning.WebCertificate {
			continue
		}

		out = append(out, warning.CredentialExpiring.About(warning.Cluster(), warning.Expiry{Kind: c.Kind, Name: c.Name,
			Expires: c.Expires, HasExpired: f.ClusterTime.After(c.Expires)}))
	}

	return out
}
