package catalog

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/fault"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// maxRecoveryPoints bounds Pairing.Points. The rules keep up to schedule.MaxKept whole points, and as many others.
const maxRecoveryPoints = 2000

// RecoveryPoint is a state of the primary site from which this site can go on.
type RecoveryPoint struct {
	ID   ids.ID    `json:"ID"` // the group of the snapshots that were made for it
	Name string    `json:"Name"`
	Time time.Time `json:"Time"` // the instant of its newest data
	Made time.Time `json:"Made"` // by this site's clock, which alone counts for the retention
	// Whole says that it has all volumes of one cut, without unreadable ranges. Cut is then the primary's id of that
	// cut, unless the point has this site's own snapshots.
	Whole  bool      `json:"Whole,omitempty"`
	Cut    ids.ID    `json:"Cut,omitzero"`
	Pinned PinReason `json:"Pinned,omitempty"`
	// PinnedAt is when a point was pinned for a deleted volume, if that is known.
	PinnedAt time.Time `json:"PinnedAt,omitzero"`
	// Trimmed says that it keeps only the volumes for which it is pinned. The others have no snapshots in it.
	Trimmed bool          `json:"Trimmed,omitempty"`
	Site    string        `json:"Site"` // the key of its site.json in Pairing.Sites
	Volumes []PointVolume `json:"Volumes"`
}

// PointVolume is a volume in a recovery point. Volume and Snapshot are zero if nothing of it has arrived yet.
type PointVolume struct {
	Volume   ids.Volume `json:"Volume,omitzero"`
	Name     string     `json:"Name"`
	Snapshot ids.ID     `json:"Snapshot,omitzero"`
	// Deleted says that the next point lacked the volume. So it stays pinned if it comes back later.
	Deleted bool `json:"Deleted,omitempty"`
}

// PinReason says why a recovery point stays until an admin deletes it.
type PinReason string

// The reasons for which a recovery point is pinned.
const (
	PinnedBeforeFailback PinReason = "before-failback" // it has what this site had written as the former primary
	PinnedBeforeRollback PinReason = "before-rollback" // it has what this site had before it went to another point
	PinnedVolumeDeleted  PinReason = "volume-deleted"  // it is the last one with a volume that the primary has deleted
	PinnedVolumeForced   PinReason = "volume-forced"   // it is the last one before a `volume force` at the primary
)

// DeletePoints deletes recovery points, and the snapshots that no other point names. With ByRules it is refused for a
// pinned point, the newest one and the newest whole one.
type DeletePoints struct {
	Points  []ids.ID `json:"Points"`
	ByRules bool     `json:"ByRules,omitempty"`
}

// ErrNoPoint is returned for a recovery point that does not exist.
var ErrNoPoint = fault.New(fault.NotFound, "no such recovery point", "pmsapp standby show lists them")

// PointNamed returns the recovery point with a name or an id. The empty name stands for the newest one.
func (p *Pairing) PointNamed(name string) (RecoveryPoint, error) {
	for _, x := range slices.Backward(p.Points) {
		if name == "" || x.Name == name || x.ID.String() == name {
			return x, nil
		}
	}
	if name == "" {
		return RecoveryPoint{}, fault.Because(ErrNoPoint, "this site has no recovery point")
	}
	return RecoveryPoint{}, fault.Because(ErrNoPoint, "there is no recovery point %.130q", name)
}

// NewestWhole returns the newest whole recovery point.
func (p *Pairing) NewestWhole() (RecoveryPoint, bool) {
	for _, x := range slices.Backward(p.Points) {
		if x.Whole {
			return x, true
		}
	}
	return RecoveryPoint{}, false
}

// Promotable returns the snapshot to which a promotion rolls back a volume of a recovery point. There is none if it
// never arrived or was deleted, or if the volume is in use at this site.
func (s *State) Promotable(w PointVolume) (Snapshot, bool) {
	if v := s.Volumes[w.Volume]; v.Standby == nil || v.Hidden != nil {
		return Snapshot{}, false
	}
	return s.SnapshotByID(w.Volume, w.Snapshot)
}

// NeedsStandbyVolume reports whether the primary still has a standby volume's original, or a recovery point needs it.
func (s *State) NeedsStandbyVolume(v Volume) bool {
	p := &s.Pairing
	_, isListed := p.Cut.Volume(v.Standby.Source)
	return isListed || p.Primary != nil && p.Cut == nil || v.Standby.Unsaved ||
		slices.ContainsFunc(s.SnapshotsOf(v.ID), func(x Snapshot) bool { return x.By == ByRecoveryPoint })
}

// recordPoint checks a TakeSnapshot of standby volumes, whose snapshots have been added, and adds its recovery point.
// A volume of the saved cut that has no new snapshot is in the point with its former one.
func (s *State) recordPoint(b TakeSnapshot) error {
	p := &s.Pairing
	if err := s.checkPulling(b.Epoch); err != nil {
		return err
	}
	if _, err := p.PointNamed(b.Name); err == nil || p.Cut == nil {
		return fmt.Errorf("a recovery point named %s: %w", b.Name, ErrNameTaken)
	}
	if len(p.Points) >= maxRecoveryPoints {
		return fmt.Errorf("%w recovery points: delete some with pmsapp standby delete", ErrLimit)
	}
	if err := s.keepCopies(b); err != nil {
		return err
	}
	point := RecoveryPoint{ID: b.Group, Name: b.Name, Made: b.Time, Whole: true, Site: p.Cut.Site}
	standby := s.StandbyVolumes()
	for _, w := range p.Cut.Volumes {
		x := s.NewestPointSnapshot(standby[w.ID].ID)
		point.Volumes = append(point.Volumes, PointVolume{Volume: x.Volume, Name: w.Name, Snapshot: x.ID})
		o := x.Origin
		if o == nil || len(o.Unreadable) > 0 || !point.Cut.IsZero() && o.Cut != point.Cut {
			point.Whole = false
		}
		if o != nil {
			if point.Cut = o.Cut; o.Time.After(point.Time) {
				point.Time = o.Time
			}
		}
	}
	if !point.Whole {
		point.Cut = ids.ID{}
	}
	p.Points = slices.Clone(p.Points)
	if n := len(p.Points); n > 0 && p.Points[n-1].Pinned == "" {
		p.Points[n-1].Pinned = s.lossBetween(p.Points[n-1], point)
		s.markDeleted(&p.Points[n-1], point)
	}
	p.Points = append(p.Points, point)
	// The cuts from this site's time as the primary were only kept as bases of the first copies.
	s.releaseSnapshots(b.Time, func(x *Snapshot) bool {
		g := s.Volumes[x.Volume].Standby
		return x.By == ByStandby && g != nil && g.Copy.Stage == CopyKept
	})
	return nil
}

// keepCopies records that the new snapshots have the finished copies of their volumes.
func (s *State) keepCopies(b TakeSnapshot) error {
	var kept []Volume
	for _, w := range b.Points {
		v := s.Volumes[w.Volume]
		if v.Standby == nil || v.Standby.Copy.Stage != CopyDone {
			return fault.Because(ErrPairing, "the copy of %s is not finished", v.Name)
		}
		if _, isListed := s.Pairing.Cut.Volume(v.Standby.Source); !isListed {
			return fault.Because(ErrPairing, "the primary does not have %s any more", v.Standby.Name)
		}
		v.changeStandby(func(g *StandbyVolume) { g.Copy.Stage = CopyKept })
		kept = append(kept, v)
	}
	s.setVolumes(kept)
	s.changeSnapshots(func(x *Snapshot) bool { return x.Group == b.Group }, func(x *Snapshot) {
		of := s.Volumes[x.Volume].Standby.Copy.Of
		x.Files, of.Files, x.Origin = of.Files, nil, &of
	})
	return nil
}

// NewestPointSnapshot returns the newest snapshot of a volume that a recovery point has, or the zero value.
func (s *State) NewestPointSnapshot(v ids.Volume) Snapshot {
	for _, x := range slices.Backward(s.Snapshots[v]) {
		if x.By == ByRecoveryPoint && !x.Hidden {
			return x
		}
	}
	return Snapshot{}
}

// lossBetween returns why a recovery point must stay although the next one exists, or "".
func (s *State) lossBetween(last, next RecoveryPoint) (why PinReason) {
	now := map[ids.Volume]ids.ID{}
	for _, w := range next.Volumes {
		now[w.Volume] = w.Snapshot
	}
	for _, w := range last.Volumes {
		before, had := s.Promotable(w)
		after, has := s.SnapshotByID(w.Volume, now[w.Volume])
		switch {
		case had && !has:
			return PinnedVolumeDeleted
		case had && isForcedBetween(before, after):
			why = PinnedVolumeForced
		}
	}
	return why
}

func (b DeletePoints) apply(s *State, c Command) (Result, error) {
	p := &s.Pairing
	whole, _ := p.NewestWhole()
	for i, x := range p.Points {
		switch {
		case !slices.Contains(b.Points, x.ID):
		case p.Promotion != nil && p.Promotion.Point == x.ID:
			return Result{}, fault.Because(ErrInUse, "recovery point %s is being promoted", x.Name)
		case b.ByRules && (x.Pinned != "" || x.ID == whole.ID || i == len(p.Points)-1):
			return Result{}, fault.Because(ErrInUse, "no rule deletes recovery point %s", x.Name)
		}
	}
	s.deletePoints(c.Time, func(x RecoveryPoint) bool { return slices.Contains(b.Points, x.ID) })
	return Result{}, nil
}

func (s *State) deletePoints(now time.Time, gone func(RecoveryPoint) bool) {
	p, named := &s.Pairing, map[ids.ID]bool{}
	p.Points = slices.DeleteFunc(slices.Clone(p.Points), gone)
	for _, x := range p.Points {
		for _, w := range x.Volumes {
			named[w.Snapshot] = true
		}
	}
	s.releaseSnapshots(now, func(x *Snapshot) bool { return x.By == ByRecoveryPoint && !named[x.ID] })
	s.changeVolumes(func(v *Volume) bool { // a copy that has lost its snapshot gets another one
		if v.Standby == nil || v.Standby.Copy.Stage != CopyKept {
			return false
		}
		o := s.NewestPointSnapshot(v.ID).Origin
		return (o == nil || o.ID != v.Standby.Copy.Of.ID) &&
			v.changeStandby(func(g *StandbyVolume) { g.Copy.Stage = CopyDone })
	})
	s.tidyPoints()
}

// tidyPoints removes each site.json that neither a recovery point nor the saved cut needs.
func (s *State) tidyPoints() {
	p, needed := &s.Pairing, map[string]bool{}
	for _, x := range p.Points {
		needed[x.Site] = true
	}
	if p.Cut != nil {
		needed[p.Cut.Site] = true
	}
	p.Sites = maps.Clone(p.Sites)
	maps.DeleteFunc(p.Sites, func(key string, _ SecretBytes) bool { return !needed[key] })
	if len(p.Sites) == 0 {
		p.Sites, p.Points = nil, nil
	}
}
