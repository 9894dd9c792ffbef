package catalog

import "time"

// RestartTurn is the name of the API token that a node holds as a cluster-wide lock while it restarts, and
// RestartTurnTimeout is how long that token is valid (docs/adr/restart-turns.md).
const (
	RestartTurn        = "node-restart"
	RestartTurnTimeout = 10 * time.Minute
)

// IsRestartTurn tells whether a token is the cluster-wide lock of a restarting node (RestartTurn), and has not expired.
// A token of that name with a longer life was made by an admin.
func (a APIToken) IsRestartTurn(now time.Time) bool {
	return a.Name == RestartTurn && !a.Countdown.Over && now.Before(a.Expires) &&
		a.Expires.Sub(a.Made) <= RestartTurnTimeout
}
