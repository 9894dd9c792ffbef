package catalog

import (
	"cmp"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/fault"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// MaxUnreadableRanges is how many unreadable ranges are recorded for one snapshot of the primary.
const MaxUnreadableRanges = 16

// StandbyVolume is set for a volume that is the copy of a volume at the primary site. It is a plain volume even if its
// original is a share, because an open share writes to its volume.
type StandbyVolume struct {
	Source ids.Volume `json:"Source"` // the id at the primary
	Name   string     `json:"Name"`   // the name at the primary
	// OwnName is the name that the volume had before it was overwritten. It is empty if a run has created the volume.
	OwnName string      `json:"OwnName,omitempty"`
	Share   bool        `json:"Share,omitempty"`
	Copy    StandbyCopy `json:"Copy,omitzero"` // the newest copy; zero: the content is unknown
	// Unsaved says that the volume may hold writes of hosts, which a snapshot has to keep before anything is written.
	Unsaved bool `json:"Unsaved,omitempty"`
	// RolledBack says that the volume was promoted, and is suspended only to go to another recovery point.
	RolledBack bool `json:"RolledBack,omitempty"`
	// Verified is when all bytes were last compared with the primary's. The present comparison has come to VerifyAt.
	Verified time.Time `json:"Verified,omitzero"`
	VerifyAt int64     `json:"VerifyAt,omitempty"`
}

// StandbyCopy is the copy of one snapshot of the primary into a standby volume. The bytes before Offset are durably
// those of Of. The others are those of Base wherever the two snapshots are equal; without a Base they are unknown.
type StandbyCopy struct {
	Of    SourceSnapshot `json:"Of"`
	Stage CopyStage      `json:"Stage"`
	Base  ids.ID         `json:"Base,omitzero"`
	// Reset is this site's snapshot with the content of Base. While Offset is 0, the volume is rolled back to it first.
	Reset    ids.ID         `json:"Reset,omitzero"`
	Again    []block.Extent `json:"Again,omitempty"` // unreadable in Base, so they are asked for again
	Offset   int64          `json:"Offset,omitempty"`
	Received int64          `json:"Received,omitempty"` // bytes of data, for the progress
	Why      string         `json:"Why,omitempty"`      // why it has failed
}

// CopyStage says how far a StandbyCopy is.
type CopyStage string

// The stages of a copy.
const (
	CopyRunning CopyStage = "running"
	CopyDone    CopyStage = "done"   // the volume durably equals the snapshot
	CopyKept    CopyStage = "kept"   // it is done, and a recovery point has it
	CopyFailed  CopyStage = "failed" // the content is unknown
)

// IsComplete reports whether the volume has all bytes of the snapshot.
func (c StandbyCopy) IsComplete() bool { return c.Stage == CopyDone || c.Stage == CopyKept }

// SourceSnapshot is a snapshot at the primary site.
type SourceSnapshot struct {
	ID      ids.ID             `json:"ID"`
	Cut     ids.ID             `json:"Cut"`
	Time    time.Time          `json:"Time"`
	Lineage ids.Lineage        `json:"Lineage"` // of its volume
	Size    int64              `json:"Size"`    // as hosts see it
	Files   *TreeImageLocation `json:"Files,omitempty"`
	// Unreadable has the ranges that the primary could not read. The copy has zeros in their place.
	Unreadable []block.Extent `json:"Unreadable,omitempty"`
}

type (
	// BeginCopies begins to copy the snapshots of the saved cut into standby volumes, and chooses their bases.
	BeginCopies struct {
		Epoch   uint64       `json:"Epoch"`
		Cut     ids.ID       `json:"Cut"`
		Volumes []ids.Volume `json:"Volumes"`
	}
	// RecordCopies records the progress of copies. It skips an entry whose volume has another lineage or copy by now.
	RecordCopies struct {
		Epoch  uint64         `json:"Epoch"`
		Copies []CopyProgress `json:"Copies"`
	}
)

// CopyProgress is the state of a copy after a flush.
type CopyProgress struct {
	Volume     ids.Volume     `json:"Volume"`
	Lineage    ids.Lineage    `json:"Lineage"` // of the standby volume, when the copy began
	Snapshot   ids.ID         `json:"Snapshot"`
	Stage      CopyStage      `json:"Stage"` // CopyKept: Offset is that of the monthly comparison
	Offset     int64          `json:"Offset"`
	Received   int64          `json:"Received,omitempty"`
	Unreadable []block.Extent `json:"Unreadable,omitempty"`
	NoBase     bool           `json:"NoBase,omitempty"` // the base has turned out to be useless
	Why        string         `json:"Why,omitempty"`
}

// StandbyName returns the name of a standby volume in the catalog, which no plugin and no schedule takes for its own.
func StandbyName(id ids.Volume) string { return ids.StandbyPrefix + id.String() }

// reservesStandbyNames reports whether a promotion may need the names that standby volumes have at the primary.
func (s *State) reservesStandbyNames() bool {
	return s.Pairing.Primary != nil || s.Pairing.Promotion != nil && s.Upgraded >= FailbackSince
}

// StandbyVolumes returns the standby volumes by the ids of their originals.
func (s *State) StandbyVolumes() map[ids.Volume]Volume {
	all := map[ids.Volume]Volume{}
	for _, v := range s.Volumes {
		if v.Standby == nil || v.Hidden != nil {
			continue
		}
		// Two have the same original only if one was restored from the trash. All nodes must choose the same one.
		if o, twice := all[v.Standby.Source]; !twice || compareVolumeIDs(v.ID, o.ID) < 0 {
			all[v.Standby.Source] = v
		}
	}
	return all
}

// changeStandby changes a copy of v.Standby, and reports whether v is a standby volume.
func (v *Volume) changeStandby(change func(*StandbyVolume)) bool {
	if v.Standby == nil {
		return false
	}
	g := *v.Standby
	change(&g)
	v.Standby = &g
	return true
}

// beginPairedVolume completes what a new volume has to do with a pair of sites.
func (s *State) beginPairedVolume(v *Volume, now time.Time) error {
	v.Demoted = false
	if x, _ := s.SourceOf(*v); x.By == ByRecoveryPoint && v.Standby == nil {
		v.RestoredFrom = x.ID
	}
	g := v.Standby
	if g == nil {
		return nil
	}
	_, twice := s.StandbyVolumes()[g.Source]
	hasOwnSource := v.Source != nil && s.Volumes[v.Source.Volume].Standby == nil
	if !s.isPulling() || twice || v.Share || hasOwnSource || v.Restoring != nil || v.Name != StandbyName(v.ID) {
		return fault.Because(ErrPairing, "%s cannot be a standby volume", v.Name)
	}
	v.Standby = &StandbyVolume{Source: g.Source, Name: g.Name, Share: g.Share, Verified: now}
	return CheckVolumeName(g.Name)
}

// isPulling reports whether runs may change the standby volumes. A promotion ends that once it has chosen its point.
func (s *State) isPulling() bool {
	p := &s.Pairing
	return p.Primary != nil && (p.Promotion == nil || p.Promotion.Stage == PromotionPulling)
}

func (s *State) checkPulling(epoch uint64) error {
	if err := s.checkEpoch(epoch); err != nil || s.isPulling() {
		return err
	}
	return fault.Because(ErrPairing, "this site makes no more runs")
}

// voidCopy forgets what a standby volume holds, and reports whether v is one.
func (s *State) voidCopy(v *Volume) bool {
	if v.Standby != nil {
		s.makePlain(v)
	}
	return v.changeStandby(func(g *StandbyVolume) { g.Copy = StandbyCopy{Stage: CopyFailed} })
}

func (s *State) voidCopies() { s.changeVolumes(s.voidCopy) }

func (b BeginCopies) apply(s *State, _ Command) (Result, error) {
	cut := s.Pairing.Cut
	if err := s.checkPulling(b.Epoch); err != nil {
		return Result{}, err
	}
	if cut == nil || cut.ID != b.Cut {
		return Result{}, fault.Because(ErrPairing, "another cut was saved since")
	}
	var begun []Volume
	for _, id := range b.Volumes {
		v := s.Volumes[id]
		if v.Standby == nil {
			return Result{}, ErrNoVolume
		}
		w, _ := cut.Volume(v.Standby.Source)
		if err := w.CheckCopyTo(v); err != nil {
			return Result{}, err
		}
		if w.Snapshot.ID != v.Standby.Copy.Of.ID {
			v.changeStandby(func(g *StandbyVolume) { g.Copy = s.nextCopy(v, w) })
			begun = append(begun, v)
		}
	}
	s.setVolumes(begun)
	return Result{}, nil
}

// nextCopy chooses the base of a copy. A base is proved by the id of its snapshot and the lineage of its volume.
func (s *State) nextCopy(v Volume, w CutVolume) StandbyCopy {
	next, last := StandbyCopy{Of: w.Snapshot, Stage: CopyRunning}, v.Standby.Copy
	switch common := w.Common; {
	case last.IsComplete() && last.Of.Lineage == w.Snapshot.Lineage:
		next.Base, next.Again = last.Of.ID, last.Of.Unreadable
	case last.Stage == "" && common != nil && common.Lineage == v.Lineage:
		if _, has := s.SnapshotByID(v.ID, common.Origin); has {
			next.Base, next.Reset = common.Snapshot, common.Origin
		}
	}
	return next
}

func (b RecordCopies) apply(s *State, c Command) (Result, error) {
	if err := s.checkPulling(b.Epoch); err != nil {
		return Result{}, err
	}
	var changed []Volume
	for _, w := range b.Copies {
		v := s.Volumes[w.Volume]
		if v.Standby == nil || v.Lineage != w.Lineage || v.Standby.Copy.Of.ID != w.Snapshot || w.Snapshot.IsZero() {
			continue
		}
		size := v.Standby.Copy.Of.Size
		if w.Offset < 0 || w.Offset > size || w.Stage == CopyDone && (w.Offset != size || v.VisibleSize() < size) ||
			len(w.Unreadable) > MaxUnreadableRanges || len(w.Why) > MaxText ||
			!slices.Contains([]CopyStage{CopyRunning, CopyDone, CopyKept, CopyFailed}, w.Stage) {
			return Result{}, invalid("%s: a copy that is %.20q at %d of %d bytes", v.Name, w.Stage, w.Offset, size)
		}
		v.changeStandby(func(g *StandbyVolume) { g.record(w, c.Time) })
		changed = append(changed, v)
	}
	s.setVolumes(changed)
	return Result{}, nil
}

func (g *StandbyVolume) record(w CopyProgress, now time.Time) {
	switch c := &g.Copy; {
	case w.Stage == CopyKept && c.Stage == CopyKept:
		if g.VerifyAt = w.Offset; w.Offset == c.Of.Size {
			g.Verified, g.VerifyAt = now, 0
		}
	case w.Stage != CopyKept && c.Stage == CopyRunning:
		c.Stage, c.Offset, c.Received, c.Of.Unreadable = w.Stage, w.Offset, w.Received, w.Unreadable
		if c.Why = cmp.Or(w.Why, c.Why); w.NoBase {
			c.Base, c.Reset, c.Again = ids.ID{}, ids.ID{}, nil
		}
	}
}
