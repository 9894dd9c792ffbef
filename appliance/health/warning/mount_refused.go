package warning

import (
	"fmt"

	"github.com/pmsapp/pmsapp/internal/humanize"
)

// RefusedClients has the arguments of the warning MountRefused.
type RefusedClients struct {
	Clients []string `json:"clients"` // their addresses
	Rule    string   `json:"rule"`    // the address or network of the rule that refuses the last of them
}

// MountRefused explains why a share refuses clients that a rule names. Its subject is the volume of a share.
var MountRefused = declare(declaration[RefusedClients]{
	Kind: "mount-refused", Level: Info, Delay: 15, View: "shares", Topic: network,
	Means: "A client has called a share from a high port.", Example: RefusedClients{[]string{"ADDRESS"}, "ADDRESS"},
	describe: func(s Subject, a RefusedClients) description {
		summary := "refuses calls of " + humanize.Names(a.Clients) + " from ports of 1024 and above"

		return description{
			summary: summary,
			text:    fmt.Sprintf("%s %s, from which any user could claim to be another", s, summary),
			steps: []Step{
				advise("Mount as root, with the option resvport, or allow those ports if you trust all users there",
					"pmsapp share export "+s.Name+" --client "+a.Rule+" --insecure"),
			},
		}
	},
	effect:   stopsNone + "Programs that call from such ports cannot use the share.",
	resolved: "%s no longer refuses clients for their ports",
	buttons:  func(Subject, RefusedClients) []Button { return []Button{volumeButton()} },
})
