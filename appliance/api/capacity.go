package api

// Capacity says how much data volumes can hold if each has a certain number of replicas. All sizes are logical bytes,
// before replication: with two replicas, one logical byte uses two bytes on disks.
type Capacity struct {
	Cluster  string `json:"cluster"`  // the id of the cluster, which never changes
	Replicas int    `json:"replicas"` // how many replicas each volume has
	Size     int64  `json:"size"`     // what volumes could hold if the cluster were empty
	Free     int64  `json:"free"`     // what hosts can still write, in the pools that work now
	// Quota is the quota of the caller's token, and is absent if the token has none. With a quota, Size is capped at
	// the quota, and Free at the quota minus the sizes of the token's volumes.
	Quota int64 `json:"quota,omitempty"`
	// Class is the pool class that these figures are for. If it is absent, they are for all pools. Nodes is the number
	// of nodes that have a pool of this class.
	Class string `json:"class,omitempty"`
	Nodes int    `json:"nodes,omitempty"`
	// Largest is how much can be written to one new volume. It may be less than Free, because a replica cannot span
	// several pools.
	Largest int64 `json:"largest"`
	// Full says that some volume has a replica in a full pool, so that hosts cannot write to that volume. Free is 0
	// then.
	Full bool `json:"full,omitempty"`
}

type CapacityQuery struct {
	Replicas uint64 `query:"replicas"`              // how many replicas each volume has, 1 to 3; 0 means 2
	Class    string `query:"class" empty:"refused"` // count only the pools of this class
}

var GetCapacityEndpoint = declare[CapacityQuery, None, Capacity](row{
	pattern: "GET /v1/capacity", at: leader, may: reader, names: "*",
	does: "shows how much space there is for volumes",
})
