// Package erasure owns invariant 43: it decides whether a replica, a snapshot or a volume may be erased.
//
// Only the catalog knows locks and retention, only the leader knows what the replicas have, and only a node knows what
// its clones read. So each of them collects its own facts, and asks Check. "Erasing" in
// replication/controller/DESIGN.md lists the callers. Package lastcopy, below this one, says what would be lost with a
// whole disk, pool or node.
package erasure

// Reason says why a caller wants to erase something.
type Reason uint8

// The reasons. Each one but Confirmed has to be proved by Facts.
const (
	Confirmed Reason = iota + 1 // an admin has asked for this very loss
	Expired                     // the time for which it was to be kept is over
	Released                    // the schedule, backup or standby site for which it was made no longer needs it
	ForSpace                    // a pool is full (invariant 28)
	Unused                      // it is what a deletion, a failed creation or an unfinished copy has left
	Surplus                     // its volume goes on with other replicas
	Unusable                    // it is a replica that cannot be resynced, so an empty one replaces it
)

// Facts is what a caller knows about the data. The zero value proves no reason.
type Facts struct {
	// These forbid an erasure, whatever its reason is.
	IsLocked     bool // it is a locked snapshot, or a volume that has one
	AwaitsForce  bool // no admin has chosen a replica of its volume yet
	IsInUse      bool // its volume, a host, a rollback or a clone uses it
	IsUnreported bool // a disk has not said what it has

	// These prove a reason.
	IsEmpty             bool // Unused, Surplus and Unusable: nobody has written to the replica
	IsExpired           bool // Expired
	IsManaged           bool // Released: it was made for a schedule, a backup or a standby site
	IsReclaimable       bool // ForSpace
	IsDeleted           bool // Unused: what it belongs to was erased before, or was never committed
	IsUnfinishedCopy    bool // Unused: it was never a valid copy of anything
	IsReadableElsewhere bool // Surplus and Unusable: another replica of its volume is in reach and intact

	// These say that the other replicas do not make a replica needless.
	HasUnrescuedWrites bool
	HasLostSnapshots   bool
	MayHaveLostBlocks  bool // the other replicas cannot read some ranges
	CanResync          bool
}

// Objection says why data has to stay. Its text completes the sentence "It stays, because ...".
type Objection string

// The results of Check.
const (
	None                 Objection = ""
	Locked               Objection = "it is locked"
	AwaitsForce          Objection = "the volume waits for volume force"
	InUse                Objection = "it is in use"
	Unreported           Objection = "its disk has not reported what it has"
	NotExpired           Objection = "it has not expired"
	NotManaged           Objection = "only an admin may delete it"
	NotReclaimable       Objection = "a full pool may not delete it"
	UnrescuedWrites      Objection = "no snapshot keeps its writes yet"
	LostSnapshots        Objection = "no other replica has some of its snapshots"
	LostBlocks           Objection = "it may have data that the other replicas cannot read"
	Resyncable           Objection = "it can be resynced"
	NotReadableElsewhere Objection = "no in-sync replica can be read"
)

// Check returns None if data may be erased for a reason. In doubt it objects.
func Check(reason Reason, f Facts) Objection {
	isRemnant := reason == Unused && (f.IsDeleted || f.IsUnfinishedCopy)

	switch {
	case reason == Expired && !f.IsExpired:
		return NotExpired
	case reason == Released && !f.IsManaged:
		return NotManaged
	case reason == ForSpace && !f.IsReclaimable:
		return NotReclaimable
	case f.IsLocked && !isRemnant: // the locks were checked at the deletion
		return Locked
	case f.AwaitsForce:
		return AwaitsForce
	case f.IsInUse:
		return InUse
	case f.IsUnreported:
		return Unreported
	case reason == Confirmed, reason == Expired, reason == Released, reason == ForSpace, isRemnant, f.IsEmpty:
		return None
	case f.HasUnrescuedWrites:
		return UnrescuedWrites
	case f.HasLostSnapshots:
		return LostSnapshots
	case f.MayHaveLostBlocks:
		return LostBlocks
	case reason == Unusable && f.CanResync:
		return Resyncable
	case !f.IsReadableElsewhere:
		return NotReadableElsewhere
	}

	return None
}
