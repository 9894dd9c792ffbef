package warning

import (
	"strings"
	"time"
)

// FailedUpdate has the arguments of the warnings UpdateFailed, InstallationFailed and SourceUnreadable.
type FailedUpdate struct {
	Node   string `json:"node,omitempty"` // the node whose update has failed, if it is that of one node
	Reason string `json:"reason"`         // such as the last lines of apt
}

func (a FailedUpdate) reasonLine() string { return strings.Join(strings.Fields(a.Reason), " ") }

// UpdateFailed warns that a rolling update has stopped. Its subject is the cluster.
var UpdateFailed = declare(declaration[FailedUpdate]{
	Kind: "update-failed", Level: Warn, Delay: 1, View: "nodes", Topic: inProgress, Cases: []Case{
		{"The update of the appliances has stopped.", "[Remove the cause](UPGRADE.md#if-an-update-fails)."}},
	brief: func(Subject, FailedUpdate) Brief {
		return NewBrief("could not update its appliances", "Remove the cause, and repeat the update.",
			"pmsapp cluster upgrade apply")
	},
	text: func(_ Subject, a FailedUpdate) string {
		return "the update of the appliances has stopped" + textIf(a.Node != "", " at "+a.Node, "") + " (" +
			a.reasonLine() + "): remove the cause and repeat pmsapp cluster upgrade " +
			"apply, or add --cancel to give it up"
	},
	effect:   stopsNone + "Some appliances lack their updates.",
	resolved: "the failed update was repeated or given up",
	affects:  func(_ Subject, a FailedUpdate) []Subject { return []Subject{Node(a.Node)} },
	buttons:  func(Subject, FailedUpdate) []Button { return []Button{viewButton("Show the updates", "nodes")} },
})

// InstallationFailed warns that apt has failed on an appliance, usually unattended. Its subject is the node.
var InstallationFailed = declare(declaration[FailedUpdate]{
	Kind: "installation-failed", Level: Warn, Delay: 15, View: "nodes", Topic: service, Cases: []Case{
		{"An appliance could not install its updates.", "[Remove the cause](UPGRADE.md#if-an-update-fails)."}},
	brief: func(Subject, FailedUpdate) Brief {
		return NewBrief("could not install its updates", "Remove the cause, and update the appliances.",
			"pmsapp cluster upgrade apply")
	},
	text: func(s Subject, a FailedUpdate) string {
		return "node " + s.Name + " could not install its updates (" + a.reasonLine() +
			"): remove the cause, and run pmsapp cluster upgrade apply"
	},
	effect:   stopsNone + "The other appliances install no security updates meanwhile.",
	resolved: "the failed installation on %s was repeated",
	buttons:  func(Subject, FailedUpdate) []Button { return []Button{viewButton("Show the updates", "nodes")} },
})

// SourceGracePeriod is the time after which an unreadable apt source raises a warning.
const SourceGracePeriod = 14 * 24 * time.Hour

// SourceUnreadable warns that an appliance no longer gets the updates of an apt source. Its subject is the node.
var SourceUnreadable = declare(declaration[FailedUpdate]{
	Kind: "source-unreadable", Level: Warn, Delay: 15, View: "nodes", Topic: service,
	Cases: []Case{{"An appliance could not read one of its apt sources for 14 days.",
		"Repair its network or that source, or remove the source."}},
	Note: "An appliance that has never reached a source has no such warning.",
	brief: func(Subject, FailedUpdate) Brief {
		return NewBrief("cannot check for updates", "Repair its network or its apt sources, and update the appliances.",
			"pmsapp cluster upgrade apply")
	},
	text: func(s Subject, a FailedUpdate) string {
		return "node " + s.Name + " could not read one of its apt sources for over 14 days (" + a.reasonLine() +
			"): repair its network or that source, and run pmsapp cluster upgrade apply"
	},
	effect:   stopsNone + "The appliance gets no security fixes from that source.",
	resolved: "%s can read its apt sources again",
	buttons:  func(Subject, FailedUpdate) []Button { return []Button{viewButton("Show the updates", "nodes")} },
})

// SourceKeyNotice is how long before the end of an apt source's key its warning begins. A new key needs a release.
const SourceKeyNotice = 30 * 24 * time.Hour

const setSourceCommand = "sudo appliance source URL pmsapp.asc"

// SourceKeyExpiring warns that an appliance has got no successor of its source's key. Its subject is the node.
var SourceKeyExpiring = declare(declaration[Expiry]{
	Kind: "source-key-expiring", Level: Warn, Delay: 15, Topic: service,
	Cases: []Case{{"The key of an appliance's source for pmsApp expires within 30 days.",
		"Extend it if it is yours, or [give it the new one](APPLIANCE.md#a-source-for-pmsapps-packages)."}},
	Worse:    "It has expired.",
	severity: func(a Expiry) int { return severityIf(a.HasExpired) },
	brief: func(_ Subject, a Expiry) Brief {
		return byFirstStep("has a key for updates that " + a.describeEnd())
	},
	text: func(s Subject, a Expiry) string {
		return "the key of pmsApp's apt source on node " + s.Name + " " + a.describeEnd() +
			": get the source's new key, and run " + setSourceCommand + " there"
	},
	effect:   stopsNone + "After the expiry only Debian is updated there.",
	resolved: "the expiring key of the apt source on %s is renewed, or no longer in use",
	steps: func(s Subject, _ Expiry) []Step {
		return []Step{step("Copy the source's new pmsapp.asc to "+s.Name+", and type there:", setSourceCommand)}
	},
})

// BootLoaderOutdated warns that Secure Boot may come to refuse an appliance's boot loader. Its subject is the node.
var BootLoaderOutdated = declare(declaration[None]{
	Kind: "boot-loader-outdated", Level: Warn, Delay: 15, Topic: service,
	Cases: []Case{{"Debian has replaced an appliance's boot loader, so Secure Boot may come to refuse it.",
		"[Reinstall it](RECOVERY.md#a-host-was-reinstalled) from a new image, or switch Secure Boot off."}},
	Note: "It is checked once a day.",
	brief: func(Subject, None) Brief {
		return NewBrief("has an outdated boot loader", "Reinstall it from a new image, or switch its Secure Boot off.",
			"")
	},
	text: func(s Subject, _ None) string {
		return "node " + s.Name + " has an outdated boot loader, which Secure Boot may come to refuse: reinstall it " +
			"from a new image, and keep its data disks, or switch its Secure Boot off"
	},
	effect:   noneSoFar + "After an update of its firmware or hypervisor, the appliance may not start.",
	resolved: "%s has a new boot loader, or no Secure Boot",
	steps: func(s Subject, _ None) []Step {
		return []Step{
			step("Begin the maintenance of "+s.Name+", and shut it down:", "pmsapp node maintenance "+s.Name),
			step("Replace its system disk by a new image, and let it join under its old name, with \"Keep the data\"."),
			step("Or switch its Secure Boot off, and start it. The warning then ends within a day."),
			step("End the maintenance."),
		}
	},
})
