package catalog

import (
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/erasure"
	"github.com/pmsapp/pmsapp/internal/fault"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// This file has the rollback that gives up the present state of a volume ("Rollback in place (26)" in
// replication/snapshot/DESIGN.md).

var (
	// ErrTargetMissing is returned when a rollback is to discard the present state, but a member lacks its target.
	ErrTargetMissing = fault.New(fault.Conflict, "an in-sync replica does not have the snapshot yet",
		"pmsapp volume show shows which snapshots are being copied: wait for that, or remove this replica")
	// ErrDiscarding is returned when an ordinary rollback is to replace one that has discarded the present state.
	ErrDiscarding = fault.New(fault.Conflict, "the volume is being rolled back, and its former state is discarded",
		"to choose another snapshot, repeat the command with --discard-current")
)

// RecordPruned records that the replica in a pool has freed the space that a rollback to a snapshot has made needless.
// It succeeds if the snapshot is gone.
type RecordPruned struct {
	Epoch    uint64     `json:"Epoch"`
	Volume   ids.Volume `json:"Volume"`
	Snapshot ids.ID     `json:"Snapshot"`
	Pool     ids.Pool   `json:"Pool"`
}

func (b RecordPruned) apply(s *State, _ Command) (Result, error) {
	if err := s.checkEpoch(b.Epoch); err != nil {
		return Result{}, err
	}

	i := slices.IndexFunc(s.Snapshots[b.Volume], func(x Snapshot) bool { return x.ID == b.Snapshot })
	if i < 0 || s.Volumes[b.Volume].Rollback != nil { // a rollback that has begun since needs another pruning
		return Result{}, nil
	}

	x := s.Snapshots[b.Volume][i]
	x.Unpruned = slices.DeleteFunc(slices.Clone(x.Unpruned), func(p ids.Pool) bool { return p == b.Pool })

	if len(x.Unpruned) == 0 {
		x.Unpruned = nil
	}

	s.putSnapshot(i, x)

	return Result{}, nil
}

// discardMinVersion returns DiscardSince for a command that uses the fields of a discarding rollback, and otherwise 0.
func discardMinVersion(b Body) int {
	switch b := b.(type) {
	case RevokeAccess:
		return discardMinVersion(b.Change())
	case BeginRollback:
		if b.Rollback.Discard || b.Rollback.AcceptLoss || len(b.Discarded) > 0 || b.Tree != (StagedTreeRef{}) {
			return DiscardSince
		}
	}

	return firstVersion
}

// NewerSnapshots returns the snapshots that were listed after x, the oldest first, without hidden ones. A rollback that
// discards the present state deletes them, except for those in kept: they are locked, or clones read them.
func (s *State) NewerSnapshots(x Snapshot, now time.Time) (discarded, kept []Snapshot) {
	list := s.Snapshots[x.Volume]
	i := slices.IndexFunc(list, func(o Snapshot) bool { return o.ID == x.ID })

	if i < 0 {
		return nil, nil
	}

	clones := s.Clones()
	for _, newer := range list[i+1:] {
		switch {
		case newer.Hidden:
		case s.mayDrop(&newer, now) != nil || len(clones[newer.ID]) > 0:
			kept = append(kept, newer)
		default:
			discarded = append(discarded, newer)
		}
	}

	return discarded, kept
}

// CheckOnAllMembers returns ErrTargetMissing unless every in-sync replica has the complete snapshot.
func (s *State) CheckOnAllMembers(x Snapshot) error {
	for _, p := range s.Volumes[x.Volume].InSync {
		if !slices.Contains(x.CompleteIn, p.Pool) {
			return fault.Because(ErrTargetMissing, "the replica on node %s does not have snapshot %s yet",
				s.NodeName(p.Node), x.Name)
		}
	}

	return nil
}

// beginDiscard is the part of a BeginRollback that gives up the newer snapshots. The state has the new rollback
// already, so the snapshots of one that it replaces are no longer in use.
func (s *State) beginDiscard(c Command, b BeginRollback) error {
	x, _ := s.SnapshotByID(b.Volume, b.Rollback.To)
	if err := s.CheckOnAllMembers(x); err != nil {
		return err
	}

	return s.discardNewer(c, x, b.Discarded)
}

// discardNewer deletes some snapshots that are newer than x, and notes that all replicas have to be pruned. It never
// breaks a lock. Snapshots that are gone already are skipped.
func (s *State) discardNewer(c Command, x Snapshot, discarded []ids.ID) error {
	isNewer := false
	for i, other := range s.Snapshots[x.Volume] {
		if slices.Contains(discarded, other.ID) && !other.Hidden {
			if !isNewer {
				return invalid("snapshot %s is not newer than %s", other.Name, x.Name)
			}

			if err := s.mayEraseSnapshot(&other, erasure.Confirmed, c.Time); err != nil {
				return err
			}
		}

		if other.ID == x.ID {
			isNewer, other.Unpruned = true, nil
			for _, p := range s.Volumes[x.Volume].Replicas {
				other.Unpruned = append(other.Unpruned, p.Pool)
			}

			s.putSnapshot(i, other)
		}
	}

	isDiscarded := func(o *Snapshot) bool { return slices.Contains(discarded, o.ID) }
	s.eraseSnapshots(snapshotErasure{erasure.Confirmed, c.Time, isDiscarded}, x.Volume)

	return nil
}

// MayBeHalfRestored tells whether a force to the replica in a pool would end a rollback that has discarded the present
// state. Such a replica lacks the target, and may have got some of the rollback's writes.
func (v *Volume) MayBeHalfRestored(snapshots []Snapshot, p ids.Pool) bool {
	return v.Rollback != nil && v.Rollback.Discard && !v.Rollback.canFinishIn(snapshots, p)
}
