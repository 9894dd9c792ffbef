package api

import "time"

// Maintenance describes the maintenance of a node. Only the leader knows MayStop and Whole.
type Maintenance struct {
	Node  string    `json:"node"`
	Since time.Time `json:"since"`
	Until time.Time `json:"until"` // when it is expected to have ended
	// Overdue says that Until has passed, so that the node's absence counts like any other.
	Overdue bool `json:"overdue"`
	// MayStop says that nothing stops if the node is shut down now. Otherwise StopWaits says what is missing.
	MayStop   bool   `json:"may_stop"`
	StopWaits string `json:"stop_waits,omitempty"`
	// Whole says that the node has been restarted, and has all its replicas and snapshots. Otherwise WholeWaits says
	// what is missing.
	Whole      bool   `json:"whole"`
	WholeWaits string `json:"whole_waits,omitempty"`
	Text       string `json:"text"` // says in a sentence how far it is, and what to do next
}
