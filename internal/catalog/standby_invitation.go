package catalog

import (
	"bytes"
	"crypto/sha256"
	"crypto/subtle"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/internal/fault"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/schedule"
)

// InvitationLifetime is how long an invitation can be claimed.
const InvitationLifetime = 7 * 24 * time.Hour

// Invitation lets another site pull the volumes of this one.
type Invitation struct {
	Digest []byte    `json:"Digest,omitempty"` // SHA-256 of the invitation's token, which is good only for the claim
	Made   time.Time `json:"Made"`
	// Countdown ends an unclaimed invitation after InvitationLifetime, whatever the clocks say.
	Countdown Countdown `json:"Countdown,omitzero"`
	Volumes   []string  `json:"Volumes"` // patterns of names
	Every     int64     `json:"Every"`   // the shortest interval between two cuts, in seconds
	// Excluded has volumes that the patterns do not cover, because they are this site's own (Pairing.Own).
	Excluded []ids.Volume `json:"Excluded,omitempty"`
	// Standby is the site that has claimed the invitation. Token is the SHA-256 of the token for its further calls.
	Standby PeerSite `json:"Standby,omitzero"`
	Token   []byte   `json:"Token,omitempty"`
	// Cut is the group of the newest cut. CutDemotion is the demotion that was in force before that cut began.
	Cut         ids.ID        `json:"Cut,omitzero"`
	CutTime     time.Time     `json:"CutTime,omitzero"`
	CutDemotion ids.ID        `json:"CutDemotion,omitzero"`
	Report      StandbyReport `json:"Report,omitzero"`
	// AwaitsContact is set from a cold start until the standby's first call or, if that reports a promotion, until all
	// paired volumes are held. It counts down only in a catalog before untimedContactSince.
	AwaitsContact Countdown `json:"AwaitsContact,omitzero"`
}

// StandbyReport is what the standby has last reported about itself.
type StandbyReport struct {
	Point   time.Time `json:"Point,omitzero"` // the instant of its newest recovery point
	Whole   time.Time `json:"Whole,omitzero"` // the instant of its newest whole one
	Trouble string    `json:"Trouble,omitempty"`
	// Promoted says that the standby was promoted by force.
	Promoted bool `json:"Promoted,omitempty"`
}

type (
	// InviteStandby replaces the invitation. The tokens of the former one end, and its snapshots stay as bases.
	InviteStandby struct {
		Digest  []byte   `json:"Digest"`
		Volumes []string `json:"Volumes"`
		Every   int64    `json:"Every"`
		Maker   Maker    `json:"Maker,omitzero"`
	}
	// ClaimInvitation binds the invitation with this digest to one standby. A repetition succeeds.
	ClaimInvitation struct {
		Digest  []byte   `json:"Digest"`
		Standby PeerSite `json:"Standby"`
		Token   []byte   `json:"Token"`
	}
	// RecordStandbyReport records a report of the standby that has the token with this digest.
	RecordStandbyReport struct {
		Token  []byte        `json:"Token"`
		Report StandbyReport `json:"Report"`
	}
)

// ErrInvitation is returned for an invitation or a standby's token that is not valid.
var ErrInvitation = fault.New(fault.Conflict, "the invitation is used, expired or replaced",
	"pmsapp standby invite at the primary site makes a new one")

// IsClaimed reports whether a standby has claimed the invitation. g may be nil.
func (g *Invitation) IsClaimed() bool { return g != nil && len(g.Token) > 0 }

// Admits reports whether a digest is that of the standby's token. g may be nil.
func (g *Invitation) Admits(digest []byte) bool { return g != nil && sameDigest(g.Token, digest) }

func sameDigest(a, b []byte) bool { return len(a) > 0 && subtle.ConstantTimeCompare(a, b) == 1 }

// KnowsToken reports whether a digest is that of a token with the role standby.
func (p *Pairing) KnowsToken(digest []byte) bool {
	return p.Invitation.Admits(digest) || p.Invitation != nil && sameDigest(p.Invitation.Digest, digest) ||
		p.Switched.Admits(digest)
}

// CheckClaim returns ErrInvitation unless a standby may claim the invitation now, or has done so. g may be nil.
func (g *Invitation) CheckClaim(b ClaimInvitation, now time.Time) error {
	switch {
	case g == nil || !sameDigest(g.Digest, b.Digest):
		return ErrInvitation
	case g.IsClaimed() && (g.Standby.Cluster != b.Standby.Cluster || !bytes.Equal(g.Token, b.Token)):
		return fault.Because(ErrInvitation, "another site has used this invitation")
	case !g.IsClaimed() && (g.Countdown.Over || now.Sub(g.Made) > InvitationLifetime):
		return fault.Because(ErrInvitation, "the invitation is older than 7 days")
	}
	return nil
}

// PairedVolumes returns the volumes that a cut takes, by name. After a demotion these are the demoted ones. Otherwise
// they are those that a backup with the invitation's patterns would take.
func (s *State) PairedVolumes() []Volume {
	g := s.Pairing.Invitation
	if g == nil {
		return nil
	}
	if !s.Pairing.Demotion.IsZero() {
		return slices.DeleteFunc(s.VolumesByName(), func(v Volume) bool { return !v.Demoted })
	}
	return slices.DeleteFunc(s.VolumesByName(), func(v Volume) bool { return !g.Covers(v) })
}

// Covers reports whether the invitation includes a volume.
func (g *Invitation) Covers(v Volume) bool {
	if slices.Contains(g.Excluded, v.ID) {
		return false
	}

	// A promoted standby could offer such a volume while the cluster from whose backup it comes still runs.
	if v.Withheld != nil || (v.Restoring != nil && v.Restoring.HasForeignID) {
		return false
	}

	if v.NeedsNoBackup() {
		return v.Standby == nil &&
			slices.ContainsFunc(g.Volumes, func(p string) bool { return strings.EqualFold(p, v.Name) })
	}
	return schedule.Matches(g.Volumes, v.Name)
}

func (s *State) changeInvitation(change func(*Invitation)) {
	g := *s.Pairing.Invitation
	change(&g)
	s.Pairing.Invitation = &g
}

func (b InviteStandby) apply(s *State, c Command) (Result, error) {
	p := &s.Pairing
	switch {
	case p.Primary != nil || p.Promotion != nil:
		return Result{}, fault.Because(ErrPairing, "this site is a standby, and cannot have one")
	case p.Unconfirmed || !p.Demotion.IsZero():
		return Result{}, fault.Because(ErrPairing, "this site is demoted")
	case len(b.Digest) != sha256.Size:
		return Result{}, invalid("an invitation needs a digest")
	}
	p.Maker = b.Maker
	p.Invitation = &Invitation{Digest: b.Digest, Made: c.Time, Volumes: b.Volumes, Every: b.Every,
		Countdown: s.prolonged(Countdown{}, c.Time, c.Time.Add(InvitationLifetime)),
		Excluded:  s.unnamedOwnVolumes(b.Volumes)}
	return Result{}, CheckStandbyTerms(b.Volumes, b.Every)
}

func (b ClaimInvitation) apply(s *State, c Command) (Result, error) {
	s.endWithMakers(c)

	if err := s.Pairing.Invitation.CheckClaim(b, c.Time); err != nil {
		return Result{}, err
	}
	if len(b.Token) != sha256.Size || b.Standby.Cluster.IsZero() || b.Standby.Cluster == s.Cluster {
		return Result{}, invalid("a standby needs a token, and has to be another cluster")
	}
	s.changeInvitation(func(g *Invitation) { g.Standby, g.Token = b.Standby, b.Token })
	s.forgetOwnVolumes(b.Standby.Cluster)
	return Result{}, b.Standby.check()
}

func (b RecordStandbyReport) apply(s *State, _ Command) (Result, error) {
	if !s.Pairing.Invitation.Admits(b.Token) {
		return Result{}, ErrInvitation
	}
	if len(b.Report.Trouble) > MaxText {
		return Result{}, fmt.Errorf("%w bytes in a report", ErrLimit)
	}
	s.changeInvitation(func(g *Invitation) { g.Report = b.Report })
	return Result{}, nil
}
