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

// FormerLocks warns that clients are denied by the locks that they held before a restart. Its subject is the volume of
// a share.
var FormerLocks = declare(declaration[ShutOutClients]{
	Kind: "former-locks", Level: Warn, Delay: 1, Topic: network,
	Means: "A client is shut out by its locks from before a restart.", Example: ShutOutClients{[]string{"ADDRESS"}},
	describe: func(s Subject, a ShutOutClients) description {
		clients := humanize.Names(a.Clients)

		return description{
			summary: "still has locks of " + clients + " from before a restart",
			text: fmt.Sprintf("%s denies locks to %s because of that client's own older ones, which seem to be "+
				"from before a restart", s, clients),
			steps: []Step{
				advise("If that client has restarted, run sm-notify -f there, or free those locks",
					"pmsapp share unlock "+s.Name+" --client "+strings.Join(a.Clients, ",")+" --before-restart"),
			},
		}
	},
	effect:   "Guests whose disks have such a lock cannot start.",
	resolved: "%s no longer shuts clients out by their former locks",
	buttons:  func(Subject, ShutOutClients) []Button { return []Button{volumeButton()} },
})
