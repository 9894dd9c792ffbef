package api

// These are the values of Node.State.
const (
	NodeAlive     = "alive"
	NodeSuspect   = "suspect"
	NodeDead      = "dead"
	NodeNotJoined = "not joined"
)

// These are the values of Node.Role.
const (
	RoleStorage = "storage"
	RoleWitness = "witness"
)

// These are values of Pool.State. Any other value is a text that says what is wrong.
const (
	PoolOK      = "ok"
	PoolAbsent  = "absent"  // its node does not have it
	PoolUnknown = "unknown" // its node has not answered
)

// These are the values of Replica.State.
const (
	ReplicaInSync      = "in sync"
	ReplicaStale       = "stale"
	ReplicaQueued      = "queued"
	ReplicaRunning     = "running" // its resync is beginning
	ReplicaResync      = "resync"
	ReplicaFailed      = "failed"
	ReplicaUnreachable = "unreachable"
	ReplicaNotKnown    = "not known"
)

// These are the values of Replica.Leaves, if it is not empty.
const (
	ReplicaMoving  = "moving"
	ReplicaLeaving = "leaving"
)

// These are the values of Safety.Level.
const (
	SafetyGood = "good"
	SafetyWarn = "warn"
	SafetyBad  = "bad"
)
