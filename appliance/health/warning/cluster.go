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
	Kind: "catalog-backup", Level: Warn, Delay: 5, Topic: disks,
	Means: "Backups of the catalog fail.", Example: Backup{Error: "ERROR"},
	Or: []Case{
		{"They use `http://`.", Backup{UnencryptedServer: "SERVER"}},
		{Means: "`backup.directory` is in a pool or in `state`."},
	},
	Worse:    "The newest backup is more than three days old.",
	severity: func(a Backup) int { return severityIf(a.DaysOld > 0) },
	describe: func(s Subject, a Backup) description {
		if a.UnencryptedServer != "" {
			return description{
				summary: "sends the backups of its catalog without encryption",
				text: "backups of the catalog go to " + a.UnencryptedServer +
					" by http://, so others in the network can read the settings and the names of files in them",
				steps: []Step{
					advise("Use an address with https:// for the copies", "pmsapp catalog copies set --url URL"),
				},
			}
		}

		if a.Error == "" && a.DaysOld == 0 {
			return description{
				summary: "keeps the copies of its catalog's backups in " + a.Inside,
				text: fmt.Sprintf("backup.directory of %s is in %s, so the backups of the catalog there would be "+
					"lost with it", s, a.Inside),
				steps: []Step{
					advise("Name a directory on another disk or machine", "pmsapp catalog copies set --directory PATH"),
				},
			}
		}

		return description{
			summary: "cannot back up the catalog",
			text: textIf(a.Error != "", fmt.Sprintf("%s could not back up the catalog: %s", s, a.Error),
				fmt.Sprintf("the newest backup of the catalog on %s is %d days old", s, a.DaysOld)),
			steps: []Step{
				advise("Read the reason in the log of that node", readLog),
				detail("Correct the places for the copies, or free up space in the state directory of "+s.Name,
					"pmsapp catalog copies show"),
			},
		}
	},
	effect:   stopsNone + "If most nodes are lost, the cluster's configuration may be lost with them.",
	resolved: "a fault in the backups of the catalog is fixed",
	causes:   func(s Subject, _ Backup, _ Dependencies) []ID { return []ID{StateDisk.ID(s)} },
})

// CatalogUsage has the arguments of the warning CatalogFull.
type CatalogUsage struct {
	Percent int `json:"percent"`
}

// CatalogFull warns that the files of shares are filling the catalog. Its subject is the cluster.
var CatalogFull = declare(declaration[CatalogUsage]{
	Kind: "catalog-full", Level: Warn, Delay: 5, View: "shares", Topic: disks,
	Means:    "The files of all shares fill the catalog.",
	Worse:    "The files take 90 % of the catalog, and again at 100 %.",
	severity: func(a CatalogUsage) int { return max(1, a.Percent/10-7) },
	describe: func(_ Subject, a CatalogUsage) description {
		return description{
			summary: fmt.Sprintf("have %d %% of the files that a cluster can hold", a.Percent),
			who:     "the shares",
			text: fmt.Sprintf("the catalog is %d %% full of the files of shares; from 90 %% users with a quota can "+
				"create no file, and at 100 %% nobody can", a.Percent),
			steps: []Step{
				detail("Find the shares that have the most files"),
				advise("Pack small files into archives, or move them to another cluster"),
				detail("Delete old snapshots of these shares"),
			},
		}
	},
	isByHand: true,
	effect:   noneSoFar + "At the limit, nobody can create files in shares.",
	resolved: "the shares can hold more files again",
	buttons:  func(Subject, CatalogUsage) []Button { return []Button{viewButton("Show the shares", "shares")} },
})

// KeyState has the arguments of the warning Keys. If Exposed is empty, the keys are being changed.
type KeyState struct {
	WaitsFor []string `json:"waits_for,omitempty"` // the nodes that lack their new keys
	Exposed  []string `json:"exposed,omitempty"`   // the removed machines that have valid keys
	Reused   []string `json:"reused,omitempty"`    // the names in Exposed that a current node has too
}

// Keys warns that a removed node still has valid keys, or that the keys are being changed. Its subject is the cluster.
var Keys = declare(declaration[KeyState]{
	Kind: "keys", Level: Warn, Delay: 5, View: "nodes", Topic: service,
	Means: "The disk of a removed node still has valid keys.", Example: KeyState{Exposed: []string{"NODE"}},
	Note:     "They change by themselves once all nodes are there and no join token is open.",
	Worse:    "Another node is removed that has valid keys.",
	severity: func(a KeyState) int { return 1 + len(a.Exposed) },
	describe: describeKeys,
	effect:   stopsNone + "Until the keys are changed, a removed machine can get at their data.",
	resolved: "all nodes have new keys",
	causes:   func(_ Subject, a KeyState, _ Dependencies) []ID { return nodesOffline(a.WaitsFor...) },
	buttons: func(_ Subject, a KeyState) []Button {
		isDue := len(a.Exposed) > 0 && len(a.WaitsFor) == 0
		return []Button{guideButton(textIf(isDue, "Change the keys…", "Show the progress"), "new-keys", nil)}
	},
})

func describeKeys(_ Subject, a KeyState) description {
	const changing = "the nodes are getting new keys, and the old keys stay valid until every node has new ones"

	if len(a.WaitsFor) > 0 {
		return description{
			summary: "is changing its keys, and waits for " + humanize.Names(a.WaitsFor),
			text:    changing + "; waiting for " + strings.Join(a.WaitsFor, ", "),
			steps: []Step{
				advise("Keep all nodes running"),
				step("Only if one is dead and never comes back, remove it", "pmsapp node remove NAME"),
			},
		}
	}

	if len(a.Exposed) == 0 {
		return description{summary: "is changing its keys", text: changing, isSelfHealing: true}
	}

	names := slices.Clone(a.Exposed)
	for i, name := range names {
		if slices.Contains(a.Reused, name) { // keep the admin from wiping the current node of that name
			names[i] = fmt.Sprintf("the former %s (not the present node of that name)", name)
		}
	}

	return description{
		summary: "still has keys that open the cluster",
		who:     "a removed machine",
		text: "machines that were removed still have keys that open the whole cluster: " +
			strings.Join(names, ", ") + "; the keys change once all nodes are there and no join token is open",
		steps: []Step{
			advise("Change the keys now", "pmsapp cluster rekey").withRemedy(Remedy{
				Label: "Change the keys", Path: "/v1/cluster/keys",
				Effect: "All nodes get new keys. The old keys are worthless as soon as every node has its new ones."}),
			step("Wipe the state directories of the removed machines"),
		},
	}
}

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
	Kind: "releases", Level: Info, Delay: 15, View: "nodes", Topic: inProgress,
	Means: "The nodes run different releases of pmsApp.",
	describe: func(_ Subject, a InstalledReleases) description {
		return description{
			summary: "runs several releases of pmsApp",
			text:    "the nodes run several releases (" + a.Releases.String() + ")",
			steps:   []Step{advise("Install the newest one on all nodes, one at a time")},
		}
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
	Kind: "upgrade", Level: Info, Delay: 15, View: "nodes", Topic: inProgress,
	Means: "All nodes have the new release.",
	describe: func(Subject, Upgraded) description {
		return description{
			summary: "has the new release on all nodes",
			text: "every node has this release, but its new features wait until the upgrade is finished; after " +
				"that no node can return to the older release",
			steps: []Step{
				advise("When you are sure that it stays, finish the upgrade",
					"pmsapp cluster upgrade finish").withRemedy(Remedy{
					Label: "Finish the upgrade", Path: "/v1/cluster/upgrade/finish",
					Effect: "The cluster can then use what is new in this version. Afterwards no node can be " +
						"downgraded."}),
			},
		}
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
	Kind: "receiver", Level: Warn, Delay: 5, View: "settings", Topic: inProgress,
	Means: "A receiver of messages cannot be reached.",
	Note:  "The warning stays until a message arrives.",
	describe: func(s Subject, a DeliveryFailure) description {
		return description{
			summary: "cannot be reached, so it gets no messages",
			text: fmt.Sprintf("%s has been out of reach since %s: %s; it gets its messages when it works again", s,
				second(a.Since), a.Error),
			steps: []Step{
				advise("Check its server, and send a test", "pmsapp notify test "+s.Name).withRemedy(Remedy{
					Label: "Send a test", Path: pathOf("notify", s) + "/test",
					Effect: "The receiver gets a test message now. If that arrives, it also gets the messages that " +
						"it missed."}),
			},
		}
	},
	effect:   "None. That receiver does not hear of trouble.",
	resolved: "%s no longer fails to get messages",
	buttons: func(Subject, DeliveryFailure) []Button {
		return []Button{remedyButton(), viewButton("Show the receivers", "settings")}
	},
})
