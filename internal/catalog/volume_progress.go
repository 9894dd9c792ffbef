package catalog

import "github.com/pmsapp/pmsapp/internal/ids"

// The catalog records how far the members of each volume have come, so that a member whose disk was reverted is stale
// even if no other member can be asked (invariant 14; docs/adr/progress-marks.md).

// RecordProgress raises the progress marks of volumes. It skips a volume whose in-sync set has another version, because
// the number may then say nothing about the members.
type RecordProgress struct {
	Epoch   uint64           `json:"Epoch"`
	Volumes []VolumeProgress `json:"Volumes"`
}

// VolumeProgress says that each member of a version of an in-sync set has durably recorded the write-intent sequence
// number Seq, or a higher one.
type VolumeProgress struct {
	Volume  ids.Volume `json:"Volume"`
	Version uint64     `json:"Version"`
	Seq     uint64     `json:"Seq"`
}

func (b RecordProgress) apply(s *State, _ Command) (Result, error) {
	if err := s.checkEpoch(b.Epoch); err != nil {
		return Result{}, err
	}

	var changed []Volume
	for _, w := range b.Volumes {
		v, exists := s.Volumes[w.Volume]
		if mark := v.ProgressMarkAfter(w); exists && mark > v.ProgressMark {
			v.ProgressMark = mark
			changed = append(changed, v)
		}
	}
	s.setVolumes(changed)

	return Result{}, nil
}

// ProgressMarkAfter returns the progress mark that the volume has once w is recorded. An eligible replica may become
// the only member, so the mark never passes the number that such a replica is known to have.
func (v *Volume) ProgressMarkAfter(w VolumeProgress) uint64 {
	if w.Version != v.Version || v.Foreign {
		return v.ProgressMark
	}

	mark := w.Seq
	for _, b := range v.StaleReplicas {
		if b.Eligible {
			mark = min(mark, b.MinSeq)
		}
	}

	return max(mark, v.ProgressMark)
}

// ProgressMarkOf returns the write-intent sequence number that the replica in a pool has, unless its disk was reverted.
// For a replica outside the in-sync set that is the mark with which it has left, until a resync begins.
func (v *Volume) ProgressMarkOf(pool ids.Pool) uint64 {
	if hasPool(v.InSync, pool) {
		return v.ProgressMark
	}

	if b, _ := v.StaleReplicaIn(pool); b.Complete() {
		return b.ProgressMark
	}

	return 0
}
