package catalog

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/erasure"
	"github.com/pmsapp/pmsapp/internal/fault"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// This file has the cuts of a primary site: the snapshots of all paired volumes that it makes for its standby.

const (
	// MaxCutSnapshots is how many snapshots of one volume a standby can have: a base, its successor, and the newest.
	MaxCutSnapshots = 3
	// CutLifetime is after how many seconds without a call of the standby its snapshots expire.
	CutLifetime = 14 * 24 * 3600
)

// KeepCutSnapshots deletes the standby's snapshots, except the listed ones of paired volumes, which get a new
// lifetime. Of each volume it keeps the newest ones at most, so that the next cut fits.
type KeepCutSnapshots struct {
	Epoch uint64   `json:"Epoch"`
	Token []byte   `json:"Token"`
	Keep  []ids.ID `json:"Keep"`
}

func (b KeepCutSnapshots) apply(s *State, c Command) (Result, error) {
	g := s.Pairing.Invitation
	if err := s.checkEpoch(b.Epoch); err != nil {
		return Result{}, err
	}
	if !g.Admits(b.Token) {
		return Result{}, ErrInvitation
	}
	if f := s.Pairing.Former; f != nil && f.Peer.Cluster == g.Standby.Cluster {
		s.Pairing.Former = nil // it pulls from this site, so it has become the standby
	}
	wanted, kept := map[ids.ID]bool{}, map[ids.ID]bool{}
	for _, id := range b.Keep {
		wanted[id] = true
	}
	for _, v := range s.PairedVolumes() {
		n := 0
		for _, x := range slices.Backward(s.Snapshots[v.ID]) {
			if x.By == ByStandby && !x.Hidden && wanted[x.ID] && n < MaxCutSnapshots-1 {
				kept[x.ID] = true
				n++
			}
		}
	}
	s.releaseSnapshots(c.Time, func(x *Snapshot) bool { return x.By == ByStandby && !kept[x.ID] })
	s.changeSnapshots(func(x *Snapshot) bool { return kept[x.ID] },
		func(x *Snapshot) { x.Until = s.ExpiryClock + CutLifetime })
	return Result{}, nil
}

// changeSnapshots changes the snapshots of all volumes that match, except hidden ones.
func (s *State) changeSnapshots(match func(*Snapshot) bool, change func(*Snapshot)) {
	all := maps.Clone(s.Snapshots)
	for v, list := range s.Snapshots {
		isCopy := false
		for i := range list {
			if list[i].Hidden || !match(&list[i]) {
				continue
			}
			if !isCopy {
				all[v], isCopy = slices.Clone(list), true
			}
			change(&all[v][i])
		}
	}
	s.Snapshots = all
}

// releaseSnapshots deletes snapshots that the pair does not need any more. One that a person has locked or uses
// becomes that person's.
func (s *State) releaseSnapshots(now time.Time, match func(*Snapshot) bool) {
	volumes := slices.SortedFunc(maps.Keys(s.Snapshots), compareVolumeIDs)
	s.eraseSnapshots(snapshotErasure{erasure.Released, now, match}, volumes...)
	s.changeSnapshots(match, func(x *Snapshot) { x.By, x.Until = ByPerson, 0 })
}

func compareVolumeIDs(a, b ids.Volume) int { return slices.Compare(a[:], b[:]) }

func isCutSnapshot(x *Snapshot) bool { return x.By == ByStandby }

// MayCut reports whether the standby gets a new cut now. The interval has a tolerance, because the two sites measure
// it with different clocks. A demotion allows extra cuts until one has all demoted volumes.
func (s *State) MayCut(now time.Time) bool {
	p := &s.Pairing
	if !p.Invitation.IsClaimed() || p.Unconfirmed || p.Promotion != nil {
		return false
	}
	since := now.Sub(p.Invitation.CutTime)
	return since < 0 || since >= time.Duration(p.Invitation.Every)*time.Second*9/10 ||
		!p.Demotion.IsZero() && !s.hasFinalCut()
}

// hasFinalCut reports whether the newest cut began after the present demotion, and still has all demoted volumes.
func (s *State) hasFinalCut() bool {
	g := s.Pairing.Invitation
	if s.Pairing.Demotion.IsZero() || g.CutDemotion != s.Pairing.Demotion {
		return false
	}
	return !slices.ContainsFunc(s.PairedVolumes(), func(v Volume) bool {
		_, has := s.SnapshotInGroup(v.ID, g.Cut)
		return !has
	})
}

// SnapshotInGroup returns the snapshot of a volume that belongs to a group, unless it is gone or hidden.
func (s *State) SnapshotInGroup(v ids.Volume, group ids.ID) (Snapshot, bool) {
	for _, x := range slices.Backward(s.Snapshots[v]) {
		if x.Group == group && !x.Hidden {
			return x, true
		}
	}
	return Snapshot{}, false
}

// recordCut checks a TakeSnapshot for the standby, whose snapshots have been added, and makes it the newest cut.
func (s *State) recordCut(b TakeSnapshot) error {
	p := &s.Pairing
	switch {
	case !p.Invitation.IsClaimed() || p.Unconfirmed || p.Promotion != nil:
		return fault.Because(ErrPairing, "this site has no standby")
	case b.Demotion != p.Demotion: // the instant of the cut may be earlier than the present demotion
		return fault.Because(ErrPairing, "the site was demoted or resumed during the cut")
	}
	for _, point := range b.Points {
		n := 0
		for _, x := range s.SnapshotsOf(point.Volume) {
			if x.By == ByStandby {
				n++
			}
		}
		if n > MaxCutSnapshots {
			return fmt.Errorf("%w snapshots of %s for the standby", ErrLimit, s.Volumes[point.Volume].Name)
		}
	}
	s.changeSnapshots(func(x *Snapshot) bool { return x.Group == b.Group },
		func(x *Snapshot) { x.VolumeLineage = s.Volumes[x.Volume].Lineage })
	s.changeInvitation(func(g *Invitation) { g.Cut, g.CutTime, g.CutDemotion = b.Group, b.Time, b.Demotion })
	return nil
}

// recordPairedSnapshots is the part of TakeSnapshot that concerns a pair of sites. The snapshots have been added.
func (s *State) recordPairedSnapshots(b TakeSnapshot) error {
	switch b.By {
	case ByStandby:
		return s.recordCut(b)
	case ByRecoveryPoint:
		return s.recordPoint(b)
	case ByItself:
		for _, p := range b.Points {
			if v := s.Volumes[p.Volume]; v.Standby != nil {
				v.changeStandby(func(g *StandbyVolume) { g.Unsaved = false })
				s.setVolume(v)
			}
		}
	}
	return nil
}
