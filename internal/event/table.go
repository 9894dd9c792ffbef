package event

import "sync"

// Level says how serious an event is.
type Level string

// The levels.
const (
	Info     Level = "info"     // normal operation
	Warning  Level = "warning"  // somebody should look at it today
	Critical Level = "critical" // the I/O of hosts waits or soon will, or data is lost
)

// Kind is the name of a kind of event. Programs rely on the names, so they never change.
type Kind string

// Row is all that the product knows about one kind of event. To add a kind, give it a constant and a row in the file of
// its section, and run `go test ./internal/event -update`, which writes the golden file and the manual.
type Row struct {
	Kind Kind
	// Level is the severity. Events that every restart of a node causes are only Info, because a separate warning is
	// raised if the node does not come back.
	Level       Level
	IsTechnical bool // only engineers need it, so lists for people leave it out
	// IsFromCatalog says that the catalog's state machine writes the entry. Nodes of all releases must compute the same
	// catalog, so the wording that the state machine stores must never change. Admins see the result of the function
	// Text instead, which may be reworded.
	IsFromCatalog bool
	Means         string // for the manual: what happened
	Advice        string // for the manual: what to do, and what else an admin has to know
	Text          func(Args) string
	Remedy        func(Args) Remedy // nil: no single call helps

	// Guidance is what a notification says. Each kind above the level Info needs it. It returns the zero Guidance for a
	// case that is no trouble.
	Guidance func(Args) Guidance
	// MayMerge tells whether events about several volumes may share a log entry (see Event.MayMerge); nil: never.
	MayMerge func(Args) bool

	// Warnings names the kinds of the warnings of pmsapp status that stand while the reported state lasts. They are
	// strings, because package warning depends on this one. A kind above the level Info that has none says why in
	// WhyNoWarning.
	Warnings     []string
	WhyNoWarning string
}

// reportsAdminAction is the Row.WhyNoWarning of several kinds.
const reportsAdminAction = "It reports what an admin has done, so that an intruder is noticed. Nothing is faulty."

// Remedy is the REST call that fixes the problem which an event reports. It never deletes data.
type Remedy struct {
	Label   string // for a button
	Effect  string // what a person should know before the call is made
	Command string // does the same on the command line
	Path    string // of a POST
	Body    string // JSON; empty: the call has none
}

// Section is a group of rows of the event table, which docs/EVENTS.md lists under one heading.
type Section struct {
	Title string
	Rows  []Row
}

// Table returns the rows of all kinds.
func Table() []Section {
	return []Section{
		{"Hosts wait, or lost something", hostRows()},
		{"Disks and pools", diskRows()},
		{"Replicas", replicaRows()},
		{"Nodes and the leader", nodeRows()},
		{"Volumes and snapshots", volumeRows()},
		{"Backups and repositories", backupRows()},
		{"The standby site", standbyRows()},
		{"People and access", accessRows()},
		{"Power and drills", powerRows()},
	}
}

var rows = sync.OnceValue(func() map[Kind]Row {
	all := map[Kind]Row{}
	for _, s := range Table() {
		for _, r := range s.Rows {
			all[r.Kind] = r
		}
	}
	return all
})

// RowOf returns the row of a kind. A kind that only another release knows has the level Info, and no Text.
func RowOf(k Kind) Row {
	if r, ok := rows()[k]; ok {
		return r
	}
	return Row{Kind: k, Level: Info}
}
