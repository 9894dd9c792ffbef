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
	Kind: "maintenance", Level: Warn, Delay: 1, View: "nodes", Topic: inProgress, Cases: []Case{
		{"The maintenance of a node lasts longer than expected.", "[End it](NODES.md#maintenance-restart-a-host)."}},
	brief: func(s Subject, _ Overdue) Brief {
		return NewBrief("has been in maintenance for longer than expected", "If the work is done, end the maintenance.",
			"pmsapp node maintenance", s.Name, "--end")
	},
	text: func(s Subject, a Overdue) string {
		text := fmt.Sprintf("%s has been in maintenance since %s, which is longer than expected; ", s, second(a.Since))
		if a.Offline {
			return text + fmt.Sprintf("its absence now counts as a failure: start it, or allow more time with pmsapp "+
				"node maintenance %s", s.Name)
		}
		return text + fmt.Sprintf("it runs, but neither leads nor gets new replicas: if the work is done, type pmsapp "+
			"node maintenance %s --cancel", s.Name)
	},
	effect:   stopsNone + "While the node is out of service, they may stop if another one fails.",
	resolved: "the maintenance of %s is no longer overdue",
	causes:   func(s Subject, _ Overdue, _ Dependencies) []ID { return nodesOffline(s.Name) },
	buttons: func(s Subject, _ Overdue) []Button {
		return []Button{guideButton("End the maintenance…", "maintenance", choices{"node": s.Name})}
	},
})
