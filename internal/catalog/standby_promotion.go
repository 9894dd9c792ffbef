package catalog

import (
	"cmp"
	"crypto/sha256"
	"slices"

	"github.com/pmsapp/pmsapp/internal/fault"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// Promotion is set while this site becomes the primary. Any leader goes on with it.
type Promotion struct {
	ID    ids.ID         `json:"ID"`
	Stage PromotionStage `json:"Stage"`
	Point ids.ID         `json:"Point,omitzero"` // zero while the stage is PromotionPulling
	// Switched says that the primary has committed the switch, and so does not have to be watched.
	Switched  bool `json:"Switched,omitempty"`
	NoExports bool `json:"NoExports,omitempty"` // the other site's hosts and exports are not added
	// WidenAccess says that exports which exist here admit all that they admit at the other site.
	WidenAccess bool `json:"WidenAccess,omitempty"`
	// IgnoreWaitingHosts says that an admin vouches for the hosts that still try to reach suspended exports.
	IgnoreWaitingHosts bool `json:"IgnoreWaitingHosts,omitempty"`
	// Addresses and Token are what the switch gives the other site, so that it can pull from this one.
	Addresses []string `json:"Addresses,omitempty"`
	Token     Secret   `json:"Token,omitempty"`
}

// PromotionStage says how far a Promotion is. A forced one begins at PromotionRollingBack.
type PromotionStage string

// The stages of a promotion, in their order.
const (
	PromotionPulling     PromotionStage = "pulling"      // the cut after the demotion is copied
	PromotionSwitching   PromotionStage = "switching"    // the primary may have committed the switch
	PromotionRollingBack PromotionStage = "rolling-back" // the volumes are rolled back to the point
	PromotionExporting   PromotionStage = "exporting"    // the volumes are active, and get the other site's settings
)

// PromotionOutcome is how a promotion has ended.
type PromotionOutcome struct {
	Point   ids.ID   `json:"Point,omitzero"`    // zero: it was given up
	Failure string   `json:"Failure,omitempty"` // why it was given up
	Notes   []string `json:"Notes,omitempty"`   // what is left to the admin
}

// MaxPromotionNotes is how many notes a PromotionOutcome has at most.
const MaxPromotionNotes = 64

// FormerPrimary is a site that may still serve the volumes that a forced promotion has activated here.
type FormerPrimary struct {
	Peer    PeerSite `json:"Peer"`
	Serving bool     `json:"Serving,omitempty"` // what it answered last
}

type (
	// BeginPromotion records a promotion. With a Point it is forced, and replaces one that has not activated all
	// its volumes yet. DropNewer then deletes the later recovery points, to free their space.
	BeginPromotion struct {
		Promotion Promotion `json:"Promotion"`
		DropNewer bool      `json:"DropNewer,omitempty"`
	}
	// PrepareSwitch ends the runs of a planned promotion with a whole point of the saved cut, and invites the primary
	// to become the standby. It is committed before the primary is asked for the switch.
	PrepareSwitch struct {
		Epoch     uint64 `json:"Epoch"`
		Promotion ids.ID `json:"Promotion"`
		Point     ids.ID `json:"Point"`
	}
	// CompleteSwitch records that the primary has committed the switch.
	CompleteSwitch struct {
		Epoch     uint64 `json:"Epoch"`
		Promotion ids.ID `json:"Promotion"`
	}
	// ActivateVolumes makes ordinary volumes of all standby volumes in the promoted point. They durably equal its
	// snapshots, and the shares among them have their file trees.
	ActivateVolumes struct {
		Epoch     uint64            `json:"Epoch"`
		Promotion ids.ID            `json:"Promotion"`
		Volumes   []ActivatedVolume `json:"Volumes"`
		// More activates only the listed volumes, and the promotion stays at its stage.
		More bool `json:"More,omitempty"`
		// StaleHandles voids the file handles that NFS clients have from this site's former time as the primary.
		StaleHandles bool `json:"StaleHandles,omitempty"`
	}
	// EndPromotion ends a promotion that has added the exports. With a Failure it gives up one that the primary has not
	// switched for, and never will.
	EndPromotion struct {
		Epoch     uint64   `json:"Epoch"`
		Promotion ids.ID   `json:"Promotion"`
		Failure   string   `json:"Failure,omitempty"`
		Notes     []string `json:"Notes,omitempty"`
	}
	// RecordFormerPrimary records what the former primary has answered. Standby says that it has become the standby.
	RecordFormerPrimary struct {
		Serving bool `json:"Serving,omitempty"`
		Standby bool `json:"Standby,omitempty"`
	}
)

// ActivatedVolume is a volume of a promotion, with its note and labels from site.json.
type ActivatedVolume struct {
	Volume  ids.Volume        `json:"Volume"`
	Lineage ids.Lineage       `json:"Lineage"` // when its rollback began
	Note    string            `json:"Note,omitempty"`
	Labels  map[string]string `json:"Labels,omitempty"`
}

func (b BeginPromotion) apply(s *State, c Command) (Result, error) {
	p, g := &s.Pairing, b.Promotion
	before := cmp.Or(p.Promotion, &Promotion{})
	switch {
	case g.ID.IsZero():
		return Result{}, invalid("a promotion needs an id")
	case before.ID == g.ID:
		return Result{}, nil
	case p.Promotion != nil && g.Point.IsZero(): // The one that is under way only gets the further consents.
		p.Promotion = new(*before)
		p.Promotion.IgnoreWaitingHosts = before.IgnoreWaitingHosts || g.IgnoreWaitingHosts
		p.Promotion.WidenAccess = before.WidenAccess || g.WidenAccess
		return Result{}, nil
	case before.Stage == PromotionExporting:
		return Result{}, fault.Because(ErrPairing, "the promotion is almost done")
	case g.Point.IsZero() && p.Primary == nil:
		return Result{}, fault.Because(ErrPairing, "this site has no primary, so only a forced promotion is possible")
	}
	g.Stage, g.Switched, p.Promotion, p.Outcome = PromotionPulling, before.Switched, &g, nil
	if g.Point.IsZero() {
		return Result{}, PeerSite{Addresses: g.Addresses, Token: g.Token}.check()
	}
	at := slices.IndexFunc(p.Points, func(x RecoveryPoint) bool { return x.ID == g.Point })
	if at < 0 {
		return Result{}, ErrNoPoint
	}
	if err := s.CheckPromotable(p.Points[at]); err != nil {
		return Result{}, err
	}
	g.Stage = PromotionRollingBack
	s.recordOwnVolumes()
	s.voidCopies()
	if b.DropNewer {
		newer := p.PointsAfter(g.Point)
		s.deletePoints(c.Time, func(x RecoveryPoint) bool {
			return slices.ContainsFunc(newer, func(o RecoveryPoint) bool { return o.ID == x.ID })
		})

		return Result{}, s.pruneLater(c, g.Point)
	}
	return Result{}, nil
}

// CheckPromotable returns an error if a recovery point has no volume to promote, or if one of their names is taken.
func (s *State) CheckPromotable(point RecoveryPoint) error {
	n := 0
	for _, w := range point.Volumes {
		if _, has := s.Promotable(w); has {
			n++
			if err := s.CheckVolumeNameFree(w.Name, w.Volume); err != nil {
				return fault.Because(errPromotedName, "%v", err)
			}
		}
	}
	if n == 0 {
		return fault.Because(errPromoted, "recovery point %s has no standby volume", point.Name)
	}
	return nil
}

var errPromoted = fault.New(fault.Conflict, "the volumes of the recovery point are promoted already",
	"pmsapp standby promote --force --rollback --point NAME takes a promoted site to another point")

var errPromotedName = fault.Named(fault.NameTaken, fault.Conflict, "a promoted volume needs its name",
	"rename this site's own volume first: pmsapp volume rename")

// promotionAt returns a copy of the promotion, if it has this id and one of these stages.
func (s *State) promotionAt(epoch uint64, id ids.ID, stages ...PromotionStage) (Promotion, error) {
	g := s.Pairing.Promotion
	if err := s.checkEpoch(epoch); err != nil {
		return Promotion{}, err
	}
	if g == nil || g.ID != id || !slices.Contains(stages, g.Stage) {
		return Promotion{}, fault.Because(ErrPairing, "the promotion has changed")
	}
	return *g, nil
}

func (b PrepareSwitch) apply(s *State, c Command) (Result, error) {
	p := &s.Pairing
	g, err := s.promotionAt(b.Epoch, b.Promotion, PromotionPulling)
	if err != nil {
		return Result{}, err
	}
	point, err := p.PointNamed(b.Point.String())
	if err != nil || p.Cut == nil || p.Cut.Demotion.IsZero() || point.Cut != p.Cut.ID {
		return Result{}, fault.Because(ErrPairing, "there is no whole recovery point from after the demotion")
	}
	g.Stage, g.Point, p.Promotion = PromotionSwitching, point.ID, &g
	s.recordOwnVolumes()
	digest, peer := sha256.Sum256([]byte(g.Token)), p.Primary.Peer
	p.Invitation = &Invitation{Made: c.Time, Volumes: p.Primary.Volumes, Every: p.Primary.Every, Token: digest[:],
		Standby: PeerSite{Cluster: peer.Cluster, Name: peer.Name}, Report: StandbyReport{Point: point.Time,
			Whole: point.Time}, Excluded: s.unnamedOwnVolumes(nil)}
	return Result{}, s.CheckPromotable(point)
}

func (b CompleteSwitch) apply(s *State, _ Command) (Result, error) {
	g, err := s.promotionAt(b.Epoch, b.Promotion, PromotionSwitching)
	if err == nil {
		g.Stage, g.Switched, g.Token, s.Pairing.Promotion = PromotionRollingBack, true, "", &g
		s.voidCopies()
	}
	return Result{}, err
}

func (b EndPromotion) apply(s *State, _ Command) (Result, error) {
	p, stages := &s.Pairing, []PromotionStage{PromotionExporting}
	if b.Failure != "" {
		stages = []PromotionStage{PromotionPulling, PromotionSwitching}
	}
	g, err := s.promotionAt(b.Epoch, b.Promotion, stages...)
	switch {
	case err != nil:
		return Result{}, err
	case len(b.Failure) > MaxText || len(b.Notes) > MaxPromotionNotes ||
		slices.ContainsFunc(b.Notes, func(n string) bool { return len(n) > MaxText }):
		return Result{}, invalid("the notes of a promotion are too long")
	case b.Failure != "":
		g.Point, p.Invitation = ids.ID{}, nil
	default:
		p.FailingBack = false
	}
	p.Promotion, p.Outcome = nil, &PromotionOutcome{Point: g.Point, Failure: b.Failure, Notes: b.Notes}
	return Result{}, nil
}

func (b RecordFormerPrimary) apply(s *State, _ Command) (Result, error) {
	if p := &s.Pairing; b.Standby {
		p.Former = nil
	} else if p.Former != nil {
		p.Former = &FormerPrimary{Peer: p.Former.Peer, Serving: b.Serving}
	}
	return Result{}, nil
}
