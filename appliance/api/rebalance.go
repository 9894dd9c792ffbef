package api

// Rebalance is the answer to GET /v1/rebalance, and the body of POST /v1/rebalance.
type Rebalance struct {
	Moves []ReplicaMove `json:"moves"` // empty: no move is needed, or none would help
}

// ReplicaMove is the move of a replica to another pool, of the same node or of another one.
type ReplicaMove struct {
	Volume   string `json:"volume"`    // name
	From     string `json:"from"`      // the name of the node that has the replica
	FromPool string `json:"from_pool"` // path
	To       string `json:"to"`        // the name of the node that gets it
	ToPool   string `json:"to_pool"`   // path
	// Bytes is how much is copied, with the snapshots, and with the clones that move along. A request need not have it.
	Bytes int64 `json:"bytes,omitempty"`
	// Reason is "space" if the pool is filling up, or "room" if the replica shares its room with another one. Later
	// releases may add others. A request need not have it.
	Reason string `json:"reason,omitempty"`
	// JoinsRooms says that the volume is in fewer rooms afterwards. Such a move is planned only if guests would stop
	// otherwise. A request need not have it.
	JoinsRooms bool `json:"joins_rooms,omitempty"`
}

// PlanRebalanceEndpoint returns the moves that would relieve the pools that are filling up, or spread volumes over
// rooms. It changes nothing.
var PlanRebalanceEndpoint = get[Rebalance](row{
	pattern: "GET /v1/rebalance", at: leader, may: reader, names: "-",
	does:   "lists the moves of replicas that would relieve pools that are filling up, or spread volumes over rooms",
	client: "PlanRebalance",
})

// RebalanceEndpoint begins the moves of a plan. It skips those that have begun already, and begins none if one does not
// fit.
var RebalanceEndpoint = post[Rebalance, Rebalance](row{
	pattern: "POST /v1/rebalance", at: leader, may: operator, names: "-",
	does:   "checks these moves of replicas together, and begins them",
	client: "Rebalance",
	audit:  []string{"began to rebalance the pools"},

	mayBeRehearsed: always,
})
