package catalog

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/erasure"
	"github.com/pmsapp/pmsapp/internal/fault"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/schedule"
)

// Limits of schedules.
const (
	MaxSchedules    = 64
	MaxPatterns     = 64 // of a schedule
	maxScheduleName = 40 // a snapshot's name is the schedule's name plus a time
)

// ErrNoSchedule is returned for a schedule that is not known, and ErrScheduleChanged for one that was changed since the
// proposer read it.
var (
	ErrNoSchedule      = fault.New(fault.NotFound, "no such schedule", "pmsapp schedule list shows them")
	ErrScheduleChanged = fault.New(fault.Conflict, "somebody else has changed the schedule meanwhile",
		"look at it with pmsapp schedule show, and repeat your change")
)

// Schedule is a rule by which snapshots are made regularly, and deleted when their retention ends.
type Schedule struct {
	// ID is recorded in the schedule's snapshots, so another schedule with the same name does not delete them.
	ID      ids.ID         `json:"ID"`
	Name    string         `json:"Name"`
	Volumes []string       `json:"Volumes"` // patterns of names (schedule.Matches). Never changed in place
	Times   schedule.Times `json:"Times"`
	Keep    schedule.Keep  `json:"Keep"`
	Paused  bool           `json:"Paused,omitempty"` // no snapshots are made or deleted
	// Done is the time up to which the schedule has been carried out. It is the scheduled time of the newest snapshot
	// or, if there is none yet, the time at which the schedule began.
	Done    time.Time `json:"Done"`
	Changed uint64    `json:"Changed"` // the index of the last PutSchedule
	// BackupTo is the repository to which its snapshots are sent; zero: they are not. If it is set, Keep is the
	// retention of the backups.
	BackupTo ids.ID `json:"BackupTo,omitzero"`
	// AlsoTo has further repositories that get the same snapshots. It is never changed in place.
	AlsoTo []ids.ID `json:"AlsoTo,omitempty"`
	// Detached says that a repository was removed from the schedule, and may still have its backups. Only the catalog
	// sets it.
	Detached bool `json:"Detached,omitempty"`
	// Freeze says that the guests of the volumes are frozen for their snapshots.
	Freeze bool `json:"Freeze,omitempty"`
	// LockDays is for how many days its snapshots are locked; 0: they are not.
	LockDays int `json:"LockDays,omitempty"`
}

// ScheduleSlot names the schedule that has made a snapshot, and the time at which the snapshot was due.
type ScheduleSlot struct {
	Schedule ids.ID    `json:"Schedule"`
	At       time.Time `json:"At"` // by the clock on which the nodes agree
}

type (
	// PutSchedule creates a schedule, or changes the one with the same ID. If Schedule.Done is zero, the stored value
	// is kept.
	PutSchedule struct {
		Schedule Schedule `json:"Schedule"`
		Seen     uint64   `json:"Seen"` // Schedule.Changed as the proposer has read it; 0: the schedule is new
	}
	// DropSchedule ends a schedule. Its snapshots stay. A repetition succeeds.
	DropSchedule struct {
		Schedule ids.ID `json:"Schedule"`
	}
	// PruneSnapshots deletes snapshots of a schedule. It skips snapshots that are locked, are in use, or were not made
	// by this schedule.
	PruneSnapshots struct {
		Epoch     uint64                  `json:"Epoch"`
		Schedule  ids.ID                  `json:"Schedule"`
		Snapshots map[ids.Volume][]ids.ID `json:"Snapshots"`
	}
)

func (b PutSchedule) apply(s *State, _ Command) (Result, error) {
	return Result{}, s.putSchedule(b)
}

func (b DropSchedule) apply(s *State, _ Command) (Result, error) {
	s.Schedules = maps.Clone(s.Schedules)
	delete(s.Schedules, b.Schedule)
	return Result{}, nil
}

func (b PruneSnapshots) apply(s *State, c Command) (Result, error) {
	return Result{}, s.pruneSnapshots(c, b)
}

// ScheduleNamed returns the schedule with this name, or ErrNoSchedule.
func (s *State) ScheduleNamed(name string) (Schedule, error) {
	for _, x := range s.Schedules {
		if x.Name == name {
			return x, nil
		}
	}
	return Schedule{}, fmt.Errorf("%.100s: %w", name, ErrNoSchedule)
}

// SchedulesByName returns the schedules in the order of their names.
func (s *State) SchedulesByName() []Schedule {
	return slices.SortedFunc(maps.Values(s.Schedules), func(a, b Schedule) int {
		return slices.Compare([]byte(a.Name), []byte(b.Name))
	})
}

// Check returns an error if a schedule is invalid. It does not validate Times, which is the proposer's job: the nodes
// may have different time zone databases, and Apply must be deterministic.
func (x *Schedule) Check() error {
	if err := CheckSnapshotName(x.Name); err != nil || len(x.Name) > maxScheduleName {
		return invalidIn("name", "a schedule's name has 1 to %d letters (A to Z), digits, and _ - . : but it is %.64q",
			maxScheduleName,
			x.Name)
	}
	if len(x.Volumes) == 0 || len(x.Volumes) > MaxPatterns {
		return invalidIn("volumes", "a schedule has 1 to %d patterns of volumes' names, not %d", MaxPatterns,
			len(x.Volumes))
	}
	for _, p := range x.Volumes {
		if err := schedule.CheckPattern(p); err != nil {
			return fmt.Errorf("%w: %w", ErrInvalid, err)
		}
	}
	if err := x.Keep.Check(); err != nil {
		return fmt.Errorf("%w: %w", ErrInvalid, err)
	}
	return x.checkLocks()
}

func (s *State) putSchedule(b PutSchedule) error {
	x := b.Schedule
	old, had := s.Schedules[x.ID]
	if err := x.Check(); err != nil {
		return err
	}
	same, err := s.ScheduleNamed(x.Name)
	switch {
	case err == nil && same.ID != x.ID:
		return fmt.Errorf("a schedule named %s: %w", x.Name, ErrNameTaken)
	case b.Seen != 0 && !had:
		return ErrNoSchedule
	case old.Changed != b.Seen:
		return ErrScheduleChanged
	case !had && len(s.Schedules) >= MaxSchedules:
		return fmt.Errorf("%w schedules: at most %d are allowed", ErrLimit, MaxSchedules)
	case x.ID.IsZero() || !had && x.Done.IsZero():
		return invalid("schedule %s has no id, or no beginning", x.Name)
	}
	if err := s.checkRepositories(x); err != nil {
		return err
	}
	if x.Done.IsZero() {
		x.Done = old.Done
	}
	x.Changed = s.Index
	x.Detached = s.isDetached(old, x)
	s.setSchedule(x)
	if x.Done.After(old.Done) && old.LockDays > 0 { // a scheduled time has passed, and no volume has changed
		s.lockNewestSnapshots(x)
	}
	return nil
}

func (s *State) setSchedule(x Schedule) {
	s.Schedules = maps.Clone(s.Schedules)
	if s.Schedules == nil {
		s.Schedules = map[ids.ID]Schedule{}
	}
	s.Schedules[x.ID] = x
}

// recordScheduled records in a schedule that the snapshot for a slot was made.
func (s *State) recordScheduled(due *ScheduleSlot) error {
	if due == nil {
		return nil
	}
	x, ok := s.Schedules[due.Schedule]
	if !ok {
		return ErrNoSchedule
	}
	x.Done = due.At
	s.setSchedule(x)
	s.lockNewestSnapshots(x)
	return nil
}

func (s *State) pruneSnapshots(c Command, b PruneSnapshots) error {
	if err := s.checkEpoch(b.Epoch); err != nil {
		return err
	}

	isNamed := func(x *Snapshot) bool {
		return slices.Contains(b.Snapshots[x.Volume], x.ID) && x.IsOfSchedule(b.Schedule)
	}
	s.eraseSnapshots(snapshotErasure{erasure.Released, c.Time, isNamed}, slices.Collect(maps.Keys(b.Snapshots))...)

	return nil
}
