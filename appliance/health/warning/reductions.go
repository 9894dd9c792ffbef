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

const (
	acknowledgeReductions = "pmsapp warning acknowledge protection-reduced"
	listReductions        = "pmsapp event list --kind protection-reduced"
)

// ProtectionReduced warns that somebody has stopped or reduced backups, locking or notifications. It reaches an admin
// who has no receiver, or no longer has one. Its subject is the cluster.
var ProtectionReduced = declare(declaration[Reductions]{
	Kind: "protection-reduced", Level: Warn, Delay: 15, View: "settings", Topic: inProgress,
	Cases: []Case{{"Somebody has reduced backups, locking or notifications.",
		"If nobody meant to, suspect an intruder."}},
	Note: "It lasts until `" + acknowledgeReductions + "`.",
	brief: func(Subject, Reductions) Brief {
		return NewBrief("were reduced", "Look up who did it, and acknowledge the warning if it was meant.",
			listReductions).WithSubject("backups, locking or notifications")
	},
	text: func(_ Subject, a Reductions) string {
		more := textIf(a.Count > 1, fmt.Sprintf(" (the last of %d reductions since %s: %s)", a.Count, minute(a.Since),
			listReductions), " ("+minute(a.Since)+")")

		return a.Text + more + "; if nobody meant to, suspect an intruder; otherwise run " + acknowledgeReductions
	},
	remedy: func(Subject, Reductions) *Remedy {
		return &Remedy{Label: "Acknowledge", Command: acknowledgeReductions, Body: Body{},
			Path:   "/v1/warnings/protection-reduced/acknowledge",
			Effect: "Do this only if the reductions were meant. The warning ends, and they stay in effect."}
	},
	effect:   stopsNone + "Their data is less protected than before.",
	resolved: "the reductions of protection are acknowledged",
})
