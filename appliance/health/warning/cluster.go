package warning

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/internal/humanize"
)

// This file defines the warnings about the catalog, the keys, upgrades and receivers.

// Backup has the arguments of the warning CatalogBackup.
type Backup struct {
	Error             string `json:"error,omitempty"`    // why the latest attempt has failed
	DaysOld           int    `json:"days_old,omitempty"` // the newest backup's age; 0: it is recent, or there is none
	UnencryptedServer string `json:"open_to,omitempty"`  // the server to which backups go without encryption
	Inside            string `json:"inside,omitempty"`   // the node's own directory in which backup.directory lies
}

// CatalogBackup warns that the backups of the catalog fail, or are unsafe. Its subject is a node, except for the
// warning that the backups are sent without encryption, whose subject is the cluster.
var CatalogBackup = declare(declaration[Backup]{
	Kind: "catalog-backup", Level: Warn, Delay: 5, Topic: disks, Cases: []Case{
		{"Backups of the catalog fail, or use `http://`.",
			"Run `pmsapp catalog copies set`, or free some space in `state`."},
		{"`backup.directory` is in a pool or in `state`.", "Name a directory on another disk or machine."}},
	Worse:    "The newest backup is more than three days old.",
	severity: func(a Backup) int { return severityIf(a.DaysOld > 0) },
	brief: func(_ Subject, a Backup) Brief {
		if a.UnencryptedServer != "" {
			return NewBrief("sends the backups of its catalog without encryption",
				"Use an address with https:// for the copies.")
		}
		if a.Error == "" && a.DaysOld == 0 {
			return NewBrief("keeps the copies of its catalog's backups in "+a.Inside,
				"Name a directory on another disk for the copies.")
		}
		return NewBrief("cannot back up the catalog", "Read the reason in the log of that node.",
			"journalctl -u pmsapp -e")
	},
	text: func(s Subject, a Backup) string {
		switch {
		case a.UnencryptedServer != "":
			return "backups of the catalog go to " + a.UnencryptedServer +
				" by http://, so others in the network can read the " +
				"settings and the names of files in them: use an address that begins with https://"
		case a.Error != "":
			return fmt.Sprintf("%s could not back up the catalog: %s", s, a.Error)
		case a.DaysOld == 0:
			return fmt.Sprintf("backup.directory of %s is in %s, so the backups of the catalog there would be lost "+
				"with it: name a directory on another disk or machine", s, a.Inside)
		}
		return fmt.Sprintf("the newest backup of the catalog on %s is %d days old; the node's log says why", s,
			a.DaysOld)
	},
	effect:   stopsNone + "If most nodes are lost, the cluster's configuration may be lost with them.",
	resolved: "a fault in the backups of the catalog is fixed",
	causes:   func(s Subject, _ Backup, _ Dependencies) []ID { return []ID{StateDisk.ID(s)} },
	steps: func(s Subject, a Backup) []Step {
		if a.UnencryptedServer != "" {
			return []Step{step("Use an address that begins with https://.", "pmsapp catalog copies set --url URL")}
		}

		if a.Inside != "" && a.Error == "" {
			return []Step{
				step("Name a directory outside "+a.Inside+".", "pmsapp catalog copies set --directory PATH"),
			}
		}

		return []Step{
			readLogStep(s.Name),
			step("Correct the places for the copies, or free up space in the state directory of "+s.Name+".",
				"pmsapp catalog copies show"),
		}
	},
})

// CatalogUsage has the arguments of the warning CatalogFull.
type CatalogUsage struct {
	Percent int `json:"percent"`
}

// CatalogFull warns that the files of shares are filling the catalog. Its subject is the cluster.
var CatalogFull = declare(declaration[CatalogUsage]{
	Kind: "catalog-full", Level: Warn, Delay: 5, View: "shares", Topic: disks, Cases: []Case{
		{Means: "The files of all shares fill the catalog."}},
	Worse:    "The files take 90 % of the catalog, and again at 100 %.",
	severity: func(a CatalogUsage) int { return max(1, a.Percent/10-7) },
	brief: func(_ Subject, a CatalogUsage) Brief {
		return NewBrief(fmt.Sprintf("have %d %% of the files that a cluster can hold", a.Percent),
			"Pack small files into archives, or move them elsewhere.").WithSubject("the shares")
	},
	text: func(_ Subject, a CatalogUsage) string {
		return fmt.Sprintf("the catalog is %d %% full of the files of shares; at 100 %% no file can be created: "+
			"move some files to another cluster, or pack them into archives", a.Percent)
	},
	effect:   noneSoFar + "At the limit, nobody can create files in shares.",
	resolved: "the shares can hold more files again",
	buttons:  func(Subject, CatalogUsage) []Button { return []Button{viewButton("Show the shares", "shares")} },
	steps: func(Subject, CatalogUsage) []Step {
		return []Step{
			step("Find the shares that have the most files."),
			step("Pack small files into archives, or move them to another cluster."),
			step("Delete old snapshots of these shares."),
		}
	},
})

// KeyState has the arguments of the warning Keys. If Exposed is empty, the keys are being changed.
type KeyState struct {
	WaitsFor []string `json:"waits_for,omitempty"` // the nodes that lack their new keys
	Exposed  []string `json:"exposed,omitempty"`   // the removed machines that have valid keys
	Reused   []string `json:"reused,omitempty"`    // the names in Exposed that a current node has too
}

// Keys warns that a removed node still has valid keys, or that the keys are being changed. Its subject is the cluster.
var Keys = declare(declaration[KeyState]{
	Kind: "keys", Level: Warn, Delay: 5, View: "nodes", Topic: service, Cases: []Case{
		{"The disk of a removed node still has valid keys.", "Start or remove absent nodes, and revoke join tokens."}},
	Note:     "The keys then change by themselves.",
	Worse:    "Another node is removed that has valid keys.",
	severity: func(a KeyState) int { return 1 + len(a.Exposed) },
	brief: func(_ Subject, a KeyState) Brief {
		switch {
		case len(a.Exposed) > 0:
			return NewBrief("still has keys that open the cluster", "Change the keys.", "pmsapp cluster rekey").
				WithSubject("a removed machine")
		case len(a.WaitsFor) > 0:
			return NewBrief("is changing its keys, and waits for "+humanize.Names(a.WaitsFor),
				"Keep all nodes running.")
		}
		return SelfHealing("is changing its keys")
	},
	text: func(_ Subject, a KeyState) string {
		const changing = "the nodes are getting new keys, and the old keys stay valid until every node has new ones"
		switch {
		case len(a.WaitsFor) > 0:
			return fmt.Sprintf("%s; waiting for %s (only if one is dead and never comes back, remove it: pmsapp node "+
				"remove NAME)", changing, strings.Join(a.WaitsFor, ", "))
		case len(a.Exposed) == 0:
			return changing
		}
		names := slices.Clone(a.Exposed)
		for i, name := range names {
			if slices.Contains(a.Reused, name) { // keep the admin from wiping the current node of that name
				names[i] = fmt.Sprintf("the former %s (not the present node of that name)", name)
			}
		}
		return fmt.Sprintf("machines that were removed still have keys that open the whole cluster: %s; the keys "+
			"change once all nodes are there and no join token is open, or by pmsapp cluster rekey; wipe the state "+
			"directories of the removed machines",
			strings.Join(names, ", "))
	},
	remedy: func(_ Subject, a KeyState) *Remedy {
		if len(a.Exposed) == 0 {
			return nil
		}
		return &Remedy{Label: "Change the keys", Command: "pmsapp cluster rekey", Path: "/v1/cluster/keys",
			Effect: "All nodes get new keys. The old keys are worthless as soon as every node has its new ones."}
	},
	effect:   stopsNone + "Until the keys are changed, a removed machine can get at their data.",
	resolved: "all nodes have new keys",
	causes:   func(_ Subject, a KeyState, _ Dependencies) []ID { return nodesOffline(a.WaitsFor...) },
	buttons: func(_ Subject, a KeyState) []Button {
		isDue := len(a.Exposed) > 0 && len(a.WaitsFor) == 0
		return []Button{guideButton(textIf(isDue, "Change the keys…", "Show the progress"), "new-keys", nil)}
	},
})

// NodesBy groups the names of nodes by a value in which they differ, such as their release.
type NodesBy map[string][]string

// String returns the values with their nodes, such as "1.1 on a; 1.2 on b, c".
func (by NodesBy) String() string {
	var all []string
	for value := range maps.Keys(by) {
		all = append(all, value+" on "+strings.Join(by[value], ", "))
	}
	slices.Sort(all)
	return strings.Join(all, "; ")
}

// InstalledReleases has the arguments of the warning Releases.
type InstalledReleases struct {
	Releases NodesBy `json:"releases"`
}

// Releases reports that the nodes run different releases. Its subject is the cluster.
var Releases = declare(declaration[InstalledReleases]{
	Kind: "releases", Level: Info, Delay: 15, View: "nodes", Topic: inProgress, Cases: []Case{
		{"The nodes run different releases of pmsApp.", "Install the newest release on all nodes."}},
	brief: func(Subject, InstalledReleases) Brief {
		return NewBrief("runs several releases of pmsApp", "Install the newest one on all nodes, one at a time.")
	},
	text: func(_ Subject, a InstalledReleases) string {
		return fmt.Sprintf("the nodes run several releases (%s): install the newest one on the other nodes, one "+
			"node at a time", a.Releases)
	},
	effect:   "None. New features wait until all nodes have the new release.",
	resolved: "all nodes run the same release",
	buttons: func(Subject, InstalledReleases) []Button {
		return []Button{guideButton("Upgrade the other nodes…", "upgrade", nil)}
	},
})

// Upgraded has the arguments of the warning Upgrade.
type Upgraded struct {
	Nodes int `json:"nodes"`
}

// Upgrade reports that an upgrade is ready to be finished. Its subject is the cluster.
var Upgrade = declare(declaration[Upgraded]{
	Kind: "upgrade", Level: Info, Delay: 15, View: "nodes", Topic: inProgress, Cases: []Case{
		{"All nodes have the new release.", "When you are sure that it stays, run `pmsapp cluster upgrade finish`."}},
	brief: func(Subject, Upgraded) Brief {
		return NewBrief("has the new release on all nodes", "When you are sure that it stays, finish the upgrade.",
			"pmsapp cluster upgrade finish")
	},
	text: func(Subject, Upgraded) string {
		return "every node has this release: to use its new features, run pmsapp cluster upgrade finish; after " +
			"that no node can return to the older release"
	},
	remedy: func(Subject, Upgraded) *Remedy {
		return &Remedy{Label: "Finish the upgrade", Command: "pmsapp cluster upgrade finish",
			Path: "/v1/cluster/upgrade/finish", Effect: "The cluster can then use what is new in this version. " +
				"Afterwards no node can be downgraded."}
	},
	effect:   "None. New features wait until the upgrade is finished.",
	resolved: "no upgrade waits to be finished",
	buttons: func(Subject, Upgraded) []Button {
		return []Button{guideButton("Finish the upgrade…", "upgrade", nil)}
	},
})

// DeliveryFailure has the arguments of the warning ReceiverFails and HeartbeatFails.
type DeliveryFailure struct {
	Since time.Time `json:"since"`
	Error string    `json:"error"`
}

// ReceiverFails warns that notifications cannot be delivered. Its subject is a receiver.
var ReceiverFails = declare(declaration[DeliveryFailure]{
	Kind: "receiver", Level: Warn, Delay: 5, View: "settings", Topic: inProgress, Cases: []Case{
		{"A receiver of email or chat messages cannot be reached.", "`pmsapp notify test R`"}},
	Note: "The warning stays until a message arrives.",
	brief: func(s Subject, _ DeliveryFailure) Brief {
		return NewBrief("cannot be reached, so it gets no messages", "Check its server, and send a test.",
			"pmsapp notify test", s.Name)
	},
	text: func(s Subject, a DeliveryFailure) string {
		return fmt.Sprintf("%s has been out of reach since %s: %s; it gets its messages when it works again; to try "+
			"it now, run pmsapp notify test %s", s, second(a.Since), a.Error, s.Name)
	},
	remedy: func(s Subject, _ DeliveryFailure) *Remedy {
		return &Remedy{Label: "Send a test", Command: "pmsapp notify test " + s.Name,
			Path:   pathOf("notify", s) + "/test",
			Effect: "The receiver gets a test message now. If that arrives, it also gets the messages that it missed."}
	},
	effect:   "None. That receiver does not hear of trouble.",
	resolved: "%s no longer fails to get messages",
	buttons: func(Subject, DeliveryFailure) []Button {
		return []Button{remedyButton(), viewButton("Show the receivers", "settings")}
	},
})
