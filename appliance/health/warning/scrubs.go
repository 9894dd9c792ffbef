package warning

import (
	"fmt"
	"time"
)

// LateScrubs has the arguments of the warning ScrubOverdue.
type LateScrubs struct {
	Volumes
	Deadline time.Time `json:"deadline"` // when the first of the scrubs should have ended
}

// ScrubOverdue warns that the scrubs of some volumes have been due for weeks. Its subject is the cluster, so that any
// number of volumes causes one warning.
var ScrubOverdue = declare(declaration[LateScrubs]{
	Kind: "scrub-overdue", Level: Warn, Delay: 15, View: "tasks", Topic: disks, Cases: []Case{
		{"The scrub of some volumes has been due for 14 days, or for `scrub.interval` if that is longer.",
			"See [how long scrubs take](SIZING.md#scrubs)."}},
	brief: func(_ Subject, a LateScrubs) Brief {
		return byFirstStep("are overdue, so corrupt data may go unnoticed").
			WithSubject("the scrubs of " + textIf(a.Count == 1, "one volume", fmt.Sprintf("%d volumes", a.Count)))
	},
	text: func(_ Subject, a LateScrubs) string {
		return fmt.Sprintf("the scrub of %s has been overdue since %s, so corrupt data may go unnoticed: pmsapp task "+
			"list shows whether scrubs advance; if they do, raise scrub.rate or scrub.interval", a.describe(),
			minute(a.Deadline))
	},
	remedy: func(_ Subject, a LateScrubs) *Remedy {
		if a.Count != 1 {
			return nil
		}
		v := Volume(a.First[0])
		return &Remedy{Label: "Scrub " + v.Name, Command: "pmsapp volume scrub " + v.Name, Body: Body{},
			Path: pathOf("volumes", v) + "/scrub", Effect: "All replicas are read now, alongside the I/O of hosts."}
	},
	effect:   stopsNone + "Corrupt data is found only when they read it, perhaps too late for a repair.",
	resolved: "no scrub is overdue any more",
	causes:   func(Subject, LateScrubs, Dependencies) []ID { return []ID{ResyncsPaused()} },
	buttons: func(Subject, LateScrubs) []Button {
		return []Button{remedyButton(), viewButton("Show the tasks", "tasks")}
	},
	steps: func(Subject, LateScrubs) []Step {
		return []Step{
			step("See whether a scrub advances, or is paused:", "pmsapp task list"),
			step("If one stands still, look for disk errors of its volume:", "pmsapp event list"),
			step("If scrubs advance, raise scrub.rate or scrub.interval in pmsapp.toml on each storage node. Then "+
				"type there:", "systemctl reload pmsapp"),
		}
	},
})
