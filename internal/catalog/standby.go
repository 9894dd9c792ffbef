package catalog

import (
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/fault"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/schedule"
)

// The files standby*.go have the state of a pair of sites, and enforce the invariants that
// appliance/standby/DESIGN.md argues.

// Limits of a pair of sites.
const (
	MinStandbyInterval = 60        // seconds between two cuts
	MaxStandbyInterval = 24 * 3600 // seconds
	MaxSiteAddresses   = 16
)

// ErrPairing is returned for a command that does not fit the present role of this site.
var ErrPairing = fault.New(fault.Conflict, "the role of this site does not allow that",
	"pmsapp standby show shows the role")

// Pairing is what a cluster knows of the other site. Nothing in it is changed in place.
type Pairing struct {
	// Maker is who has made the invitation at this site, or has used that of the other one.
	Maker Maker `json:"Maker,omitzero"`

	// Invitation is set at a primary site. Demotion identifies the demotion that a switch has to name.
	Invitation *Invitation `json:"Invitation,omitempty"`
	Demotion   ids.ID      `json:"Demotion,omitzero"`
	// Unconfirmed says that the other site may be the primary by now, so the paired volumes are demoted.
	Unconfirmed bool `json:"Unconfirmed,omitempty"`
	// AskAtStart is a precondition of HoldPairedVolumes. Stored logs have it as a choice of the admin.
	AskAtStart bool `json:"AskAtStart,omitempty"`
	// Switched is the switch that has made this site the standby. It is kept for a repetition of that call.
	Switched *SiteSwitch `json:"Switched,omitempty"`

	// Primary is set at a standby site. Cut is the newest cut that the primary has described.
	Primary *PrimarySite `json:"Primary,omitempty"`
	Cut     *SiteCut     `json:"Cut,omitempty"`
	// Points has the recovery points, the oldest first. Sites has their compressed site.json, by its digest.
	// These have the configurations of guests.
	Points []RecoveryPoint        `json:"Points,omitempty"`
	Sites  map[string]SecretBytes `json:"Sites,omitempty"`
	// Keep and Limit are this site's own settings for the times when it is the standby. Limit is in bytes a second.
	Keep  schedule.Keep `json:"Keep,omitzero"`
	Limit int64         `json:"Limit,omitempty"`
	// Reserve is how many percent of a pool runs leave free; 0: no admin has chosen that.
	Reserve int `json:"Reserve,omitempty"`
	// KeepDeleted is after how many days the last point of a deleted volume expires; 0: it never does.
	KeepDeleted int `json:"KeepDeleted,omitempty"`

	// Promotion is set while this site becomes the primary, and Outcome is how the last promotion has ended.
	Promotion *Promotion        `json:"Promotion,omitempty"`
	Outcome   *PromotionOutcome `json:"Outcome,omitempty"`
	// Former is the primary that a forced promotion has left behind.
	Former *FormerPrimary `json:"Former,omitempty"`
	// FailingBack says that this site was the primary when the other one was promoted by force. It ends with the next
	// promotion.
	FailingBack bool `json:"FailingBack,omitempty"`
	// Own has the volumes that this site had before its promotion.
	Own      *OwnVolumes    `json:"Own,omitempty"`
	Baseline AccessBaseline `json:"Baseline,omitzero"`
	// Tree is the file tree that is being loaded for a share.
	Tree *StagedTree `json:"Tree,omitempty"`
}

// PeerSite is the other site, and how to call it. Addresses and Token are empty if this site cannot call it.
type PeerSite struct {
	Cluster   ids.Cluster `json:"Cluster"`
	Name      string      `json:"Name,omitempty"`
	Addresses []string    `json:"Addresses,omitempty"`
	Token     Secret      `json:"Token,omitempty"`
}

// PrimarySite is the site from which a standby pulls.
type PrimarySite struct {
	Peer    PeerSite  `json:"Peer"`
	Every   int64     `json:"Every"`   // seconds between two runs
	Volumes []string  `json:"Volumes"` // the patterns of its invitation
	Since   time.Time `json:"Since"`   // when this site became its standby
}

// DefaultStandbyKeep returns the retention of recovery points at a site where no admin has chosen one.
func DefaultStandbyKeep() schedule.Keep {
	return schedule.Keep{Last: 4, Hourly: 24, Daily: 14, Weekly: 8}
}

// Retention returns the rules by which recovery points are kept.
func (p *Pairing) Retention() schedule.Keep {
	if p.Keep == (schedule.Keep{}) {
		return DefaultStandbyKeep()
	}
	return p.Keep
}

// dropTokens removes the tokens of the pair, for a backup. They read all paired volumes, and no restore uses them.
func (p *Pairing) dropTokens() {
	if p.Primary != nil {
		p.Primary = new(*p.Primary)
		p.Primary.Peer.Token = ""
	}
	if p.Former != nil {
		p.Former = new(*p.Former)
		p.Former.Peer.Token = ""
	}
	if p.Promotion != nil {
		p.Promotion = new(*p.Promotion)
		p.Promotion.Token = ""
	}
}

// standbyMinVersion returns the version that an older kind of command needs for what it says about a standby site.
func standbyMinVersion(b Body) int {
	switch b := b.(type) {
	case CreateVolume:
		if b.Volume.Standby != nil && b.Volume.Source != nil {
			return FailbackSince
		}
		if b.Volume.Standby != nil || b.Volume.Demoted {
			return StandbySince
		}
	case TakeSnapshot:
		if b.By == ByStandby || b.By == ByRecoveryPoint || !b.Demotion.IsZero() {
			return StandbySince
		}
	case BeginPromotion:
		if b.Promotion.WidenAccess || b.Promotion.IgnoreWaitingHosts {
			return FailbackSince
		}
	case ActivateVolumes:
		if b.StaleHandles || b.More {
			return FailbackSince
		}
	case SetStandby:
		if b.Reserve != nil || b.KeepDeleted != nil || b.AskAtStart != nil {
			return FailbackSince
		}
	case SaveCut:
		if slices.ContainsFunc(b.Cut.Volumes, func(w CutVolume) bool { return !w.Template.IsZero() }) {
			return FailbackSince
		}
	}
	return firstVersion
}

// CheckStandbyTerms returns an error if an invitation cannot have these patterns of volumes and this interval.
func CheckStandbyTerms(patterns []string, every int64) error {
	switch {
	case every < MinStandbyInterval || every > MaxStandbyInterval:
		return invalidIn("every_seconds", "the interval is from a minute to a day, and not %d seconds", every)
	case len(patterns) == 0 || len(patterns) > MaxPatterns:
		return invalidIn("volumes", "an invitation has 1 to %d patterns of volumes' names, not %d", MaxPatterns,
			len(patterns))
	}
	for _, p := range patterns {
		if err := schedule.CheckPattern(p); err != nil {
			return invalidIn("volumes", "%.300s", err)
		}
	}
	return nil
}

func (p PeerSite) check() error {
	if len(p.Name) > MaxName || len(p.Token) > 255 || len(p.Addresses) > MaxSiteAddresses ||
		slices.ContainsFunc(p.Addresses, func(a string) bool { return a == "" || len(a) > 270 }) {
		return invalid("the other site's name, token or addresses are too long")
	}
	return nil
}
