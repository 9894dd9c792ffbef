package catalog

import (
	"fmt"
	"slices"
	"time"
	"unicode/utf8"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/fault"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// Limits of snapshots. For comparison: a schedule that keeps 24 hourly, 7 daily and 4 weekly snapshots needs 35 for a
// volume.
const (
	MaxSnapshots    = 1000   // of one volume, without hidden ones: people could not delete these
	MaxAllSnapshots = 20_000 // of all volumes together, including those in the trash and hidden ones
	MaxLabels       = 32     // of one snapshot; its labels and its note together have at most MaxText bytes
	maxLocked       = 100    // the longest time for which a snapshot can be locked, in years
)

// ErrNoSnapshot is returned when a volume does not have the snapshot, and ErrLocked when a snapshot to delete is locked
// until a date.
var (
	ErrNoSnapshot = fault.New(fault.NotFound, "no such snapshot", "pmsapp snapshot list shows them")
	ErrLocked     = fault.New(fault.Conflict, "the snapshot is locked", "nobody can delete it before that date")
)

// Snapshot describes a snapshot, which is the content of a volume at one instant. The content never changes; people
// can change the name, the expiry, the lock, the export, the note and the labels.
type Snapshot struct {
	ID     ids.ID     `json:"ID"` // the random id of the snapshot point, by which the replicas know it
	Volume ids.Volume `json:"Volume"`
	Group  ids.ID     `json:"Group"` // the same for all snapshots that one request has made, at the same instant
	Name   string     `json:"Name"`  // unique among the snapshots of the volume
	Size   int64      `json:"Size"`  // the size of the volume at that instant, in bytes
	Time   time.Time  `json:"Time"`
	// Lineage and Index identify the command that made the snapshot: the catalog's lineage, and the index in Raft's
	// log. The replicas record both.
	Lineage ids.Lineage     `json:"Lineage"`
	Index   uint64          `json:"Index"`
	By      SnapshotCreator `json:"By"`
	// CompleteIn has the pools whose replicas have the snapshot completely, as far as leaders have found out. The slice
	// is never changed in place.
	CompleteIn []ids.Pool `json:"Whole"`

	// Unpruned has the pools whose replicas may still keep old bytes that a rollback to this snapshot has written back.
	// The slice is never changed in place.
	Unpruned []ids.Pool `json:"Unpruned,omitempty"`

	Padding int64 `json:"Padding,omitempty"` // the volume's padding at that instant, in bytes
	// the value of State.ExpiryClock at which the snapshot expires; 0: never
	Until int64 `json:"Until,omitempty"`
	// LockedUntil is the date until which the snapshot cannot be deleted, and its volume cannot be purged.
	LockedUntil time.Time `json:"LockedUntil,omitzero"`
	Unlocked    bool      `json:"Unlocked,omitempty"` // EndLocks has ended the lock, because LockedUntil has passed
	// TimedLock locks the snapshot for a duration, whatever LockedUntil says. Schedules and restores of files use it.
	TimedLock Countdown `json:"TimedLock,omitzero"`
	// Held says that the snapshot counts as locked until the incidents of its volume are acknowledged.
	Held bool `json:"Held,omitempty"`
	// Corruption is nil if none was ever recorded. KnownCorruption also considers the loss of the whole snapshot.
	Corruption *Corruption `json:"Corruption,omitempty"`
	// KeptBlocks has the ranges that no member could read, and for whose sake a KeepBlocks has listed the snapshot. The
	// slice is never changed in place.
	KeptBlocks []block.Extent `json:"KeptBlocks,omitempty"`
	// Export is nil if no host can read the snapshot. It is never changed in place.
	Export *SnapshotExport   `json:"Export,omitempty"`
	Note   string            `json:"Note,omitempty"`
	Labels map[string]string `json:"Labels,omitempty"` // never changed in place
	Due    *ScheduleSlot     `json:"Due,omitempty"`    // nil: no schedule of this catalog has made it
	// Hidden says that people have deleted the snapshot, but clones read it. It is not listed, and its name is free.
	Hidden bool `json:"Hidden,omitempty"`
	// Files is the location of the file tree within a share's snapshot. It is nil for a LUN. It is also nil for a
	// snapshot that was found on a replica after a restore of the catalog, because that location is unknown. It is
	// never changed in place.
	Files *TreeImageLocation `json:"Files,omitempty"`
	// BackupTo is the repository for which the snapshot was made, or zero. The catalog deletes such a snapshot when no
	// backup needs it any more.
	BackupTo ids.ID `json:"BackupTo,omitzero"`
	// FrozenFor is the Group of the TakeSnapshot that has adopted the snapshot as one of a frozen guest, or zero.
	FrozenFor ids.ID `json:"FrozenFor,omitzero"`
	// Origin is the snapshot at the other site whose content this one has, or nil. It is never changed in place.
	Origin *SourceSnapshot `json:"Origin,omitempty"`
	// VolumeLineage is set for ByStandby. It is the lineage that the volume had when the snapshot was made.
	VolumeLineage ids.Lineage `json:"VolumeLineage,omitzero"`
}

// SnapshotCreator tells on whose behalf a snapshot was made.
type SnapshotCreator string

// Values of SnapshotCreator. Only snapshots of a schedule or for a standby are deleted when a pool runs out of space.
const (
	ByPerson   SnapshotCreator = "person"
	BySchedule SnapshotCreator = "schedule"
	ByItself   SnapshotCreator = "pmsapp" // pmsApp made it before it changed the whole content of the volume

	ByStandby       SnapshotCreator = "standby"        // a primary site made it for its standby
	ByRecoveryPoint SnapshotCreator = "recovery-point" // it belongs to a recovery point of a standby site
)

type (
	// TakeSnapshot turns snapshot points into snapshots, one for each volume. The points must be durable on all
	// members, which preserve overwritten blocks from then on by copy-on-write (invariant 22). If snapshots of that
	// Group exist, the command changes nothing and succeeds.
	TakeSnapshot struct {
		Epoch  uint64          `json:"Epoch"`
		Group  ids.ID          `json:"Group"`
		Time   time.Time       `json:"Time"` // the instant of the snapshot points
		Points []SettledPoint  `json:"Cuts"`
		Name   string          `json:"Name"`
		By     SnapshotCreator `json:"By"`
		// seconds of State.ExpiryClock until the snapshot expires; 0: never
		Keep        int64             `json:"Keep,omitempty"`
		LockedUntil time.Time         `json:"LockedUntil,omitzero"`
		Note        string            `json:"Note,omitempty"`
		Labels      map[string]string `json:"Labels,omitempty"`
		Due         *ScheduleSlot     `json:"Due,omitempty"` // the schedule that requests it; since version 7
		// BackupTo is the repository to which a person wants the snapshots sent. The command then adds a run, with
		// the id Group, and the snapshots count as scheduled ones. If the field Due is set, the schedule's BackupTo is
		// used instead.
		BackupTo ids.ID `json:"BackupTo,omitzero"`
		// Frozen lists snapshots of frozen guests, which the schedule in the field Due adopts together with the new
		// ones. They get the command's Name, and lose their expiry. With them, Points may be empty.
		Frozen []FrozenSnapshot `json:"Frozen,omitempty"`
		// Demotion is for ByStandby. It is Pairing.Demotion as it was before the snapshot points were requested.
		Demotion ids.ID `json:"Demotion,omitzero"`
	}
	// DropSnapshot deletes a snapshot, unless it is locked or in use. If clones read the snapshot, it is only hidden,
	// and is deleted when no clone reads it any more. If the field Expired is set, the command is refused if the
	// snapshot has not expired. It succeeds if the snapshot does not exist.
	DropSnapshot struct {
		Epoch    uint64     `json:"Epoch"`
		Volume   ids.Volume `json:"Volume"`
		Snapshot ids.ID     `json:"Snapshot"`
		Expired  bool       `json:"Expired,omitempty"`
		ForSpace bool       `json:"ForSpace,omitempty"` // the deletion is recorded as an incident SnapshotsLost
	}
	// SetSnapshot changes the properties of a snapshot that people can change. A field that is nil leaves its
	// property as it is. A lock can only be prolonged.
	SetSnapshot struct {
		Epoch       uint64     `json:"Epoch"`
		Volume      ids.Volume `json:"Volume"`
		Snapshot    ids.ID     `json:"Snapshot"`
		Name        *string    `json:"Name,omitempty"`
		Keep        *int64     `json:"Keep,omitempty"` // seconds from now until the snapshot expires; 0: never
		LockedUntil *time.Time `json:"LockedUntil,omitempty"`
		// LockSeconds prolongs Snapshot.TimedLock to so many seconds from now, at least.
		LockSeconds int64             `json:"LockSeconds,omitempty"`
		Note        *string           `json:"Note,omitempty"`
		Labels      map[string]string `json:"Labels"` // all labels of the snapshot; nil: they stay as they are
	}
	// AddFoundSnapshot adds a snapshot that was found on a replica to a restored catalog, which does not know it.
	// People can then see it and delete it like any other snapshot. It changes nothing if the snapshot is listed
	// already.
	AddFoundSnapshot struct {
		Epoch    uint64     `json:"Epoch"`
		Volume   ids.Volume `json:"Volume"`
		Snapshot ids.ID     `json:"Snapshot"`
		Size     int64      `json:"Size"` // bytes
		Pool     ids.Pool   `json:"Pool"` // the pool whose replica has the snapshot completely
	}
	// SetCompleteSnapshots records which snapshots of a volume the replica in a pool has completely. All snapshots that
	// are not listed count as missing or incomplete there.
	SetCompleteSnapshots struct {
		Epoch     uint64     `json:"Epoch"`
		Volume    ids.Volume `json:"Volume"`
		Pool      ids.Pool   `json:"Pool"`
		Snapshots []ids.ID   `json:"Snapshots"`
	}
)

// SettledPoint is a snapshot point that is durable on all members of that version of the volume's in-sync set. The
// field Settled lists the members' pools. The field Files, which needs catalog version 7, says where the file tree of a
// share's snapshot is.
type SettledPoint struct {
	ID      ids.ID             `json:"ID"`
	Volume  ids.Volume         `json:"Volume"`
	Version uint64             `json:"Version"`
	Settled []ids.Pool         `json:"Settled"`
	Files   *TreeImageLocation `json:"Files,omitempty"`
}

func (b TakeSnapshot) apply(s *State, c Command) (Result, error) {
	return Result{}, s.takeSnapshot(c, b)
}

func (b DropSnapshot) apply(s *State, c Command) (Result, error) {
	return Result{}, s.dropSnapshot(c, b)
}

func (b SetSnapshot) apply(s *State, c Command) (Result, error) {
	return Result{}, s.setSnapshot(c, b)
}

func (b SetCompleteSnapshots) apply(s *State, _ Command) (Result, error) {
	return Result{}, s.setCompleteSnapshots(b)
}

func (b AddFoundSnapshot) apply(s *State, c Command) (Result, error) {
	return Result{}, s.addFoundSnapshot(c, b)
}

// SnapshotOf returns the snapshot of a volume with this name or, if there is none, with this id. It returns
// ErrNoSnapshot if there is neither, or if the snapshot is hidden.
func (s *State) SnapshotOf(v ids.Volume, name string) (Snapshot, error) {
	list := s.SnapshotsOf(v)
	i := slices.IndexFunc(list, func(x Snapshot) bool { return x.Name == name })
	if i < 0 {
		i = slices.IndexFunc(list, func(x Snapshot) bool { return x.ID.String() == name })
	}
	if i < 0 {
		return Snapshot{}, fmt.Errorf("%.100s: %w", name, ErrNoSnapshot)
	}
	return list[i], nil
}

// SnapshotsOf returns the snapshots of a volume that people see, which are all but the hidden ones, the oldest first.
// The list must not be changed.
func (s *State) SnapshotsOf(v ids.Volume) []Snapshot {
	isHidden := func(x Snapshot) bool { return x.Hidden }
	if !slices.ContainsFunc(s.Snapshots[v], isHidden) {
		return s.Snapshots[v]
	}
	return slices.DeleteFunc(slices.Clone(s.Snapshots[v]), isHidden)
}

// AtSnapshotLimit tells whether a volume with these snapshots can have no more. Hidden ones do not count: there is at
// most one for each clone, and people cannot delete them.
func AtSnapshotLimit(snapshots []Snapshot) bool {
	n := len(snapshots)
	for i := 0; i < len(snapshots) && n >= MaxSnapshots; i++ {
		if snapshots[i].Hidden {
			n--
		}
	}
	return n >= MaxSnapshots
}

// SnapshotGroup returns the snapshots that one request has made, in the order of their volumes' ids.
func (s *State) SnapshotGroup(group ids.ID) []Snapshot { return inGroup(s.Snapshots, group) }

// SnapshotGroup returns the snapshots that one request has made, sorted by the ids of their volumes.
func (v *View) SnapshotGroup(group ids.ID) []Snapshot { return inGroup(v.Snapshots, group) }

func inGroup(all map[ids.Volume][]Snapshot, group ids.ID) (out []Snapshot) {
	for _, list := range all {
		for _, x := range list {
			if x.Group == group {
				out = append(out, x)
			}
		}
	}
	slices.SortFunc(out, func(a, b Snapshot) int { return slices.Compare(a.Volume[:], b.Volume[:]) })
	return out
}

// CheckSnapshotName tells whether a snapshot can have a name: 1 to 128 letters of ASCII, digits, and _ - . :
func CheckSnapshotName(name string) error {
	if name == "" || len(name) > MaxName {
		return invalid("a snapshot's name has 1 to %d characters, not %d", MaxName, len(name))
	}
	for _, c := range name {
		if (c < '0' || c > '9') && (c < 'A' || c > 'Z') && (c < 'a' || c > 'z') &&
			c != '_' && c != '-' && c != '.' && c != ':' {
			return invalid("a snapshot's name has letters (A to Z), digits, and _ - . : but not %q", c)
		}
	}
	return nil
}

// checkSnapshotNameFree returns ErrNameTaken if another snapshot of the volume has the name. The parameter "of" is the
// id of the snapshot to be named.
func (s *State) checkSnapshotNameFree(v ids.Volume, name string, of ids.ID) error {
	if err := CheckSnapshotName(name); err != nil {
		return err
	}
	for _, x := range s.Snapshots[v] {
		if x.Name == name && x.ID != of && !x.Hidden {
			return fmt.Errorf("a snapshot named %s of %s: %w", name, s.Volumes[v].Name, ErrNameTaken)
		}
	}
	return nil
}

// checkDetails checks the note, the labels and the lock of a snapshot. now is the time of the command.
func (x *Snapshot) checkDetails(now time.Time) error {
	size := len(x.Note)
	for k, v := range x.Labels {
		size += len(k) + len(v)
		if k == "" || !utf8.ValidString(k) || !utf8.ValidString(v) {
			return invalidIn("labels", "the label %q: it needs a name, and text", k)
		}
	}
	switch {
	case len(x.Labels) > MaxLabels || size > MaxText || !utf8.ValidString(x.Note):
		return invalidIn("note", "a note and %d labels of %d bytes: %d labels, and %d bytes of text are allowed",
			len(x.Labels),
			size, MaxLabels, MaxText)
	case x.LockedUntil.After(now.AddDate(maxLocked, 0, 0)):
		return invalidIn("locked_until", "locked until %s: a lock can last %d years at most",
			x.LockedUntil.Format(time.DateOnly),
			maxLocked)
	}
	return nil
}
