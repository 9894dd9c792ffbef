package warning

import (
	"fmt"
	"time"
)

// Reductions has the arguments of the warning ProtectionReduced.
type Reductions struct {
	Count int       `json:"count"`
	Since time.Time `json:"since"` // the time of the first one
	Text  string    `json:"text"`  // who has made the last one, and what it was
}

// ProtectionReduced warns that somebody has stopped or reduced backups, locking or notifications. It reaches an admin
// who has no receiver, or no longer has one. Its subject is the cluster.
var ProtectionReduced = declare(declaration[Reductions]{
	Kind: "protection-reduced", Level: Warn, Delay: 15, View: "settings", Topic: inProgress,
	Means: "Somebody has reduced backups, locking or notifications.",
	Note:  lastsUntilAcknowledged,
	describe: func(_ Subject, a Reductions) description {
		return description{
			summary: "were reduced",
			who:     "backups, locking or notifications",
			text: a.Text + " (" + textIf(a.Count > 1, fmt.Sprintf("the last of %d reductions since ", a.Count),
				"") + minute(a.Since) + ")",
			steps: []Step{
				advise("If nobody meant to, suspect an intruder, and see who did it",
					"pmsapp event list --kind protection-reduced"),
				step("Otherwise acknowledge the warning",
					"pmsapp warning acknowledge protection-reduced").withRemedy(Remedy{
					Label: "Acknowledge", Path: "/v1/warnings/protection-reduced/acknowledge", Body: Body{},
					Effect: "Do this only if the reductions were meant. The warning ends, and they stay in effect."}),
			},
		}
	},
	effect:   stopsNone + "Their data is less protected than before.",
	resolved: "the reductions of protection are acknowledged",
})
