package warning

import "github.com/pmsapp/pmsapp/internal/humanize"

// OutdatedHosts has the arguments of the warning HostSecret.
type OutdatedHosts struct {
	Hosts []string `json:"hosts"`
}

// RenewLogin is the advice for hosts whose CHAP secret has changed since their login.
func RenewLogin(hosts string) string {
	return "Give " + hosts + " the new CHAP secret, and log in again there."
}

// HostSecret warns that hosts could not log in again. Its subject is the cluster.
var HostSecret = declare(declaration[OutdatedHosts]{
	Kind: "host-secret", Level: Warn, Delay: 15, View: "volumes", Topic: service,
	Means: "A host uses a former or wrong CHAP secret.", Example: OutdatedHosts{[]string{"it"}},
	Worse:    "Another host has a former secret.",
	severity: func(a OutdatedHosts) int { return len(a.Hosts) },
	describe: func(_ Subject, a OutdatedHosts) description {
		hosts := humanize.Names(a.Hosts)

		return description{
			summary: "uses a former or wrong CHAP secret",
			who:     "a host",
			text: hosts + " " + humanize.Plural(a.Hosts, "uses", "use") +
				" a former or wrong CHAP secret, which is refused at each login, also after a failover",
			steps: []Step{advise(RenewLogin(hosts))},
		}
	},
	effect:   "Guests on that host have lost their disks, or lose them at the next failover.",
	resolved: "no host uses a former or wrong CHAP secret",
	buttons:  func(Subject, OutdatedHosts) []Button { return []Button{viewButton("Show the hosts", "hosts")} },
})
