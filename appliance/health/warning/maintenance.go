package warning

import (
	"fmt"
	"time"
)

// Overdue has the arguments of the warning Maintenance.
type Overdue struct {
	Since   time.Time `json:"since"`          // when the maintenance began
	Offline bool      `json:"away,omitempty"` // the node does not answer
}

// Maintenance warns that a maintenance lasts longer than expected. Its subject is a node.
var Maintenance = declare(declaration[Overdue]{
	Kind: "maintenance", Level: Warn, Delay: 1, View: "nodes", Topic: inProgress,
	Means: "The [maintenance of a node](NODES.md#maintenance-restart-a-host) lasts longer than expected.",
	describe: func(s Subject, a Overdue) description {
		const summary = "has been in maintenance for longer than expected"

		text := fmt.Sprintf("%s has been in maintenance since %s, which is longer than expected; ", s, second(a.Since))
		command := "pmsapp node maintenance " + s.Name
		if a.Offline {
			return description{
				summary: summary,
				text:    text + "its absence now counts as a failure",
				steps: []Step{
					advise("Start it, and then end the maintenance", command+" --end"),
					step("Or allow more time", command),
				},
			}
		}

		return description{
			summary: summary,
			text:    text + "it runs, but neither leads nor gets new replicas",
			steps: []Step{
				advise("If the work is done, end the maintenance", command+" --end"),
				step("If the node is not going to restart, cancel it", command+" --cancel"),
			},
		}
	},
	effect:   stopsNone + "While the node is out of service, they may stop if another one fails.",
	resolved: "the maintenance of %s is no longer overdue",
	causes:   func(s Subject, _ Overdue, _ Dependencies) []ID { return nodesOffline(s.Name) },
	buttons: func(s Subject, _ Overdue) []Button {
		return []Button{guideButton("End the maintenance…", "maintenance", choices{"node": s.Name})}
	},
})
