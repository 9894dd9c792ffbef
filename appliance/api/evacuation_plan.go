package api

import (
	"context"
	"strings"
)

// PlanQuery is the query of GET /v1/nodes/NAME/evacuation. Without parameters, the plan is about the whole node.
type PlanQuery struct {
	Pool   string `query:"pool" empty:"refused"`   // the path or id of one pool
	Volume string `query:"volume" empty:"refused"` // the name or id of one volume
}

// EvacuationPlan says what it means to take a node, a pool or a replica out of service now. Its texts are full
// sentences for people, and may change.
type EvacuationPlan struct {
	// LastCopies lists what no other working replica has.
	LastCopies []LastCopy `json:"last_copies"`
	// AcceptLoss has the ids of those last copies without whose consent a removal or a replacement is refused.
	AcceptLoss []string `json:"accept_loss,omitempty"`
	// Warning names the last copies, and says how to save them. It is absent if there are none.
	Warning string `json:"warning,omitempty"`
	// AfterLoss says what to do with the disk once the loss is accepted. It is absent if AcceptLoss is.
	AfterLoss string `json:"after_loss,omitempty"`

	// Disk is the model and the serial number of the pool's disk, if the cluster knows them.
	Disk string `json:"disk,omitempty"`
	// OldDisk says what to do with the pool's disk during its replacement.
	OldDisk string `json:"old_disk,omitempty"`
	// Replacement says what a new disk or node would get.
	Replacement string `json:"replacement"`
	// Evacuation says where the replicas go without a new disk or node.
	Evacuation string `json:"evacuation"`
	// Access says whether the volumes can be copied, and used meanwhile. It is absent if there are none.
	Access string `json:"access,omitempty"`
	// Stays lists the volumes whose replicas no other node can take.
	Stays []StayingVolume `json:"stays,omitempty"`
}

// StayingVolume is a volume whose replica has nowhere to go.
type StayingVolume struct {
	ID   string `json:"id"`
	Name string `json:"name"`
}

// LastCopy is what only one replica has of a volume.
type LastCopy struct {
	// ID names this very loss, for accept_loss. It changes when the loss does.
	ID string `json:"id"`
	// Kind is "volume" or "trash" for the newest data of a live or a deleted volume, "snapshots", "sources" for deleted
	// snapshots that clones read, "rescued" for rescued writes, or "blocks" for ranges that no other replica can read.
	Kind      string   `json:"kind"`
	Volume    string   `json:"volume"`
	Pool      string   `json:"pool"` // its path
	Snapshots []string `json:"snapshots,omitempty"`
	Bytes     int64    `json:"bytes,omitempty"` // for "blocks": how much is unreadable
	Reachable bool     `json:"reachable"`       // its pool can be read now
	Text      string   `json:"text"`
}

// LossQuery is the query of the calls that remove a replica, or try the removal of a node.
type LossQuery struct {
	AcceptLoss string `query:"accept_loss"` // the ids of the last copies that may be lost, with commas between them
}

// IDs returns the ids in q.AcceptLoss.
func (q LossQuery) IDs() []string {
	return strings.FieldsFunc(q.AcceptLoss, func(r rune) bool { return r == ',' })
}

func lossQuery(ids []string) LossQuery { return LossQuery{strings.Join(ids, ",")} }

// GetEvacuationPlanEndpoint says what it means to take a node, a pool or a replica out of service. The error is an
// ErrNotFound if there is no such thing.
var GetEvacuationPlanEndpoint = declare[PlanQuery, None, EvacuationPlan](row{
	pattern: "GET /v1/nodes/{name}/evacuation", at: leader, may: reader, names: "-",
	does:   "shows what only a node or a pool has, and where its replicas can go",
	client: "EvacuationPlan",
})

// RemoveNodeAccepting is like RemoveNode, and consents to the loss of the last copies with these ids.
func (c *Client) RemoveNodeAccepting(ctx context.Context, name string, loss []string) error {
	return c.RemoveNodeWith(ctx, name, RemoveNodeQuery{AcceptLoss: lossQuery(loss).AcceptLoss})
}

// MayRemoveNodeAccepting returns the error with which RemoveNodeAccepting would be refused now.
func (c *Client) MayRemoveNodeAccepting(ctx context.Context, name string, loss []string) error {
	return errorOf(ask(ctx, c, with(MayRemoveNodeEndpoint, lossQuery(loss)), name))
}

// RemoveReplicaAccepting is like RemoveReplica, and consents to the loss of the last copies with these ids.
func (c *Client) RemoveReplicaAccepting(ctx context.Context, volume, node string, loss []string) error {
	return errorOf(ask(ctx, c, with(RemoveReplicaEndpoint, lossQuery(loss)), volume, node))
}
