package api

import (
	"encoding/json"
	"time"
)

// Alert is something that is wrong now, or that can do harm if something else fails.
type Alert struct {
	Kind string `json:"kind"` // one of the kinds in docs/EVENTS.md
	Text string `json:"text"` // says what is wrong and what to do; its words may change with each release

	Subject Subject `json:"subject,omitzero"`
	// Level is "info", "warning" or "critical". It depends on Kind.
	Level string `json:"level,omitempty"`
	// Severity compares the alert with others of the same kind about the same subject. It begins at 1, and a higher
	// number is worse.
	Severity int `json:"severity,omitempty"`
	// Arguments is an object with the facts from which the text is made. Its keys depend on the kind.
	Arguments *json.RawMessage `json:"arguments,omitempty"`
	// Likewise is set if many volumes have the same alert, so that their alerts were merged into this one. It names the
	// other volumes.
	Likewise *[]string `json:"likewise,omitempty"`
	View     string    `json:"view,omitempty"`   // the view of the web interface in which it can be fixed
	Remedy   *Remedy   `json:"remedy,omitempty"` // absent: no single call fixes it
	Guidance *Guidance `json:"guidance,omitempty"`
	// MutedUntil says until when an admin has put the alert aside, unless it gets worse.
	MutedUntil time.Time `json:"muted_until,omitzero"`
}

// Guidance is what the web interface shows with an alert. It is for people, and may change with each release.
type Guidance struct {
	Effect  string       `json:"effect,omitempty"`  // what the alert means for guests
	Buttons []Button     `json:"buttons,omitempty"` // the next step first
	Steps   []ManualStep `json:"steps,omitempty"`
	// MayBeMuted says that an admin can put alerts of this kind aside.
	MayBeMuted bool `json:"may_be_muted,omitempty"`
}

// Button is a button of the web interface. It has one of the fields Guide, View and Action.
type Button struct {
	Label   string            `json:"label,omitempty"`
	Guide   string            `json:"guide,omitempty"`   // the guide that it opens
	Choices map[string]string `json:"choices,omitempty"` // what is already chosen in that guide
	View    string            `json:"view,omitempty"`    // the view that it opens, as a URL path
	Action  string            `json:"action,omitempty"`  // names a button that the web interface builds itself
}

// ManualStep is something that an admin does by hand.
type ManualStep struct {
	Text     string   `json:"text"`
	Commands []string `json:"commands,omitempty"` // words in capitals are placeholders
}

// AlertSummary is an alert as a volume, share, snapshot, pool or node shows it. Status.Alerts has its facts and its
// remedy. Other calls than the status may show the alerts of some seconds ago.
type AlertSummary struct {
	Kind    string  `json:"kind"`
	Level   string  `json:"level"`
	Subject Subject `json:"subject"` // it may be something else, such as the full pool in which a volume lies
	Text    string  `json:"text"`
}

// Subject is the thing that an alert is about.
type Subject struct {
	// Type is "cluster", "node", "link", "pool", "volume", "schedule", "receiver", "repository" or "connector".
	Type string `json:"type"`
	Name string `json:"name,omitempty"` // the path of a pool, one node of a link, or the name of another thing
	Node string `json:"node,omitempty"` // the node that has the pool or the replica, or the other node of the link
}

// Remedy is the API call that fixes the cause of an alert. It never deletes data.
type Remedy struct {
	Label   string           `json:"label"`   // the caption of a button that makes the call
	Effect  string           `json:"effect"`  // what a person should know before the call is made
	Command string           `json:"command"` // the CLI command with the same effect
	Method  string           `json:"method"`
	Path    string           `json:"path"`
	Body    *json.RawMessage `json:"body,omitempty"`
	Needs   string           `json:"needs,omitempty"` // the key that a person has to add to the body
}
