package catalog

import (
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// ScrubCursor is the state of an unfinished scrub of a volume, or of its snapshots.
type ScrubCursor struct {
	// Report has what the scrub has found so far. Its Began identifies the scrub, and its Ended is zero.
	Report ScrubReport `json:"Report"`
	// Rate is the speed that an admin has asked for, in bytes per second; 0: as configured.
	Rate int64 `json:"Rate,omitempty"`
	// Active is when the scrub last began, resumed or advanced, by the leader's clock. Apply sets it.
	Active time.Time `json:"Active,omitzero"`
	// Marks says how far each replica was read. A replica without a mark was not read at all.
	Marks []ScrubMark `json:"Marks,omitempty"`
	// Damaged has the snapshots in which a scrub of snapshots has found what it cannot repair.
	Damaged []SnapshotDamage `json:"Damaged,omitempty"`
}

// ScrubMark says that a scrub has read the replica in a pool up to an offset.
type ScrubMark struct {
	Pool ids.Pool `json:"Pool"`
	// Birth tells the replica from a later one in the same pool. Only the scrub of a volume sets it.
	Birth ids.ID `json:"Birth,omitzero"`
	// Snapshot is the snapshot in which Offset lies; all older ones were read. Only a scrub of snapshots sets it.
	Snapshot ids.ID `json:"Snapshot,omitzero"`
	Offset   int64  `json:"Offset"`
}

// SnapshotDamage counts the bytes of a snapshot that a scrub could not repair.
type SnapshotDamage struct {
	Snapshot   ids.ID `json:"Snapshot"`
	First      int64  `json:"First"` // the offset of the first bad byte
	Unreadable int64  `json:"Unreadable,omitempty"`
	Differing  int64  `json:"Differing,omitempty"`
}

// MaxDamagedSnapshots bounds ScrubCursor.Damaged.
const MaxDamagedSnapshots = 1024

type (
	// BeginScrub records that a scrub begins or resumes. It replaces the cursor of an earlier one.
	BeginScrub struct {
		Epoch     uint64      `json:"Epoch"`
		Volume    ids.Volume  `json:"Volume"`
		Snapshots bool        `json:"Snapshots,omitempty"` // it is the scrub of the volume's snapshots
		Cursor    ScrubCursor `json:"Cursor"`
	}
	// EndScrub deletes the cursor of the scrub that began at the time Began, so that no leader resumes it. A complete
	// scrub of a volume needs only RecordScrub.
	EndScrub struct {
		Epoch     uint64     `json:"Epoch"`
		Volume    ids.Volume `json:"Volume"`
		Snapshots bool       `json:"Snapshots,omitempty"`
		Began     time.Time  `json:"Began"`
	}
)

func (b BeginScrub) apply(s *State, c Command) (Result, error) {
	if err := s.checkServed(b.Epoch, b.Volume); err != nil {
		return Result{}, err
	}
	v := s.Volumes[b.Volume]
	if !b.Cursor.isValid() {
		return Result{}, invalid("%s: the cursor of a scrub has impossible numbers", v.Name)
	}
	b.Cursor.Active = c.Time
	*v.Cursors.ofScrub(b.Snapshots) = &b.Cursor
	s.setVolume(v)
	return Result{}, nil
}

func (b EndScrub) apply(s *State, _ Command) (Result, error) {
	if err := s.checkServed(b.Epoch, b.Volume); err != nil {
		return Result{}, err
	}
	v := s.Volumes[b.Volume]
	if at := v.Cursors.ofScrub(b.Snapshots); (*at).BeganAt(b.Began) {
		*at = nil
		s.setVolume(v)
	}
	return Result{}, nil
}

func (c *Cursors) ofScrub(snapshots bool) **ScrubCursor {
	if snapshots {
		return &c.SnapshotScrub
	}
	return &c.Scrub
}

// BeganAt tells whether c is the cursor of the scrub that began at the time t. It is false if c is nil.
func (c *ScrubCursor) BeganAt(t time.Time) bool { return c != nil && c.Report.Began.Equal(t) }

// HasMarkFor tells whether the cursor has a mark for the replica in a pool.
func (c *ScrubCursor) HasMarkFor(p ids.Pool) bool {
	return slices.ContainsFunc(c.Marks, func(m ScrubMark) bool { return m.Pool == p })
}

// Done returns the offset up to which the scrub of a volume has read some replica.
func (c *ScrubCursor) Done() (offset int64) {
	for _, m := range c.Marks {
		offset = max(offset, m.Offset)
	}
	return offset
}

func (c *ScrubCursor) isSameScrub(o *ScrubCursor) bool { return o != nil && c.BeganAt(o.Report.Began) }

// isValid tells whether c is nil, or has possible numbers and lists of bounded length.
func (c *ScrubCursor) isValid() bool {
	return c == nil || !c.Report.Began.IsZero() && c.Report.hasValidCounts() && c.Rate >= 0 &&
		len(c.Marks) <= MaxNodes*MaxPools && len(c.Damaged) <= MaxDamagedSnapshots &&
		!slices.ContainsFunc(c.Marks, func(m ScrubMark) bool { return m.Offset < 0 })
}

// advancedTo returns the cursor that follows c. The rate stays as it was when the scrub began.
func (c *ScrubCursor) advancedTo(next ScrubCursor, now time.Time) *ScrubCursor {
	next.Rate, next.Active = c.Rate, now
	return &next
}

// keepingMarks returns a copy of c that has only the marks of the pools for which keep returns true.
func (c *ScrubCursor) keepingMarks(keep func(ids.Pool) bool) ScrubCursor {
	out := *c
	out.Marks = slices.DeleteFunc(slices.Clone(c.Marks), func(m ScrubMark) bool { return !keep(m.Pool) })
	return out
}

// forgetScrubbedSnapshots is called when the replica in a pool has lost snapshots. It will get new copies, which the
// unfinished scrub has not read. AdvanceCursors does not bring the deleted mark back.
func (s *State) forgetScrubbedSnapshots(id ids.Volume, pool ids.Pool) {
	v := s.Volumes[id]
	if c := v.Cursors.SnapshotScrub; c != nil && c.HasMarkFor(pool) {
		v.Cursors.SnapshotScrub = new(c.keepingMarks(func(p ids.Pool) bool { return p != pool }))
		s.setVolume(v)
	}
}
