package api

// These are the values of WhatIf.Command.
const (
	IfNodeRemoved    = "node-remove"
	IfReplicaRemoved = "replica-remove"
	IfSnapshotLocked = "snapshot-lock"
)

// For these values of WhatIf.Command, the field Readiness of the answer says whether the operation may begin now.
const (
	IfMaintenance   = "node-maintenance"
	IfRestart       = "node-restart" // without a node: any one node is restarted
	IfDrill         = "drill"        // the leader fails
	IfDrillHandOver = "drill-hand-over"
	IfTransfer      = "leader-transfer" // a hand-over to the named node or, by default, the best one
	IfBeside        = "leader-beside"   // the leadership moves to a node by itself
)

// WhatIf is the query of GET /v1/what-if. It names the admin operation whose effect is to be predicted, with its
// arguments.
type WhatIf struct {
	Command string `query:"command"` // such as "node-remove" or "node-restart"; see docs/REST.md
	Node    string `query:"node"`    // the node that the command is about, or whose replica is removed
	// Volume is the volume whose replica is removed, or whose snapshot is locked. For a lock it may be several names,
	// with commas between them.
	Volume string `query:"volume"`
	Until  string `query:"until"` // the end of the lock, as in RFC 3339
}

// Effect is the predicted effect of an admin operation, such as the replicas and votes that the cluster would lose.
type Effect struct {
	// Text describes the effect in full sentences. It is absent if the operation needs no confirmation.
	Text string `json:"text,omitempty"`
	// Locks is the part of Text that says how encrypted disks would be unlocked. It is absent if the operation does not
	// change how they are unlocked.
	Locks string `json:"locks,omitempty"`
	// Bound is the end of Text. It names what is bound to the node, such as repositories and its home address.
	Bound string `json:"bound,omitempty"`
	// Copies maps each volume that would lose a replica to the number of its good replicas that would still be
	// reachable.
	Copies map[string]int `json:"copies,omitempty"`
	// Votes is the number of voting nodes after the operation, and VotesAlive the number of reachable ones among them.
	// IfDies lists the nodes whose death would stop some I/O after the operation. All three are absent for
	// "snapshot-lock".
	Votes      *int     `json:"votes,omitempty"`
	VotesAlive *int     `json:"votes_alive,omitempty"`
	IfDies     []IfDies `json:"if_dies,omitempty"`
	// MayFill is a pool that locked snapshots may fill, so that hosts cannot write.
	MayFill *Place `json:"may_fill,omitempty"`
	// Readiness says whether the operation may begin now. It is set for the operations in which a node fails, restarts
	// or hands over the leadership.
	Readiness *Readiness `json:"readiness,omitempty"`
}

// Readiness says whether a node may fail, restart or hand over now.
type Readiness struct {
	Ready    bool       `json:"ready"`    // there are no refusals
	Refusals []Obstacle `json:"refusals"` // why the command would be refused, or would wait
	Cautions []Obstacle `json:"cautions"` // what is good to know, but does not forbid the command
}

// Obstacle is one reason not to begin an admin operation now. Programs should branch on Kind, because the texts may
// change.
type Obstacle struct {
	Kind    string   `json:"kind"` // docs/REST.md lists the kinds
	Node    string   `json:"node,omitempty"`
	Volumes []string `json:"volumes,omitempty"`
	Hosts   []string `json:"hosts,omitempty"` // the hosts that would lose those volumes
	Text    string   `json:"text"`
	Cause   string   `json:"cause,omitempty"` // for "address-lost": the part of Text that says what differs
	Todo    string   `json:"todo,omitempty"`
}

// These kinds of obstacles say what hosts would lose if Obstacle.Node restarted or handed the leadership over.
const (
	ObstacleNoMajority  = "no-majority"
	ObstacleOnlyCopy    = "only-copy"
	ObstacleAddressLost = "address-lost"
)

// ObstacleStaysLocked says that a node might be unable to unlock its encrypted disks when its machine starts.
const ObstacleStaysLocked = "stays-locked"

// ObstaclePathLost says that a connected host has no path to a node that would take over.
const ObstaclePathLost = "path-lost"

// ObstacleMaintenance says that Obstacle.Node is in maintenance.
const ObstacleMaintenance = "maintenance"

// ObstacleNoVote says that Obstacle.Node is still joining, or has handed its vote over.
const ObstacleNoVote = "no-vote"

// ObstacleRestarting says that a node holds the restart lock.
const ObstacleRestarting = "restarting"

// WhatIfEndpoint predicts the effect of a command, and changes nothing. The error is an ErrNotFound if there is no such
// node or volume.
var WhatIfEndpoint = getBy[WhatIf, Effect](row{
	pattern: "GET /v1/what-if", at: leader, may: reader, names: "-",
	does:   "shows what a command would take away",
	client: "WhatIf",
})
