package catalog

import (
	"slices"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// This file records the data of volumes and snapshots that no repair can bring back.

// MaxCorruptRanges is how many unreadable ranges are listed for one volume or snapshot.
const MaxCorruptRanges = 1000

// Corruption is what is known to be wrong with the data of a volume or a snapshot. Neither it nor its lists are ever
// changed in place. The methods take nil for data without known corruption.
type Corruption struct {
	// Unreadable has the ranges that no replica can read, in ascending order.
	Unreadable []block.Extent `json:"Unreadable,omitempty"`
	// IsApproximate says that there were too many ranges. Neighbours were joined, with the readable bytes between them.
	IsApproximate bool `json:"Approximate,omitempty"`
	// Accepted has the unreadable ranges whose loss an admin has accepted.
	Accepted []block.Extent `json:"Accepted,omitempty"`
	// Differing is how many bytes of a snapshot differed between its replicas in the last scrub.
	Differing int64 `json:"Differing,omitempty"`
}

// OrNone returns the record, or an empty one for nil.
func (c *Corruption) OrNone() Corruption {
	if c == nil {
		return Corruption{}
	}

	return *c
}

// WithUnreadable returns a copy that has these unreadable ranges, joined to at most limit. They are sorted, and have no
// overlaps.
func (c *Corruption) WithUnreadable(ranges []block.Extent, limit int) *Corruption {
	next := c.OrNone()
	next.IsApproximate = len(ranges) > limit || next.IsApproximate && len(ranges) > 0
	next.Unreadable = block.Coarsen(ranges, limit)

	return &next
}

// HasSameFindings tells whether two records agree in all but what is accepted.
func (c *Corruption) HasSameFindings(other *Corruption) bool {
	a, b := c.OrNone(), other.OrNone()

	return slices.Equal(a.Unreadable, b.Unreadable) && a.IsApproximate == b.IsApproximate && a.Differing == b.Differing
}

// Updated returns the record that replaces c when something else was found. An acceptance lasts only while its range
// stays unreadable, so a block that is rewritten and lost again is a new loss. A snapshot also inherits the accepted
// ranges of its volume, or each new snapshot would raise the warning again.
func (c *Corruption) Updated(found Corruption, inherited []block.Extent) *Corruption {
	was := c.OrNone()
	accepted := block.Union(slices.Concat(block.Intersect(was.Accepted, was.Unreadable), inherited))
	accepted = block.Intersect(found.Unreadable, accepted)
	found.Accepted = accepted[:min(len(accepted), MaxCorruptRanges)]

	return &found
}

// Unaccepted returns the unreadable ranges whose loss nobody has accepted.
func (c Corruption) Unaccepted() []block.Extent { return block.Subtract(c.Unreadable, c.Accepted) }

// KnownCorruption returns the corruption of a snapshot. If no replica has the snapshot, all of it is unreadable.
func (x *Snapshot) KnownCorruption() Corruption {
	c := x.Corruption.OrNone()
	if len(x.CompleteIn) == 0 {
		return Corruption{Unreadable: []block.Extent{{Len: x.Size}}, Accepted: c.Accepted}
	}

	return c
}

type (
	// RecordCorruption replaces the findings about a volume, or about one of its snapshots. It ignores Found.Accepted,
	// and a snapshot that is gone.
	RecordCorruption struct {
		Epoch    uint64     `json:"Epoch"`
		Volume   ids.Volume `json:"Volume"`
		Snapshot ids.ID     `json:"Snapshot,omitzero"`
		Found    Corruption `json:"Found"`
	}
	// AcceptLoss accepts the loss of all recorded unreadable ranges of some volumes, and of their snapshots. It ignores
	// volumes that are gone.
	AcceptLoss struct {
		Volumes []ids.Volume `json:"Volumes"`
	}
)

func (b RecordCorruption) apply(s *State, _ Command) (Result, error) {
	if err := s.checkEpoch(b.Epoch); err != nil {
		return Result{}, err
	}

	v, exists := s.Volumes[b.Volume]
	if !exists {
		return Result{}, ErrNoVolume
	}
	if !isRangeList(b.Found.Unreadable) || b.Found.Differing < 0 {
		return Result{}, invalid("a list of %d unreadable ranges", len(b.Found.Unreadable))
	}

	if b.Snapshot.IsZero() {
		v.Corruption = v.Corruption.Updated(b.Found, nil)
		s.setVolume(v)
		s.updateKeptExpiry(v.ID)

		return Result{}, nil
	}

	list := slices.Clone(s.Snapshots[v.ID])
	i := slices.IndexFunc(list, func(x Snapshot) bool { return x.ID == b.Snapshot })
	if i >= 0 {
		list[i].Corruption = list[i].Corruption.Updated(b.Found, v.Corruption.OrNone().Accepted)
		s.setSnapshots(v.ID, list)
	}

	return Result{}, nil
}

// isRangeList tells whether a list is short enough, sorted, and without overlaps or impossible numbers.
func isRangeList(list []block.Extent) bool {
	end := int64(0)
	for _, x := range list {
		if x.Off < end || x.End() <= x.Off || x.Len <= 0 {
			return false
		}

		end = x.End()
	}

	return len(list) <= MaxCorruptRanges
}

func (b AcceptLoss) apply(s *State, _ Command) (Result, error) {
	var volumes []Volume

	s.copySnapshots()
	for _, id := range b.Volumes {
		v, exists := s.Volumes[id]
		if !exists {
			continue
		}

		v.Corruption = v.Corruption.accepting(v.Corruption.OrNone().Unreadable)
		volumes = append(volumes, v)

		list := slices.Clone(s.Snapshots[id])
		for i := range list {
			if lost := list[i].KnownCorruption().Unreadable; len(lost) > 0 {
				list[i].Corruption = list[i].Corruption.accepting(lost)
			}
		}
		s.putSnapshots(id, list)
	}
	s.setVolumes(volumes)

	for _, v := range volumes {
		s.updateKeptExpiry(v.ID)
	}

	return Result{}, nil
}

func (c *Corruption) accepting(ranges []block.Extent) *Corruption {
	next := c.OrNone()
	next.Accepted = ranges

	return &next
}
