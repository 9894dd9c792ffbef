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
	Kind: "scrub-overdue", Level: Warn, Delay: 15, View: "tasks", Topic: disks,
	Means: "[The scrub](SIZING.md#scrubs) of some volumes has been due for 14 days, or for `scrub.interval` if that " +
		"is longer.",
	describe: func(_ Subject, a LateScrubs) description {
		steps := []Step{
			advise("See whether scrubs advance, or are paused", "pmsapp task list"),
			detail("If one stands still, look for disk errors of its volume", "pmsapp event list"),
			step("If they advance, raise scrub.rate or scrub.interval in pmsapp.toml on each storage node, and "+
				"reload it", "systemctl reload pmsapp"),
		}
		if a.Count == 1 {
			v := Volume(a.First[0])
			steps = append(steps, detail("Or scrub it now", "pmsapp volume scrub "+v.Name).withRemedy(Remedy{
				Label: "Scrub " + v.Name, Path: pathOf("volumes", v) + "/scrub", Body: Body{},
				Effect: "All replicas are read now, alongside the I/O of hosts."}))
		}

		return description{
			summary: "are overdue, so corrupt data may go unnoticed",
			who:     "the scrubs of " + textIf(a.Count == 1, "one volume", fmt.Sprintf("%d volumes", a.Count)),
			text: "the scrub of " + a.describe() + " has been overdue since " + minute(a.Deadline) +
				", so corrupt data may go unnoticed",
			steps: steps,
		}
	},
	isByHand: true,
	effect:   stopsNone + "Corrupt data is found only when they read it, perhaps too late for a repair.",
	resolved: "no scrub is overdue any more",
	causes:   func(Subject, LateScrubs, Dependencies) []ID { return []ID{ResyncsPaused()} },
	buttons: func(Subject, LateScrubs) []Button {
		return []Button{remedyButton(), viewButton("Show the tasks", "tasks")}
	},
})
