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

const (
	connectorSetup = "pmsapp-vsphere setup"
	connectorTry   = "pmsapp-vsphere run --dry-run"
)

func hostPart(a ConnectorHost) string { return a.Host }

// startsNothing returns the beginning of a warning about one host of a connector.
func startsNothing(s Subject, a ConnectorHost) string {
	return fmt.Sprintf("after a power cut %s would start nothing on %s", s, a.Host)
}

// ConnectorLogin warns that a host refuses the connector's password, or that its account lacks a privilege.
var ConnectorLogin = declare(declaration[ConnectorHost]{
	Kind: "connector-login", Level: Warn, Delay: 15, Topic: service, Cases: []Case{
		{"A vSphere host refuses the connector's password.", "`" + connectorSetup + "` on the connector's machine"},
		{"The connector's account lacks a privilege.", "Add it to [the account's role](VSPHERE.md#the-account)."}},
	part: hostPart,
	brief: func(_ Subject, a ConnectorHost) Brief {
		if a.Detail != "" {
			return byFirstStep("lacks a privilege on " + a.Host)
		}
		return byFirstStep("cannot log in to " + a.Host)
	},
	text: func(s Subject, a ConnectorHost) string {
		if a.Detail != "" {
			return fmt.Sprintf("%s, because its account lacks the privilege %s: add that to the account's role on the "+
				"host", startsNothing(s, a), a.Detail)
		}
		return fmt.Sprintf("%s, which refuses its login: run %s on the connector's machine, with the right password",
			startsNothing(s, a), connectorSetup)
	},
	effect:   noneSoFar + staysOff,
	resolved: "a warning about the login of %s has ended",
	steps: func(s Subject, a ConnectorHost) []Step {
		if a.Detail != "" {
			return []Step{step("On " + a.Host + ", add the privilege " + a.Detail +
				" to the role of the connector's account.")}
		}

		return []Step{step("On the machine of the connector "+s.Name+", type this, and then the password for "+
			a.Host+":", "sudo pmsapp-vsphere setup")}
	},
})

// ConnectorCertificate warns that a host has another certificate than the pinned one.
var ConnectorCertificate = declare(declaration[ConnectorHost]{
	Kind: "connector-certificate", Level: Warn, Delay: 15, Topic: service, Cases: []Case{
		{"A vSphere host has another certificate.", "`" + connectorSetup + "` on the connector's machine"}},
	part: hostPart,
	brief: func(_ Subject, a ConnectorHost) Brief {
		return NewBrief("does not trust the new certificate of "+a.Host,
			"Confirm the certificate on the connector's machine.", connectorSetup)
	},
	text: func(s Subject, a ConnectorHost) string {
		return fmt.Sprintf("%s, whose certificate has changed: if the host's console shows the fingerprint %s, run %s "+
			"on the connector's machine", startsNothing(s, a), a.Detail, connectorSetup)
	},
	effect:   noneSoFar + staysOff,
	resolved: "a warning of %s about a certificate has ended",
	steps: func(s Subject, a ConnectorHost) []Step {
		return []Step{
			step("On the console " +
				"of " + a.Host + `, open "View Support Information", and read the thumbprint of its certificate.`),
			step("On the machine of the connector "+s.Name+", confirm the certificate if it is the same:",
				"sudo pmsapp-vsphere setup"),
		}
	},
})

// ConnectorLicence warns that the licence of a host does not let programs start guests.
var ConnectorLicence = declare(declaration[ConnectorHost]{
	Kind: "connector-licence", Level: Warn, Delay: 15, Topic: service, Cases: []Case{
		{"The licence of a vSphere host forbids the connector's calls.", "Give the host a paid licence."}},
	part: hostPart,
	brief: func(_ Subject, a ConnectorHost) Brief {
		return NewBrief("may not start guests with the licence of "+a.Host,
			"Give the host a paid licence, or set the connector up without this host.")
	},
	text: func(s Subject, a ConnectorHost) string {
		return fmt.Sprintf("%s, whose licence%s forbids the calls: give the host a paid licence, or run %s on the "+
			"connector's machine with only the other hosts", startsNothing(s, a),
			textIf(a.Detail != "", " ("+a.Detail+")", ""), connectorSetup)
	},
	effect:   noneSoFar + staysOff,
	resolved: "a warning of %s about a licence has ended",
	steps: func(s Subject, a ConnectorHost) []Step {
		return []Step{
			step("Give " + a.Host + " a paid licence."),
			step("Or name only the other hosts, on the machine of the connector "+s.Name+":",
				"sudo pmsapp-vsphere setup HOST..."),
		}
	},
})

// ConnectorUnreachable warns that a host has not answered the connector for a while.
var ConnectorUnreachable = declare(declaration[ConnectorHost]{
	Kind: "connector-host", Level: Warn, Delay: 15, Topic: service, Cases: []Case{
		{"A vSphere host has not answered the connector for 15 minutes.", "`" + connectorTry + "` says why."}},
	part: hostPart,
	brief: func(_ Subject, a ConnectorHost) Brief {
		return byFirstStep("does not reach " + a.Host)
	},
	text: func(s Subject, a ConnectorHost) string {
		return fmt.Sprintf(
			"%s, which does not answer it: if the host runs, %s on the connector's machine says why; if "+
				"it is gone for good, run %s there with only the other hosts", startsNothing(s, a), connectorTry,
			connectorSetup)
	},
	effect:   noneSoFar + staysOff,
	resolved: "a warning of %s about a silent host has ended",
	steps: func(s Subject, a ConnectorHost) []Step {
		return []Step{
			step("If "+a.Host+" runs, find the reason on the machine of the connector "+s.Name+":",
				"sudo pmsapp-vsphere run --dry-run"),
			step("If it is gone for good, name only the other hosts there:", "sudo pmsapp-vsphere setup HOST..."),
		}
	},
})

// ConnectorSilent warns that the reports of a connector have stopped.
var ConnectorSilent = declare(declaration[ConnectorSilence]{
	Kind: "connector-silent", Level: Warn, Delay: 15, Topic: service, Cases: []Case{
		{Means: "A connector for vSphere has not reported for 15 minutes."}},
	brief: func(Subject, ConnectorSilence) Brief {
		return byFirstStep("has fallen silent")
	},
	text: func(s Subject, a ConnectorSilence) string {
		return fmt.Sprintf("%s has not reported since %s, so guests may stay off after a power cut: read journalctl "+
			"-u pmsapp-vsphere on its machine; if it is no longer needed, run pmsapp connector remove %s", s,
			minute(a.Since), s.Name)
	},
	effect:   noneSoFar + staysOff,
	resolved: "%s is no longer silent",
	steps: func(s Subject, _ ConnectorSilence) []Step {
		return []Step{
			step("On the machine of the connector "+s.Name+", read its log:", "journalctl -u pmsapp-vsphere -e"),
			step("If the cluster refuses its token, set it up again there:", "sudo pmsapp-vsphere setup"),
			step("If you no longer need the connector, retire it:", "pmsapp connector remove "+humanize.Word(s.Name)),
		}
	},
})
