package warning

import "strings"

// FailedUpdate has the arguments of the warning UpdateFailed.
type FailedUpdate struct {
	Node   string `json:"node,omitempty"` // the node whose update has failed, if it is that of one node
	Reason string `json:"reason"`         // such as the last lines of apt
}

// UpdateFailed warns that a rolling update has stopped. Its subject is the cluster.
var UpdateFailed = Of[FailedUpdate]{
	Row: Row{Kind: "update-failed", Level: Warn, Delay: 1, View: "nodes", Topic: inProgress, Cases: []Case{
		{"The update of the appliances has stopped.", "[Remove the cause](UPGRADE.md#if-an-update-fails)."}}},
	brief: func(Subject, FailedUpdate) Brief {
		return NewBrief("could not update its appliances", "Remove the cause, and repeat the update.",
			"pmsapp cluster upgrade apply")
	},
	text: func(_ Subject, a FailedUpdate) string {
		return "the update of the appliances has stopped" + textIf(a.Node != "", " at "+a.Node, "") + " (" +
			strings.Join(strings.Fields(a.Reason), " ") + "): remove the cause and repeat pmsapp cluster upgrade " +
			"apply, or add --cancel to give it up"
	},
	effect:   stopsNone + "Some appliances lack their updates.",
	resolved: "the failed update was repeated or given up",
	affects:  func(_ Subject, a FailedUpdate) []Subject { return []Subject{Node(a.Node)} },
	buttons:  func(Subject, FailedUpdate) []Button { return []Button{viewButton("Show the updates", "nodes")} },
}
