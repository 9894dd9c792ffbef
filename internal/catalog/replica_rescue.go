package catalog

import (
	"fmt"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// This file is about replicas that are ahead: they are outside of the in-sync set, but have acknowledged writes that
// the members lack. That happens if the members' disks were reverted to an earlier state (invariant 46;
// docs/adr/the-better-copy.md).

type (
	// RescueReplica records that the replica in a pool is ahead of the members. It also adds a snapshot that preserves
	// the replica's content, and an event. These three changes are one command, so a crash cannot separate them. It
	// changes nothing if the replica is known to be ahead.
	RescueReplica struct {
		Epoch  uint64     `json:"Epoch"`
		Volume ids.Volume `json:"Volume"`
		Pool   ids.Pool   `json:"Pool"`
		// Snapshot is the id of the snapshot point; zero: the replica is inconsistent, because it is an unfinished
		// copy.
		Snapshot ids.ID `json:"Snapshot,omitzero"`
		Size     int64  `json:"Size,omitempty"` // at the snapshot point, in bytes
		Name     string `json:"Name,omitempty"`
		Note     string `json:"Note,omitempty"`
		Event    Event  `json:"Event"` // its Time and Index are set when the command is applied
	}
	// RecallReplica turns a retired replica back into a leaving one, so that its content can be rescued before it is
	// deleted. The node must have no other replica of the volume.
	RecallReplica struct {
		Epoch   uint64     `json:"Epoch"`
		Volume  ids.Volume `json:"Volume"`
		Version uint64     `json:"Version"`
		Place   Place      `json:"Place"`
		// With Diverged, Place need not be listed in Retired, and the node may have another replica outside of the
		// in-sync set (recallDiverged).
		Diverged bool `json:"Diverged,omitempty"`
	}
)

func (b RescueReplica) apply(s *State, c Command) (Result, error) {
	return Result{}, s.rescueReplica(c, b)
}

func (b RecallReplica) apply(s *State, _ Command) (Result, error) {
	return Result{}, s.recallReplica(b)
}

// AcceptsNextIntentSeq tells whether a RecordServed with this NextIntentSeq would change StaleReplica.NextIntentSeq of
// any replica outside of the in-sync set.
func (v *Volume) AcceptsNextIntentSeq(next uint64) bool {
	return slices.ContainsFunc(v.StaleReplicas, func(b StaleReplica) bool { return b.acceptsNextIntentSeq(next) })
}

// acceptsNextIntentSeq tells whether the parameter next is to replace b.NextIntentSeq. The lowest number is kept. The
// members' sequence numbers rise again as soon as hosts write, so a later number would hide that they had lost writes.
func (b StaleReplica) acceptsNextIntentSeq(next uint64) bool {
	return next != 0 && (b.NextIntentSeq == 0 || next < b.NextIntentSeq)
}

// recordNextIntentSeq records for each absent replica the first intent sequence number that the members use without it.
func (v *Volume) recordNextIntentSeq(next uint64) {
	if !v.AcceptsNextIntentSeq(next) {
		return
	}
	v.StaleReplicas = slices.Clone(v.StaleReplicas)
	for i, b := range v.StaleReplicas {
		if b.acceptsNextIntentSeq(next) {
			v.StaleReplicas[i].NextIntentSeq = next
		}
	}
}

func (s *State) rescueReplica(c Command, b RescueReplica) error {
	if err := s.checkEpoch(b.Epoch); err != nil {
		return err
	}
	v, ok := s.Volumes[b.Volume]
	if !ok {
		return ErrNoVolume
	}
	i := slices.IndexFunc(v.StaleReplicas, func(x StaleReplica) bool { return x.Pool == b.Pool })
	switch {
	case i < 0:
		return fmt.Errorf("%s: outside of the in-sync set: %w", v.Name, ErrNoReplica)
	case v.StaleReplicas[i].Ahead:
		return nil
	}
	// Nobody could see or delete a snapshot of a volume that was purged.
	if !b.Snapshot.IsZero() && (v.Hidden == nil || !v.Hidden.Purged) {
		if err := s.addRescuedSnapshot(c, b); err != nil {
			return err
		}
	}
	v.StaleReplicas = slices.Clone(v.StaleReplicas)
	v.StaleReplicas[i].Ahead = true
	if v.Adopted.NextIntentSeq != 0 {
		v.Version++ // rejects a concurrent DropReplica, whose proposer did not know the snapshot
	}
	s.setVolume(v)
	b.Event.Time = c.Time
	return s.addEvents([]Event{b.Event})
}

// addRescuedSnapshot adds the snapshot of a RescueReplica. Like one that a person has made, it is never deleted
// automatically.
func (s *State) addRescuedSnapshot(c Command, b RescueReplica) error {
	if err := s.checkSnapshotNameFree(b.Volume, b.Name, b.Snapshot); err != nil {
		return err
	}
	err := s.addFoundSnapshot(c, AddFoundSnapshot{Epoch: b.Epoch, Volume: b.Volume, Snapshot: b.Snapshot, Size: b.Size,
		Pool: b.Pool})
	if err != nil {
		return err
	}
	return s.setSnapshot(c, SetSnapshot{Epoch: b.Epoch, Volume: b.Volume, Snapshot: b.Snapshot, Name: &b.Name,
		Note: &b.Note})
}

func (s *State) recallReplica(b RecallReplica) error {
	v, err := s.volumeForReplicaChange(b.Epoch, b.Volume, b.Version)
	switch {
	case err != nil:
		return err
	case b.Diverged:
		return s.recallDiverged(v, b.Place)
	case !slices.Contains(v.Retired, b.Place):
		return ErrNoReplica
	case HasNode(v.Replicas, b.Place.Node):
		return fmt.Errorf("the node has another replica of %s: %w", v.Name, ErrInUse)
	}
	v.Retired = slices.DeleteFunc(slices.Clone(v.Retired), func(p Place) bool { return p == b.Place })
	v.Replicas = append(slices.Clone(v.Replicas), b.Place)
	v.Leaving = append(slices.Clone(v.Leaving), LeavingReplica{Node: b.Place.Node, Why: WhyAsked})
	v.Version++
	v.updateStaleReplicas(nil, time.Time{})
	s.setVolume(v)
	return nil
}
