package catalog

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/pmsapp/pmsapp/internal/fault"
	"github.com/pmsapp/pmsapp/internal/ids"
)

type (
	// DemoteVolumes suspends the exports of volumes. The proposer has ended the I/O of their hosts, and keeps them out
	// (invariant 17). If Demotion is not zero, the volumes are all the paired ones, and a switch may follow. Otherwise
	// they are about to be overwritten by a failback.
	DemoteVolumes struct {
		Epoch    uint64         `json:"Epoch"`
		Demotion ids.ID         `json:"Demotion,omitzero"`
		Volumes  []ServedVolume `json:"Volumes"`
	}
	// ResumeVolumes lets hosts use the demoted volumes again. With Confirm, an admin says that this site is the only
	// primary.
	ResumeVolumes struct {
		Confirm bool `json:"Confirm,omitempty"`
	}
	// SwitchSites makes a demoted primary the standby of its standby, which has a whole recovery point of the cut Cut.
	// That cut becomes a recovery point here, too, with the site.json in Site. A repetition succeeds.
	SwitchSites struct {
		Switch    SiteSwitch `json:"Switch"`
		Cut       ids.ID     `json:"Cut"`
		Addresses []string   `json:"Addresses"` // of the new primary
		Token     Secret     `json:"Token"`     // for the calls to the new primary
		Site      []byte     `json:"Site"`
	}
)

// ServedVolume is a volume with its counter Servings at the time when the I/O of its hosts was ended.
type ServedVolume struct {
	Volume  ids.Volume `json:"Volume"`
	Serving uint64     `json:"Serving"`
}

// SiteSwitch identifies a switch: the demotion that it names, and the SHA-256 of the token that has asked for it.
type SiteSwitch struct {
	Demotion ids.ID `json:"Demotion"`
	Token    []byte `json:"Token"`
}

// Admits reports whether a digest is that of the token which has asked for the switch. w may be nil.
func (w *SiteSwitch) Admits(digest []byte) bool { return w != nil && sameDigest(w.Token, digest) }

// ErrSwitch is returned for a switch that can never succeed, however often it is repeated: no demotion and no cut
// ever comes back.
var ErrSwitch = fault.New(fault.Conflict, "the primary site has refused the switch",
	"run pmsapp standby demote there, and then promote again")

func (b DemoteVolumes) apply(s *State, _ Command) (Result, error) {
	p := &s.Pairing
	if err := s.checkEpoch(b.Epoch); err != nil {
		return Result{}, err
	}
	if !b.Demotion.IsZero() {
		if b.Demotion == p.Demotion {
			return Result{}, nil
		}
		if err := s.checkDemotion(b); err != nil {
			return Result{}, err
		}
		p.Demotion = b.Demotion
	}
	var demoted []Volume
	for _, w := range b.Volumes {
		v := s.Volumes[w.Volume]
		switch err := cmp.Or(s.mayUnexport(b.Epoch, w.Volume), v.checkRestored()); {
		case err != nil:
			return Result{}, err
		case v.Standby != nil:
			return Result{}, v.CheckActive()
		case v.Rollback != nil:
			return Result{}, fmt.Errorf("%s is being rolled back to a snapshot: %w", v.Name, ErrInUse)
		case v.Servings != w.Serving:
			return Result{}, fmt.Errorf("%s: another node has begun to serve it: %w", v.Name, ErrNotServed)
		}
		v.Demoted = true
		demoted = append(demoted, v)
	}
	s.setVolumes(demoted)
	return Result{}, nil
}

// checkDemotion returns an error unless a planned move can begin with these volumes.
func (s *State) checkDemotion(b DemoteVolumes) error {
	p, paired := &s.Pairing, s.PairedVolumes()
	isPaired := func(v Volume, w ServedVolume) bool { return v.ID == w.Volume }
	switch {
	case !p.Invitation.IsClaimed() || p.Promotion != nil:
		return fault.Because(ErrPairing, "this site has no standby")
	case p.Unconfirmed || s.HasDemotedVolumes():
		return fault.Because(ErrPairing, "this site has demoted volumes already")
	case len(paired) == 0:
		return fault.Because(ErrPairing, "the standby gets no volume of this site")
	case !slices.EqualFunc(paired, b.Volumes, isPaired):
		return fault.Because(ErrInUse, "a volume was created, renamed or deleted meanwhile: repeat the command")
	}
	return nil
}

// HasDemotedVolumes reports whether any volume is demoted.
func (s *State) HasDemotedVolumes() bool {
	for _, v := range s.Volumes {
		if v.Demoted {
			return true
		}
	}
	return false
}

// changeVolumes stores the volumes for which the function change returns true.
func (s *State) changeVolumes(change func(*Volume) bool) {
	var changed []Volume
	for _, v := range s.Volumes {
		if change(&v) {
			changed = append(changed, v)
		}
	}
	s.setVolumes(changed)
}

func (b ResumeVolumes) apply(s *State, _ Command) (Result, error) {
	p := &s.Pairing
	switch {
	case p.Primary != nil && (b.Confirm || !s.HasDemotedVolumes()):
		return Result{}, fault.Because(ErrPairing, "this site has become the standby, so only a promotion ends that")
	case p.Unconfirmed && !b.Confirm:
		return Result{}, fault.Because(errUnconfirmed, "the other site may have become the primary")
	}
	if b.Confirm {
		if p.Former = nil; p.Invitation != nil {
			s.changeInvitation(func(g *Invitation) { g.Report.Promoted = false })
			s.endAwaitingContact()
		}
	}
	p.Demotion, p.Unconfirmed = ids.ID{}, false
	s.changeVolumes(func(v *Volume) bool {
		was := v.Demoted
		v.Demoted = false
		return was
	})
	return Result{}, nil
}

var errUnconfirmed = fault.New(fault.Conflict, "it is not known which site is the primary",
	"if this site is the primary: pmsapp standby confirm")

func (b SwitchSites) apply(s *State, c Command) (Result, error) {
	p, g := &s.Pairing, s.Pairing.Invitation
	switch {
	case p.Switched.Admits(b.Switch.Token) && p.Switched.Demotion == b.Switch.Demotion:
		return Result{}, nil
	case !g.Admits(b.Switch.Token):
		return Result{}, ErrInvitation
	case p.Demotion.IsZero() || p.Demotion != b.Switch.Demotion:
		return Result{}, fault.Because(ErrSwitch, "the demotion of the primary site was cancelled")
	case g.Cut != b.Cut || !s.hasFinalCut():
		return Result{}, fault.Because(ErrSwitch, "the primary site does not have the last cut any more")
	}
	primary := PrimarySite{Peer: g.Standby, Every: g.Every, Volumes: g.Volumes}
	primary.Peer.Addresses, primary.Peer.Token = b.Addresses, b.Token
	if err := s.becomeStandby(c, primary, b.Cut, b.Site, ""); err != nil {
		return Result{}, err
	}
	p.Switched = &b.Switch
	return Result{}, nil
}
