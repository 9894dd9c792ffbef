package catalog

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/internal/fault"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/schedule"
)

type (
	// PairStandby makes this site the standby of another one. If Group is not zero, it has snapshots of the demoted
	// volumes that the primary's are to overwrite. They become a recovery point that stays, with the site.json in Site.
	PairStandby struct {
		Epoch   uint64      `json:"Epoch"`
		Primary PrimarySite `json:"Primary"`
		Group   ids.ID      `json:"Group,omitzero"`
		Site    []byte      `json:"Site,omitempty"`
		Maker   Maker       `json:"Maker,omitzero"`
	}
	// SetStandby changes how this site pulls and keeps recovery points. A field that is nil stays as it is.
	SetStandby struct {
		Keep        *schedule.Keep `json:"Keep,omitempty"`
		Limit       *int64         `json:"Limit,omitempty"`
		Addresses   []string       `json:"Addresses,omitempty"`
		Reserve     *int           `json:"Reserve,omitempty"`
		KeepDeleted *int           `json:"KeepDeleted,omitempty"`
		AskAtStart  *bool          `json:"AskAtStart,omitempty"`
	}
	// EndPairing ends a pair at this site. A standby keeps its recovery points. Demoted volumes stay demoted.
	EndPairing struct{}
)

// MinStandbyLimit is the lowest rate limit, in bytes a second.
const MinStandbyLimit = 64 << 10

// The range of Pairing.Reserve, in percent. A pool gives up scheduled snapshots when less than 5 % are free.
const (
	MinStandbyReserve = 6
	MaxStandbyReserve = 50
)

// maxKeepDeleted bounds Pairing.KeepDeleted, in days.
const maxKeepDeleted = 3650

// CheckPair returns an error if this site cannot become the standby of a cluster.
func (s *State) CheckPair(primary ids.Cluster) error {
	switch p := &s.Pairing; {
	case primary.IsZero() || primary == s.Cluster:
		return invalidIn("token", "this invitation is of this very cluster: use it at the other site")
	case p.Promotion != nil:
		return fault.Because(ErrPairing, "this site is being promoted")
	case p.Primary != nil && p.Primary.Peer.Cluster != primary:
		return fault.Because(errPaired, "this site is the standby of another primary")
	case p.Invitation.IsClaimed() && p.Invitation.Standby.Cluster != primary:
		return fault.Because(errPaired, "this site is the primary of another standby")
	}
	return nil
}

var errPaired = fault.New(fault.Conflict, "this site is paired already", "pmsapp standby remove ends that pair")

func (b PairStandby) apply(s *State, c Command) (Result, error) {
	if err := cmp.Or(s.checkEpoch(b.Epoch), s.CheckPair(b.Primary.Peer.Cluster)); err != nil {
		return Result{}, err
	}
	if p := &s.Pairing; s.Upgraded >= FailbackSince && p.Primary == nil {
		p.FailingBack = p.Invitation.IsClaimed()
	}

	s.Pairing.Maker = b.Maker

	return Result{}, s.becomeStandby(c, b.Primary, b.Group, b.Site, PinnedBeforeFailback)
}

// becomeStandby makes this site the standby of a primary. The volumes that have a snapshot in the group become standby
// volumes, and these snapshots become a recovery point, so that nothing is overwritten without one.
func (s *State) becomeStandby(c Command, primary PrimarySite, group ids.ID, site []byte, pinned PinReason) error {
	if err := cmp.Or(primary.Peer.check(), CheckStandbyTerms(primary.Volumes, primary.Every)); err != nil {
		return err
	}
	if primary.Peer.Token == "" || len(primary.Peer.Addresses) == 0 {
		return invalid("a standby needs a token and an address of its primary")
	}
	p := &s.Pairing
	primary.Since = c.Time
	p.Primary, p.Cut, p.Outcome, p.Former = &primary, nil, nil, nil
	p.Invitation, p.Demotion, p.Unconfirmed, p.Switched = nil, ids.ID{}, false, nil
	p.Own, p.Baseline.Own = nil, nil
	s.keepPointsForever()
	if group.IsZero() {
		return nil
	}

	return s.suspendGroup(c, group, site, pinned)
}

// keepPointsForever undoes expirePoints.
func (s *State) keepPointsForever() {
	s.changeSnapshots(func(x *Snapshot) bool { return x.By == ByRecoveryPoint }, func(x *Snapshot) { x.Until = 0 })
}

// makeStandby turns an ordinary volume into a standby volume, except for its file tree.
func (v *Volume) makeStandby(now time.Time, pinned PinReason) {
	v.Standby = &StandbyVolume{Source: v.ID, Name: v.Name, OwnName: v.Name, Share: v.Share, Verified: now,
		RolledBack: pinned == PinnedBeforeRollback}
	v.Name, v.Demoted, v.Follows = StandbyName(v.ID), false, ids.Node{}
}

// suspendGroup makes standby volumes of the demoted ones that have a snapshot in the group, and a recovery point of
// these snapshots.
func (s *State) suspendGroup(c Command, group ids.ID, site []byte, pinned PinReason) error {
	p := &s.Pairing
	point := RecoveryPoint{ID: group, Made: c.Time, Whole: true, Pinned: pinned}
	for _, v := range s.VolumesByName() {
		x, has := s.SnapshotInGroup(v.ID, group)
		if !has {
			continue
		}
		if !v.Demoted {
			return fault.Because(ErrPairing, "%s is not demoted", v.Name)
		}
		point.Name, point.Time = x.Name, x.Time
		point.Volumes = append(point.Volumes, PointVolume{Volume: v.ID, Name: v.Name, Snapshot: x.ID})
		v.makeStandby(c.Time, pinned)
		if err := s.CheckVolumeNameFree(v.Name, v.ID); err != nil {
			return err
		}
		s.makePlain(&v)
		s.endSnapshotExports(v.ID)
		s.setVolume(v)
	}
	if len(point.Volumes) == 0 {
		return ErrNoSnapshot
	}
	s.changeSnapshots(func(x *Snapshot) bool { return x.Group == group },
		func(x *Snapshot) { x.By, x.Until = ByRecoveryPoint, 0 })
	var err error
	point.Site, err = s.storeSite(site)
	p.Points = append(slices.Clip(p.Points), point)
	return err
}

func (b SetStandby) apply(s *State, _ Command) (Result, error) {
	p := &s.Pairing
	if b.Keep != nil {
		if err := b.Keep.Check(); err != nil {
			_, field := fault.Facts(err)
			return Result{}, invalidIn(strings.Replace(field, "keep_", "keep.", 1), "%v", err)
		}
		p.Keep = *b.Keep
	}
	if b.Limit != nil {
		if p.Limit = *b.Limit; p.Limit != 0 && p.Limit < MinStandbyLimit {
			return Result{}, invalidIn("limit", "the limit is at least 64 KiB a second, or 0 for none")
		}
	}
	if b.Reserve != nil {
		p.Reserve = *b.Reserve
		if p.Reserve < MinStandbyReserve || p.Reserve > MaxStandbyReserve {
			return Result{}, invalidIn("reserve_percent", "the reserve is from %d to %d percent", MinStandbyReserve,
				MaxStandbyReserve)
		}
	}
	if b.AskAtStart != nil {
		p.AskAtStart = *b.AskAtStart
	}
	if b.KeepDeleted != nil {
		p.KeepDeleted = *b.KeepDeleted
		if p.KeepDeleted < 0 || p.KeepDeleted > maxKeepDeleted {
			return Result{}, invalidIn("keep_deleted_days", "a deleted volume is kept for 1 to %d days, or with 0 "+
				"for ever", maxKeepDeleted)
		}
	}
	if len(b.Addresses) == 0 {
		return Result{}, nil
	}
	if p.Primary == nil {
		return Result{}, fault.Because(ErrPairing, "only a standby has the addresses of a primary")
	}
	primary := *p.Primary
	primary.Peer.Addresses, p.Primary = b.Addresses, &primary
	return Result{}, primary.Peer.check()
}

var errSwitching = fault.New(fault.Conflict, "the sites are swapping their roles, so neither might be the primary",
	"wait for the promotion; if the other site is lost: pmsapp standby promote --force")

func (EndPairing) apply(s *State, c Command) (Result, error) {
	p := &s.Pairing
	if g := p.Promotion; g != nil {
		if g.Stage == PromotionExporting {
			return Result{}, fault.Because(ErrPairing, "the promotion is almost done")
		}
		if g.Stage == PromotionSwitching || g.Switched {
			return Result{}, errSwitching
		}
		s.voidCopies()
	}
	p.Invitation, p.Demotion, p.Switched, p.Primary, p.Cut, p.Promotion = nil, ids.ID{}, nil, nil, nil, nil
	p.Maker = Maker{}
	s.releaseSnapshots(c.Time, isCutSnapshot)
	s.tidyPoints()
	return Result{}, nil
}

// restorePairing is called for a catalog that begins a new lineage, and so may have missed a switch or a promotion. A
// primary demotes its paired volumes. A standby saves what its volumes hold before it overwrites them, because they may
// have been promoted and written to. With keepTokens the pair goes on afterwards.
func (s *State) restorePairing(keepTokens bool) {
	p := &s.Pairing
	if p.Invitation != nil { // also an unclaimed one: the claim may be what the catalog has missed
		s.awaitConfirmation()
	}
	s.voidCopies()
	s.changeVolumes(func(v *Volume) bool {
		return v.changeStandby(func(g *StandbyVolume) { g.Unsaved = true })
	})
	p.Demotion, p.Promotion, p.Cut, p.Tree = ids.ID{}, nil, nil, nil
	if keepTokens {
		return
	}
	p.Invitation, p.Switched, p.Primary = nil, nil, nil
	if p.Former != nil {
		p.Former = &FormerPrimary{Peer: PeerSite{Cluster: p.Former.Peer.Cluster, Name: p.Former.Peer.Name}}
	}
}
