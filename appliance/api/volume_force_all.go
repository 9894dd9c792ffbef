package api

// ForceAll is the body of POST /v1/cluster/force-volumes.
type ForceAll struct {
	// Confirm has the ids of the volumes to force, as a preview has listed them. Without it nothing is changed, and the
	// answer is that preview.
	Confirm []string `json:"confirm,omitempty"`
}

// ForcedAll lists the volumes that wait since the quorum was forced.
type ForcedAll struct {
	Done bool `json:"done"` // the volumes in the list Agreed were forced
	// Agreed lists the volumes whose replicas all answer and agree.
	Agreed []AgreedVolume `json:"agreed"`
	// Left lists the other volumes, for each of which an admin has to choose a replica.
	Left []LeftVolume `json:"left"`
	// Absent names the storage nodes that have not rejoined or cannot be reached. They have to be off.
	Absent []string `json:"absent,omitempty"`
}

// AgreedVolume is a volume whose replicas all answer and agree.
type AgreedVolume struct {
	Volume  string `json:"volume"`
	ID      string `json:"id"`
	Replica string `json:"replica"` // the node whose replica the volume goes on with
	Share   bool   `json:"share,omitempty"`
}

// LeftVolume is a volume that is not forced with the others.
type LeftVolume struct {
	Volume string `json:"volume"` // its name, or its id if it is deleted and kept for its clones
	// Reason is "no-answer", "disagree", "empty", "changed", "old-file-tree", "unfinished", or "not-forced" if a
	// confirmation did not name the volume, or its force has failed.
	Reason string `json:"reason"`
	Why    string `json:"why"` // the reason, for people
}

var ForceAllEndpoint = post[ForceAll, ForcedAll](row{
	pattern: "POST /v1/cluster/force-volumes", at: leader, may: admin, names: "-",
	does:   "forces the volumes whose replicas all answer and agree, after a forced quorum",
	client: "ForceAll",
	audit:  []string{"forced the volumes whose replicas agree"},
})
