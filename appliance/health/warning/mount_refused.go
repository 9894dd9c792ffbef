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

func (a RefusedClients) command(s Subject) string {
	return "pmsapp share export " + s.Name + " --client " + a.Rule + " --insecure"
}

// MountRefused explains why a share refuses clients that a rule names. Its subject is the volume of a share.
var MountRefused = declare(declaration[RefusedClients]{
	Kind: "mount-refused", Level: Info, Delay: 15, View: "shares", Topic: network, Cases: []Case{
		{"A client has called a share from a high port.", "Mount with `resvport`, or export with `--insecure`."}},
	brief: func(s Subject, a RefusedClients) Brief {
		return NewBrief("refuses calls of "+humanize.Names(a.Clients)+" from ports of 1024 and above",
			"Mount as root, with the option resvport. Or, if you trust all users there, allow those ports.",
			a.command(s))
	},
	text: func(s Subject, a RefusedClients) string {
		return fmt.Sprintf("%s refuses calls of %s from ports of 1024 and above, from which any user could claim to "+
			"be another: mount as root, with the option resvport, or allow those ports with %s", s,
			humanize.Names(a.Clients), a.command(s))
	},
	effect:   stopsNone + "Programs that call from such ports cannot use the share.",
	resolved: "%s no longer refuses clients for their ports",
	buttons:  func(Subject, RefusedClients) []Button { return []Button{volumeButton()} },
})
