package warning

import (
	"fmt"

	"github.com/pmsapp/pmsapp/internal/humanize"
)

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
	Kind: "host-secret", Level: Warn, Delay: 15, View: "volumes", Topic: service, Cases: []Case{
		{"A host uses a former or wrong CHAP secret.", "Let it log in with the new one."}},
	Worse:    "Another host has a former secret.",
	severity: func(a OutdatedHosts) int { return len(a.Hosts) },
	brief: func(_ Subject, a OutdatedHosts) Brief {
		return NewBrief("uses a former or wrong CHAP secret", RenewLogin(humanize.Names(a.Hosts))).WithSubject("a host")
	},
	text: func(_ Subject, a OutdatedHosts) string {
		return fmt.Sprintf("%s %s a former or wrong CHAP secret, which is refused at each login, also after a "+
			"failover: log in with the new secret", humanize.Names(a.Hosts), humanize.Plural(a.Hosts, "uses", "use"))
	},
	effect:   "Guests on that host have lost their disks, or lose them at the next failover.",
	resolved: "no host uses a former or wrong CHAP secret",
	buttons:  func(Subject, OutdatedHosts) []Button { return []Button{viewButton("Show the hosts", "hosts")} },
})
