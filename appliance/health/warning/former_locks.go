package warning

import (
	"fmt"
	"strings"

	"github.com/pmsapp/pmsapp/internal/humanize"
)

// ShutOutClients has the arguments of the warning FormerLocks.
type ShutOutClients struct {
	Clients []string `json:"clients"` // their addresses
}

func (a ShutOutClients) command(s Subject) string {
	return "pmsapp share unlock " + s.Name + " --client " + strings.Join(a.Clients, ",") + " --before-restart"
}

// FormerLocks warns that clients are denied by the locks that they held before a restart. Its subject is the volume of
// a share.
var FormerLocks = declare(declaration[ShutOutClients]{
	Kind: "former-locks", Level: Warn, Delay: 1, Topic: network, Cases: []Case{
		{"A client is shut out by its locks from before a restart.", "Run `sm-notify -f` on that client."}},
	brief: func(s Subject, a ShutOutClients) Brief {
		return NewBrief("still has locks of "+humanize.Names(a.Clients)+" from before a restart",
			"If that client has restarted, run sm-notify -f there, or free those locks.", a.command(s))
	},
	text: func(s Subject, a ShutOutClients) string {
		return fmt.Sprintf("%s denies locks to %s because of that client's own older ones, which seem to be from "+
			"before a restart: if it has restarted, run sm-notify -f there, or free the older locks with %s", s,
			humanize.Names(a.Clients), a.command(s))
	},
	effect:   "Guests whose disks have such a lock cannot start.",
	resolved: "%s no longer shuts clients out by their former locks",
	buttons:  func(Subject, ShutOutClients) []Button { return []Button{volumeButton()} },
})
