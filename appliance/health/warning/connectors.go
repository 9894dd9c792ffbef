package warning

import (
	"fmt"
	"time"

	"github.com/pmsapp/pmsapp/internal/humanize"
)

// This file defines the warnings about connectors for vSphere. Their subject is a connector.

// ConnectorHost has the arguments of the warnings about a host whose guests a connector could not start.
type ConnectorHost struct {
	Host string `json:"host"`
	// Detail is the missing privilege, the fingerprint of the new certificate, or the name of the licence.
	Detail string `json:"detail,omitempty"`
}

// ConnectorSilence has the arguments of ConnectorSilent.
type ConnectorSilence struct {
	Since time.Time `json:"since"`
}

const connectorSetup = "sudo pmsapp-vsphere setup"

func hostPart(a ConnectorHost) string { return a.Host }

// startsNothing returns the beginning of a warning about one host of a connector.
func startsNothing(s Subject, a ConnectorHost) string {
	return fmt.Sprintf("after a power cut %s would start nothing on %s", s, a.Host)
}

// ConnectorLogin warns that a host refuses the connector's password, or that its account lacks a privilege.
var ConnectorLogin = declare(declaration[ConnectorHost]{
	Kind: "connector-login", Level: Warn, Delay: 15, Topic: service,
	Means: "A vSphere host refuses the connector's password.",
	Or:    []Case{{Means: "The connector's account lacks [a privilege](VSPHERE.md#the-account)."}},
	part:  hostPart,
	describe: func(s Subject, a ConnectorHost) description {
		if a.Detail != "" {
			return description{
				summary: "lacks a privilege on " + a.Host,
				text:    startsNothing(s, a) + ", because its account lacks the privilege " + a.Detail,
				steps:   []Step{advise("Add " + a.Detail + " to the account's role on the host")},
			}
		}

		return description{
			summary: "cannot log in to " + a.Host,
			text:    startsNothing(s, a) + ", which refuses its login",
			steps:   []Step{advise("Enter the password on the connector's machine", connectorSetup)},
		}
	},
	effect:   noneSoFar + staysOff,
	resolved: "a warning about the login of %s has ended",
})

// ConnectorCertificate warns that a host has another certificate than the pinned one.
var ConnectorCertificate = declare(declaration[ConnectorHost]{
	Kind: "connector-certificate", Level: Warn, Delay: 15, Topic: service,
	Means: "A vSphere host has another certificate.",
	part:  hostPart,
	describe: func(s Subject, a ConnectorHost) description {
		return description{
			summary: "does not trust the new certificate of " + a.Host,
			text:    startsNothing(s, a) + ", whose certificate has changed, and has the fingerprint " + a.Detail,
			steps: []Step{
				detail(`Open "View Support Information" on the host's console, and read the thumbprint`),
				advise("If the host's console shows the same fingerprint, confirm it on the connector's machine",
					connectorSetup),
			},
		}
	},
	effect:   noneSoFar + staysOff,
	resolved: "a warning of %s about a certificate has ended",
})

// ConnectorLicence warns that the licence of a host does not let programs start guests.
var ConnectorLicence = declare(declaration[ConnectorHost]{
	Kind: "connector-licence", Level: Warn, Delay: 15, Topic: service,
	Means: "The licence of a vSphere host forbids the connector's calls.",
	part:  hostPart,
	describe: func(s Subject, a ConnectorHost) description {
		return description{
			summary: "may not start guests with the licence of " + a.Host,
			text: startsNothing(s, a) + ", whose licence" + textIf(a.Detail != "", " ("+a.Detail+")", "") +
				" forbids the calls",
			steps: []Step{
				advise("Give the host a paid licence"),
				step("Or name only the other hosts on the connector's machine", connectorSetup+" HOST..."),
			},
		}
	},
	effect:   noneSoFar + staysOff,
	resolved: "a warning of %s about a licence has ended",
})

// ConnectorUnreachable warns that a host has not answered the connector for a while.
var ConnectorUnreachable = declare(declaration[ConnectorHost]{
	Kind: "connector-host", Level: Warn, Delay: 15, Topic: service,
	Means: "A vSphere host has not answered the connector for 15 minutes.",
	part:  hostPart,
	describe: func(s Subject, a ConnectorHost) description {
		return description{
			summary: "does not reach " + a.Host,
			text:    startsNothing(s, a) + ", which does not answer it",
			steps: []Step{
				advise("See why on the connector's machine", "sudo pmsapp-vsphere run --dry-run"),
				step("If the host is gone for good, name only the other hosts there", connectorSetup+" HOST..."),
			},
		}
	},
	effect:   noneSoFar + staysOff,
	resolved: "a warning of %s about a silent host has ended",
})

// ConnectorSilent warns that the reports of a connector have stopped.
var ConnectorSilent = declare(declaration[ConnectorSilence]{
	Kind: "connector-silent", Level: Warn, Delay: 15, Topic: service,
	Means: "A connector for vSphere has not reported for 15 minutes.",
	describe: func(s Subject, a ConnectorSilence) description {
		return description{
			summary: "has fallen silent",
			text: fmt.Sprintf("%s has not reported since %s, so guests may stay off after a power cut", s,
				minute(a.Since)),
			steps: []Step{
				advise("Read the log on its machine", "journalctl -u pmsapp-vsphere -e"),
				detail("If the cluster refuses its token, set it up again there", connectorSetup),
				step("If you no longer need the connector, retire it",
					"pmsapp connector remove "+humanize.Word(s.Name)),
			},
		}
	},
	effect:   noneSoFar + staysOff,
	resolved: "%s is no longer silent",
})
