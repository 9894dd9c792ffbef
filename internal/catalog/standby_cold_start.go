package catalog

import "github.com/pmsapp/pmsapp/internal/fault"

// HoldPairedVolumes demotes the paired volumes of a primary whose standby has reported its promotion, until an admin
// decides. The first leader after a cold start proposes it before its take-over, so no host has I/O under way. Epoch is
// that of the former leader, so the command is refused once anybody has taken over.
type HoldPairedVolumes struct {
	Epoch uint64 `json:"Epoch"`
}

// AsksAtStart reports whether this site has to hear from its standby before it serves after a cold start.
func (p *Pairing) AsksAtStart() bool {
	return p.Invitation.IsClaimed() && !p.Unconfirmed && p.Demotion.IsZero() && p.Promotion == nil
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

// awaitConfirmation demotes the volumes that the invitation covers, until an admin says which site is the primary.
func (s *State) awaitConfirmation() {
	s.changeVolumes(func(v *Volume) bool {
		v.Demoted = v.Demoted || v.Hidden == nil && s.Pairing.Invitation.Covers(*v)
		return v.Demoted
	})
	s.Pairing.Unconfirmed = true
}
