package warning

import (
	"fmt"
	"strings"

	"github.com/pmsapp/pmsapp/internal/humanize"
)

// IgnoredHosts has the arguments of the warning HostRules.
type IgnoredHosts struct {
	Hosts []string `json:"hosts"`
}

// HostRules warns that an export admits the name of a host without that host's rules. Its subject is the volume.
var HostRules = declare(declaration[IgnoredHosts]{
	Kind: "host-rules", Level: Warn, Delay: 15, View: "volumes", Topic: service,
	Means:   "An export admits a host's initiator without the host's CHAP or addresses.",
	Example: IgnoredHosts{[]string{"HOST"}},
	describe: func(s Subject, a IgnoredHosts) description {
		hosts := humanize.Names(a.Hosts)

		return description{
			summary: "ignores the CHAP secret or the addresses of " + hosts,
			text: fmt.Sprintf("%s admits the initiator names of %s without the host's CHAP secret or addresses", s,
				hosts),
			steps: []Step{
				advise("Give it to the host by name",
					"pmsapp lun map "+s.Name+" "+strings.Join(a.Hosts, " ")).withRemedy(Remedy{
					Label: "Apply the host's rules", Path: "/v1/maps", Body: Body{"volume": s.Name, "hosts": a.Hosts},
					Effect: "The volume keeps its target. Its sessions end, and the host needs its own CHAP secret " +
						"and one of its addresses to log in again."}),
			},
		}
	},
	effect:   stopsNone + "Another machine may get the volume by claiming the host's name.",
	resolved: "%s no longer ignores the rules of a host",
	buttons:  func(Subject, IgnoredHosts) []Button { return []Button{remedyButton(), volumeButton()} },
})
