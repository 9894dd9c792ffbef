package catalog

import (
	"fmt"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/fault"
)

// contactWait is for how long after a cold start a primary waits for the first call of its standby, until its upgrade
// to untimedContactSince is finished.
const contactWait = 30*time.Minute - 20*time.Second

type (
	// HoldPairedVolumes demotes the paired volumes of a primary whose standby has reported its promotion, until an
	// admin decides. The first leader after a cold start proposes it before its take-over, so no host has I/O under
	// way. Epoch is that of the former leader, so the command is refused once anybody has taken over.
	HoldPairedVolumes struct {
		Epoch uint64 `json:"Epoch"`
	}
	// AwaitContact starts Invitation.AwaitsContact, because the site is about to serve after a cold start without a
	// word from its standby. With Heard it ends that wait, unless the standby has reported its promotion.
	AwaitContact struct {
		Heard bool `json:"Heard,omitempty"`
	}
	// HoldServedVolumes is HoldPairedVolumes for a site that serves already, and so needs Pairing.MustHold. The
	// proposer has ended the I/O of the hosts of Volumes, and keeps them out (invariant 17). Further commands hold the
	// other volumes.
	HoldServedVolumes struct {
		Epoch   uint64         `json:"Epoch"`
		Volumes []ServedVolume `json:"Volumes"`
	}
)

// AsksAtStart reports whether this site has to hear from its standby before it serves after a cold start.
func (p *Pairing) AsksAtStart() bool {
	return p.Invitation.IsClaimed() && !p.Unconfirmed && p.Demotion.IsZero() && p.Promotion == nil
}

// AwaitsContact reports whether this site still waits for the first call of its standby since a cold start.
func (p *Pairing) AwaitsContact() bool {
	g := p.Invitation
	return g != nil && g.AwaitsContact.IsRunning() && !g.Report.Promoted
}

// MustHold reports whether that first call has reported a promotion, and some paired volume is not held yet.
func (p *Pairing) MustHold() bool {
	g := p.Invitation
	return g != nil && g.AwaitsContact.IsRunning() && g.Report.Promoted && p.Demotion.IsZero()
}

// UnheldVolumes returns the paired volumes that are not demoted, by name.
func (s *State) UnheldVolumes() []Volume {
	return slices.DeleteFunc(s.PairedVolumes(), func(v Volume) bool { return v.Demoted })
}

func (b HoldPairedVolumes) apply(s *State, _ Command) (Result, error) {
	p := &s.Pairing
	if err := s.checkEpoch(b.Epoch); err != nil || p.Unconfirmed {
		return Result{}, err
	}
	if !p.AskAtStart || !p.AsksAtStart() || !p.Invitation.Report.Promoted {
		return Result{}, fault.Because(ErrPairing, "the standby is not known to be promoted")
	}

	s.awaitConfirmation()
	return Result{}, nil
}

func (b AwaitContact) apply(s *State, c Command) (Result, error) {
	switch p := &s.Pairing; {
	case b.Heard && p.AwaitsContact():
		s.endAwaitingContact()
	case !b.Heard && p.AsksAtStart():
		wait := s.prolonged(Countdown{}, c.Time, c.Time.Add(contactWait))
		s.changeInvitation(func(g *Invitation) { g.AwaitsContact = wait })
	}

	return Result{}, nil
}

func (b HoldServedVolumes) apply(s *State, _ Command) (Result, error) {
	if err := s.checkEpoch(b.Epoch); err != nil {
		return Result{}, err
	}
	if !s.Pairing.MustHold() {
		return Result{}, fault.Because(ErrPairing, "the standby has reported no promotion after a cold start")
	}

	var held []Volume
	for _, w := range b.Volumes {
		v, exists := s.Volumes[w.Volume]
		if !exists || v.Hidden != nil || !s.Pairing.Invitation.Covers(v) {
			continue
		}
		if v.Servings != w.Serving {
			return Result{}, fmt.Errorf("%s: another node has begun to serve it: %w", v.Name, ErrNotServed)
		}

		v.Demoted = true
		held = append(held, v)
	}

	s.setVolumes(held)
	s.Pairing.Unconfirmed = true
	if len(s.UnheldVolumes()) == 0 {
		s.endAwaitingContact()
	}

	return Result{}, nil
}

// awaitConfirmation demotes the volumes that the invitation covers, until an admin says which site is the primary.
func (s *State) awaitConfirmation() {
	s.changeVolumes(func(v *Volume) bool {
		v.Demoted = v.Demoted || v.Hidden == nil && s.Pairing.Invitation.Covers(*v)
		return v.Demoted
	})
	s.Pairing.Unconfirmed = true
	s.endAwaitingContact()
}

// endAwaitingContact makes this site a running primary, which no call of the standby stops.
func (s *State) endAwaitingContact() {
	s.changeInvitation(func(g *Invitation) { g.AwaitsContact = Countdown{} })
}
