package warning

import (
	"fmt"
	"strings"
	"time"
)

// FailedUpdate has the arguments of the warnings UpdateFailed, InstallationFailed and SourceUnreadable.
type FailedUpdate struct {
	Node   string `json:"node,omitempty"` // the node whose update has failed, if it is that of one node
	Reason string `json:"reason"`         // such as the last lines of apt
}

func (a FailedUpdate) reasonLine() string { return strings.Join(strings.Fields(a.Reason), " ") }

const updateCommand = "pmsapp cluster upgrade apply"

// UpdateFailed warns that a rolling update has stopped. Its subject is the cluster.
var UpdateFailed = declare(declaration[FailedUpdate]{
	Kind: "update-failed", Level: Warn, Delay: 1, View: "nodes", Topic: inProgress,
	Means: "The update of the appliances [has stopped](UPGRADE.md#if-an-update-fails).",
	describe: func(_ Subject, a FailedUpdate) description {
		return description{
			summary: "could not update its appliances",
			text: "the update of the appliances has stopped" + textIf(a.Node != "", " at "+a.Node, "") + " (" +
				a.reasonLine() + ")",
			steps: []Step{
				advise("Remove the cause, and repeat the update", updateCommand),
				step("Or give it up", updateCommand+" --cancel"),
			},
		}
	},
	effect:   stopsNone + "Some appliances lack their updates.",
	resolved: "the failed update was repeated or given up",
	affects:  func(_ Subject, a FailedUpdate) []Subject { return []Subject{Node(a.Node)} },
	buttons:  func(Subject, FailedUpdate) []Button { return []Button{viewButton("Show the updates", "nodes")} },
})

// InstallationFailed warns that apt has failed on an appliance, usually unattended. Its subject is the node.
var InstallationFailed = declare(declaration[FailedUpdate]{
	Kind: "installation-failed", Level: Warn, Delay: 15, View: "nodes", Topic: service,
	Means: "An appliance [could not install its updates](UPGRADE.md#if-an-update-fails).",
	describe: func(s Subject, a FailedUpdate) description {
		return description{
			summary: "could not install its updates",
			text:    fmt.Sprintf("%s could not install its updates (%s)", s, a.reasonLine()),
			steps:   []Step{advise("Remove the cause, and update the appliances", updateCommand)},
		}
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
	Means: "An appliance could not read an apt source for 14 days, although it has reached one before.",
	describe: func(s Subject, a FailedUpdate) description {
		return description{
			summary: "cannot check for updates",
			text:    fmt.Sprintf("%s could not read one of its apt sources for over 14 days (%s)", s, a.reasonLine()),
			steps:   []Step{advise("Repair its network, or repair or remove that source, and update", updateCommand)},
		}
	},
	effect:   stopsNone + "The appliance gets no security fixes from that source.",
	resolved: "%s can read its apt sources again",
	buttons:  func(Subject, FailedUpdate) []Button { return []Button{viewButton("Show the updates", "nodes")} },
})

// SourceKeyNotice is how long before the end of an apt source's key its warning begins. A new key needs a release.
const SourceKeyNotice = 30 * 24 * time.Hour

// SourceKeyExpiring warns that an appliance has got no successor of its source's key. Its subject is the node.
var SourceKeyExpiring = declare(declaration[Expiry]{
	Kind: "source-key-expiring", Level: Warn, Delay: 15, Topic: service,
	Means: "The key of an appliance's [source for pmsApp](APPLIANCE.md#a-source-for-pmsapps-packages) expires " +
		"within 30 days.",
	Worse:    "It has expired.",
	severity: func(a Expiry) int { return severityIf(a.HasExpired) },
	describe: func(s Subject, a Expiry) description {
		return description{
			summary: "has a key for updates that " + a.describeEnd(),
			text:    fmt.Sprintf("the key of pmsApp's apt source on %s %s", s, a.describeEnd()),
			steps: []Step{
				detail("If the key is yours, extend it first"),
				advise("Copy the source's new pmsapp.asc to "+s.Name+", and type there",
					"sudo appliance source URL pmsapp.asc"),
			},
		}
	},
	effect:   stopsNone + "After the expiry only Debian is updated there.",
	resolved: "the expiring key of the apt source on %s is renewed, or no longer in use",
})

// BootLoaderOutdated warns that Secure Boot may come to refuse an appliance's boot loader. Its subject is the node.
var BootLoaderOutdated = declare(declaration[None]{
	Kind: "boot-loader-outdated", Level: Warn, Delay: 15, Topic: service,
	Means: "Debian has replaced an appliance's boot loader, so Secure Boot may come to refuse it until it is " +
		"[reinstalled](RECOVERY.md#a-host-was-reinstalled).",
	Note: "It is checked once a day.",
	describe: func(s Subject, _ None) description {
		return description{
			summary: "has an outdated boot loader",
			text:    s.String() + " has an outdated boot loader, which Secure Boot may come to refuse",
			steps: []Step{
				detail("Begin the maintenance of "+s.Name+", and shut it down", "pmsapp node maintenance "+s.Name),
				advise("Reinstall it from a new image, and keep its data disks, or switch its Secure Boot off"),
				detail(`Let a new image join under the old name, with "Keep the data". Without Secure Boot, the ` +
					`warning ends within a day`),
				detail("End the maintenance"),
			},
		}
	},
	effect:   noneSoFar + "After an update of its firmware or hypervisor, the appliance may not start.",
	resolved: "%s has a new boot loader, or no Secure Boot",
})
