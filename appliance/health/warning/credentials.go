package warning

import (
	"fmt"
	"net/url"
	"time"
)

// ExpiryNotice is how long before the end of a token or a certificate its warning begins.
const ExpiryNotice = 14 * 24 * time.Hour

// CredentialKind says what a credential is for. Programs rely on the names, so they never change.
type CredentialKind string

// These are the kinds of credentials whose end the cluster knows.
const (
	Token          CredentialKind = "token"           // an API token
	WebCertificate CredentialKind = "web-certificate" // the certificate of the API, uploaded or configured
	SourceKey      CredentialKind = "source-key"      // the key of pmsApp's apt source on an appliance
	// The following are the certificates by which the cluster trusts a server.
	RepositoryCA CredentialKind = "repository-ca"
	ReceiverCA   CredentialKind = "receiver-ca"
	HeartbeatCA  CredentialKind = "heartbeat-ca"
	CatalogCA    CredentialKind = "catalog-ca"
)

// Expiry has the arguments of the warnings CredentialExpiring and SourceKeyExpiring.
type Expiry struct {
	Kind       CredentialKind `json:"credential"`
	Name       string         `json:"name,omitempty"`
	Expires    time.Time      `json:"expires"`
	HasExpired bool           `json:"expired,omitempty"`
}

// renewalDays is for how long the advice renews a token.
const renewalDays = 365

// CredentialExpiring warns that a token or a trusted certificate is in use, and expires. Its subject is the cluster.
var CredentialExpiring = declare(declaration[Expiry]{
	Kind: "credential-expiring", Level: Warn, Delay: 5, Topic: service,
	Means: "A token that is in use, or a certificate given with `--ca`, expires within 14 days.", Example: None{},
	Worse:    "It has expired.",
	part:     func(a Expiry) string { return string(a.Kind) + " " + a.Name },
	severity: func(a Expiry) int { return severityIf(a.HasExpired) },
	describe: func(_ Subject, a Expiry) description {
		if a.Kind != Token {
			return description{
				summary: a.describeEnd(),
				who:     a.title(),
				text:    a.title() + " " + a.describeEnd(),
				steps: []Step{
					advise("Give the cluster the server's new certificate"+a.otherOptions(), a.renewCommand()),
				},
			}
		}

		return description{
			summary: a.describeEnd(),
			who:     a.title(),
			text:    a.title() + " is in use, and " + a.describeEnd(),
			steps: []Step{
				advise("Renew it, if a program still needs it", a.renewCommand()).withRemedy(Remedy{
					Label: "Renew for a year", Path: "/v1/access/" + url.PathEscape(a.Name),
					Body:   Body{"valid": renewalDays * 24 * 60 * 60},
					Effect: "Whoever has the token can use it for a year from now."}),
				step("Or give its program a new one, and remove it", "pmsapp token remove "+a.Name),
			},
		}
	},
	isByHand: true,
	effect: "Running guests go on. After the expiry, what depends on it fails: a plugin that starts guests, " +
		"a script, backups or notifications.",
	resolved: "a token or a certificate that was expiring is renewed, or no longer in use",
	affects: func(_ Subject, a Expiry) []Subject {
		switch a.Kind {
		case RepositoryCA:
			return []Subject{Repository(a.Name)}
		case ReceiverCA:
			return []Subject{Receiver(a.Name)}
		}

		return nil
	},
})

func (a Expiry) title() string {
	switch a.Kind {
	case RepositoryCA:
		return "the trusted certificate of repository " + a.Name
	case ReceiverCA:
		return "the trusted certificate of receiver " + a.Name
	case HeartbeatCA:
		return "the trusted certificate of the heartbeat"
	case CatalogCA:
		return "the trusted certificate for copies of the catalog"
	}

	return "the token " + a.Name
}

func (a Expiry) describeEnd() string {
	return textIf(a.HasExpired, "expired on ", "expires on ") + minute(a.Expires)
}

// otherOptions reminds of what the command would otherwise drop.
func (a Expiry) otherOptions() string {
	if a.Kind == CatalogCA {
		return ", with the directory if there is one"
	}

	return textIf(a.Kind == ReceiverCA, ", with all other options of the receiver", "")
}

func (a Expiry) renewCommand() string {
	switch a.Kind {
	case RepositoryCA:
		return "pmsapp repository set " + a.Name + " --ca FILE"
	case ReceiverCA:
		return "pmsapp notify add " + a.Name + " URL --change --ca FILE"
	case HeartbeatCA:
		return "pmsapp heartbeat set URL --ca FILE"
	case CatalogCA:
		return "pmsapp catalog copies set --url URL --ca FILE"
	}

	return fmt.Sprintf("pmsapp token set %s --days %d", a.Name, renewalDays)
}
