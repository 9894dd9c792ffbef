package api

import "context"

// These are the values of WhatIf.Command.
const (
	IfNodeRemoved    = "node-remove"
	IfReplicaRemoved = "replica-remove"
	IfSnapshotLocked = "snapshot-lock"
)

// WhatIf is the query of GET /v1/what-if. It names a command with its arguments.
type WhatIf struct {
	Command string `query:"command"` // "node-remove", "replica-remove" or "snapshot-lock"
	Node    string `query:"node"`    // the node that is removed, or whose replica is
	// Volume is the volume whose replica is removed, or whose snapshot is locked. For a lock it may be several names,
	// with commas between them.
	Volume string `query:"volume"`
	Until  string `query:"until"` // the end of the lock, as in RFC 3339
}

// Effect says what a command would take away.
type Effect struct {
	// Text says it in full sentences. It is absent if there is nothing that a person has to be asked about.
	Text string `json:"text,omitempty"`
	// Copies has, for each volume that would lose a replica, how many good replicas could still be reached.
	Copies map[string]int `json:"copies,omitempty"`
	// Votes is how many votes the cluster would have, and VotesAlive how many of them could be reached. IfDies lists
	// the nodes whose death would stop something then. All three are absent for a lock.
	Votes      *int     `json:"votes,omitempty"`
	VotesAlive *int     `json:"votes_alive,omitempty"`
	IfDies     []IfDies `json:"if_dies,omitempty"`
	// MayFill is a pool that locked snapshots may fill, so that hosts cannot write.
	MayFill *Place `json:"may_fill,omitempty"`
}

var whatIf = describe(row{"GET /v1/what-if", leader, reader, "-", "tells what a command would take away"},
	func(ctx context.Context, in input[WhatIf, none]) (Effect, error) {
		return in.backend.WhatIf(ctx, in.query)
	})

// WhatIf tells what a command would take away, and changes nothing. The error is an ErrNotFound if there is no such
// node or volume, and also if the leader's release does not have the call.
func (c *Client) WhatIf(ctx context.Context, command WhatIf) (Effect, error) {
	return whatIf.with(command).ask(ctx, c)
}
