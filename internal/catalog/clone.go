package catalog

import (
	"fmt"
	"slices"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// A clone is a volume that began as the content of a snapshot, which is its source. The clone's replicas read from the
// source all data that has not been overwritten since. DESIGN.md, "Clones", says what happens when the source is
// deleted.

// MaxChain is the longest allowed chain of clones, in which each is a clone of the one before. A longer chain makes
// reads slower, because a read may have to search every clone in the chain.
const MaxChain = 8

// CloneSource names the snapshot that a clone began as.
type CloneSource struct {
	Volume   ids.Volume `json:"Volume"`
	Snapshot ids.ID     `json:"Snapshot"`
	// Size is the size of the snapshot, in bytes. Any part of the clone beyond that size began as zeros.
	Size int64 `json:"Size"`
}

// String formats the source for a log: the ids of the snapshot and its volume, and the snapshot's size.
func (x *CloneSource) String() string {
	if x == nil {
		return "<nil>"
	}
	return fmt.Sprintf("{%s of %s, %d bytes}", x.Snapshot, x.Volume, x.Size)
}

// EndSource records that no replica of a clone reads its source any more, not even one that is absent. From then on
// the clone is a volume like any other. It succeeds if the volume has no source.
type EndSource struct {
	Epoch   uint64     `json:"Epoch"`
	Volume  ids.Volume `json:"Volume"`
	Version uint64     `json:"Version"`
}

// SetFlatten records whether people want a clone to be flattened, which means that its replicas copy everything that
// they read from the source. It changes nothing if the volume has no source.
type SetFlatten struct {
	Volume ids.Volume `json:"Volume"`
	On     bool       `json:"On"`
}

func (b EndSource) apply(s *State, _ Command) (Result, error) {
	return Result{}, s.endSource(b)
}

func (b SetFlatten) apply(s *State, _ Command) (Result, error) {
	v, ok := s.Volumes[b.Volume]
	switch {
	case !ok:
		return Result{}, ErrNoVolume
	case v.Source != nil && v.Flatten != b.On:
		v.Flatten = b.On
		s.setVolume(v)
	}
	return Result{}, nil
}

// isCloneOf tells whether a volume is a clone of a snapshot.
func (v *Volume) isCloneOf(source ids.Volume, snapshot ids.ID) bool {
	return v.Source != nil && v.Source.Volume == source && v.Source.Snapshot == snapshot
}

// Readers returns the clones that may read a snapshot, in the order of their ids. Clones in the trash are included.
func (s *State) Readers(v ids.Volume, snapshot ids.ID) (out []Volume) {
	for _, c := range s.Volumes {
		if c.isCloneOf(v, snapshot) {
			out = append(out, c)
		}
	}
	for _, t := range s.Trash {
		if t.Volume.isCloneOf(v, snapshot) {
			out = append(out, t.Volume)
		}
	}
	slices.SortFunc(out, func(a, b Volume) int { return slices.Compare(a.ID[:], b.ID[:]) })
	return out
}

// Clones returns the clones that may read each snapshot, by the ids of the snapshots. It is cheaper than Readers for
// many snapshots.
func (s *State) Clones() map[ids.ID][]Volume {
	out := map[ids.ID][]Volume{}
	add := func(v Volume) {
		if v.Source != nil {
			out[v.Source.Snapshot] = append(out[v.Source.Snapshot], v)
		}
	}
	for _, v := range s.Volumes {
		add(v)
	}
	for _, t := range s.Trash {
		add(t.Volume)
	}
	return out
}

// Readers returns the clones that may read a snapshot, sorted by id. Clones in the trash are included.
func (v *View) Readers(source ids.Volume, snapshot ids.ID) (out []Volume) {
	for _, list := range [][]Volume{v.Volumes, v.Trashed} {
		for i := range list {
			if list[i].isCloneOf(source, snapshot) {
				out = append(out, list[i])
			}
		}
	}
	slices.SortFunc(out, func(a, b Volume) int { return slices.Compare(a.ID[:], b.ID[:]) })
	return out
}

// SourceOf returns the snapshot that a clone reads. It returns false if the volume has no source, or if the catalog
// does not know the source any more. In the latter case the clone has to be flattened.
func (s *State) SourceOf(v Volume) (Snapshot, bool) {
	if v.Source == nil {
		return Snapshot{}, false
	}
	if _, known := s.Volumes[v.Source.Volume]; !known {
		return Snapshot{}, false
	}
	list := s.Snapshots[v.Source.Volume]
	i := slices.IndexFunc(list, func(x Snapshot) bool { return x.ID == v.Source.Snapshot })
	if i < 0 {
		return Snapshot{}, false
	}
	return list[i], true
}

// ChainLength returns how many clones a read of the volume may have to look into: 0 for a volume without a source, 1
// for a clone of such a volume, 2 for a clone of that clone.
func (s *State) ChainLength(v Volume) (n int) {
	for v.Source != nil && n <= MaxVolumes {
		n++
		v = s.Volumes[v.Source.Volume]
	}
	return n
}

// checkClone returns an error if the volume v cannot be added as a clone of its source. It checks that the source
// snapshot still exists, because the snapshot may have been deleted since the clone's replicas were created.
func (s *State) checkClone(v Volume) error {
	if v.Source == nil {
		return nil
	}
	parent := s.Volumes[v.Source.Volume]
	x, known := s.SourceOf(v)
	switch {
	case !known:
		return fmt.Errorf("the source of %s: %w", v.Name, ErrNoSnapshot)
	case x.Hidden || parent.Hidden != nil:
		return fmt.Errorf("the source of %s was deleted: %w", v.Name, ErrNoSnapshot)
	case parent.Share && !v.Share:
		return fmt.Errorf("%s: %w", parent.Name, ErrOnlyFiles)
	case parent.Foreign:
		return fmt.Errorf("%s: %w", parent.Name, ErrNotServed)
	case v.Share && (!parent.Share || x.Files == nil):
		return invalid("%s cannot be a share, because snapshot %s has no files", v.Name, x.Name)
	case v.Logical != parent.Logical || v.Source.Size != x.Size || v.Size < x.Size ||
		v.VisibleSize() < x.VisibleSize():
		return invalid("%s, with %d bytes in blocks of %d, cannot be a clone of snapshot %s, with %d bytes in blocks "+
			"of %d", v.Name, v.Size, v.Logical, x.Name, x.Size, parent.Logical)
	case v.Wanted < 0 || v.Wanted > MaxReplicas:
		return invalid("%s: %d replicas, not 1 to %d", v.Name, v.Wanted, MaxReplicas)
	case s.ChainLength(v) > MaxChain:
		return fmt.Errorf("%w clones of clones: at most %d in a row are allowed, so flatten %s first", ErrLimit,
			MaxChain, parent.Name)
	}
	return nil
}

func (s *State) endSource(b EndSource) error {
	if err := s.checkEpoch(b.Epoch); err != nil {
		return err
	}
	if v, known := s.Volumes[b.Volume]; known && v.Source == nil {
		return nil
	}
	v, err := s.volumeForReplicaChange(b.Epoch, b.Volume, b.Version)
	if err != nil {
		return err
	}
	was := v.Source
	v.Source, v.Flatten = nil, false
	v.endEligibility() // an absent replica still reads the source
	v.Version++        // so a pending AddReplica, whose replica would read the source, is refused
	s.setVolume(v)
	s.releaseSource(was)
	return nil
}
