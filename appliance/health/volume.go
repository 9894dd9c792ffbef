package health

import (
	"github.com/pmsapp/pmsapp/appliance/health/backupstatus"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/controller"
	"github.com/pmsapp/pmsapp/replication/mirror"
	"slices"
)

// Volume is a volume with its present state. Facts.State has its whole record.
type Volume struct {
	ID       ids.Volume
	Name     string
	Owner    string   // its guest or Kubernetes claim, as in "guest 104 (erp)"; empty: it has none
	Guests   []string // the names of the vSphere guests that have files on it
	Size     int64    // in bytes, as hosts see it
	Wanted   int      // how many replicas it is to have
	Server   ids.Node // the node that an admin wants to serve it; zero: the leader
	Restored bool     // its record comes from a backup of the catalog, and it waits for volume force
	// ReplicasAgree says that the volume is Restored, and `volume force --all` would force it.
	ReplicasAgree bool

	State       controller.State
	Reason      string // why it is in that state
	PauseReason string // why its I/O waits although its mirror is open; empty: it does not wait
	// WaitsForSpace is set if the volume's rollback to a snapshot is blocked by a full pool.
	WaitsForSpace bool
	Replicas      []Replica // sorted by the names of their nodes
	// Mirror is the state of its mirror. It is empty if this node neither serves the volume nor leads.
	Mirror mirror.Status

	Corruption VolumeCorruption

	Guest backupstatus.Owner // the Proxmox guest after which it is named; zero: there is none
}

// Served tells whether the volume's mirror is open, and takes I/O.
func (v Volume) Served() bool { return v.State == controller.Serving }

// replicaOn returns the volume's replica on a node.
func (v Volume) replicaOn(n ids.Node) (r Replica, has bool) {
	if i := slices.IndexFunc(v.Replicas, func(r Replica) bool { return r.Node == n }); i >= 0 {
		return v.Replicas[i], true
	}
	return r, false
}

// Missing returns how many replicas the volume lacks: the wanted count minus its replicas that are not scheduled for
// removal. A replica that is still being resynced does not count as missing.
func (v Volume) Missing() int {
	n := v.Wanted
	for _, r := range v.Replicas {
		if r.Plan == Stays {
			n--
		}
	}
	return max(n, 0)
}

// ReplicaState says whether a replica is in sync and, if not, how far its resync is.
type ReplicaState uint8

// These are the states of a replica.
const (
	Stale ReplicaState = iota // it is not in sync, and this node knows nothing about a resync
	// InSync means that the replica is in the in-sync set. Its node or its disk may nevertheless be dead.
	InSync
	Queued       // its resync waits for other resyncs to finish
	Starting     // the controller has begun its resync, and the mirror does not report it yet
	Resyncing    // data are being copied to it
	ResyncFailed // the latest attempt has failed, and is repeated
	Unreachable  // it is not in sync, and its node or its disk does not answer
	NotKnown     // its state is unknown, because the catalog was restored from a backup
)

// ReplicaPlan says whether a replica is scheduled for removal from its volume.
type ReplicaPlan uint8

// These are the plans for a replica.
const (
	Stays  ReplicaPlan = iota
	Moves              // it is removed when its replacement is in sync
	Leaves             // it is being removed now
)

// Replica is a volume's copy on one node.
type Replica struct {
	catalog.Place
	State ReplicaState
	Plan  ReplicaPlan
	Error string // why the latest resync has failed, or what a queued one waits for

	Done, Total, Copied int64   // the progress of its resync, in bytes
	Seconds             float64 // how long the resync will still take; negative: not known
	// Missed is the number of snapshots that an in-sync replica lacks. MissedLeft is the number of bytes still to copy
	// of the snapshot that is being transferred to it now; nil: not known.
	Missed     int
	MissedLeft *int64
}
