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
	Cases: []Case{{"A token that is in use, or a certificate given with `--ca`, expires within 14 days.",
		"The warning has the command."}},
	Worse:    "It has expired.",
	part:     func(a Expiry) string { return string(a.Kind) + " " + a.Name },
	severity: func(a Expiry) int { return severityIf(a.HasExpired) },
	brief: func(_ Subject, a Expiry) Brief {
		do := "Give the cluster the server's new certificate" + a.otherOptions() + "."
		if a.Kind == Token {
			do = "Renew it. If no program needs it any more, remove it instead."
		}

		return NewBrief(a.describeEnd(), do, a.renewCommand()).WithSubject(a.title())
	},
	text: func(_ Subject, a Expiry) string {
		if a.Kind == Token {
			return fmt.Sprintf("%s is in use, and %s; renew it with %s, or give its program a new one and run pmsapp "+
				"token remove %s", a.title(), a.describeEnd(), a.renewCommand(), a.Name)
		}

		return fmt.Sprintf("%s %s; get the server's new one, and run %s%s", a.title(), a.describeEnd(),
			a.renewCommand(), a.otherOptions())
	},
	remedy: func(_ Subject, a Expiry) *Remedy {
		if a.Kind != Token {
			return nil
		}

		return &Remedy{Label: "Renew for a year", Command: a.renewCommand(),
			Effect: "Whoever has the token can use it for a year from now.",
			Path:   "/v1/access/" + url.PathEscape(a.Name), Body: Body{"valid": renewalDays * 24 * 60 * 60}}
	},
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
	steps: func(_ Subject, a Expiry) []Step {
		if a.Kind == Token {
			return []Step{step("If no program needs the token any more, remove it:", "pmsapp token remove "+a.Name)}
		}

		return []Step{step("Get the certificate that signs the server's new one, and give it to the cluster"+
			a.otherOptions()+":", a.renewCommand())}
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
