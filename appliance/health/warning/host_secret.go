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
		{"A host is logged in with a former CHAP secret.", "Let it log in with the new one."}},
	Worse:    "Another host has a former secret.",
	severity: func(a OutdatedHosts) int { return len(a.Hosts) },
	brief: func(_ Subject, a OutdatedHosts) Brief {
		return NewBrief("uses a former CHAP secret", RenewLogin(humanize.Names(a.Hosts))).WithSubject("a host")
	},
	text: func(_ Subject, a OutdatedHosts) string {
		return fmt.Sprintf("%s %s logged in with a former CHAP secret, and could not follow a failover: log in again "+
			"with the new secret", humanize.Names(a.Hosts), humanize.Plural(a.Hosts, "is", "are"))
	},
	effect:   "Guests on that host lose their disks at the next failover.",
	resolved: "no host is logged in with a former CHAP secret",
})
