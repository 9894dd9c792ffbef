package catalog

import (
	"cmp"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/fault"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// SuspendPromoted makes standby volumes of promoted ones again, so that another recovery point can be promoted. They
// are demoted, and have snapshots in Group. These become a recovery point that stays, with the site.json in Site.
type SuspendPromoted struct {
	Epoch uint64 `json:"Epoch"`
	Group ids.ID `json:"Group"`
	Site  []byte `json:"Site"`
}

// CheckSiteRollback returns an error if the role of this site does not let it go to another recovery point.
func (s *State) CheckSiteRollback() error {
	switch p := &s.Pairing; {
	case p.Primary != nil:
		return fault.Because(ErrPairing, "this site is not promoted")
	case p.Unconfirmed || !p.Demotion.IsZero():
		return fault.Because(ErrPairing, "this site is demoted")
	case p.Promotion != nil && p.Promotion.Stage == PromotionExporting:
		return fault.Because(ErrPairing, "the promotion is almost done")
	}

	return nil
}

func (b SuspendPromoted) apply(s *State, c Command) (Result, error) {
	if err := s.checkEpoch(b.Epoch); err != nil {
		return Result{}, err
	}
	if err := s.CheckSiteRollback(); err != nil {
		return Result{}, err
	}

	s.keepPointsForever()
	return Result{}, s.suspendGroup(c, b.Group, b.Site, PinnedBeforeRollback)
}

// WithSuspended returns a state for a preview, in which these volumes are suspended as by SuspendPromoted.
func (s *State) WithSuspended(volumes []Volume) *State {
	then, suspended := s.clone(), slices.Clone(volumes)
	for i := range suspended {
		suspended[i].makeStandby(time.Time{}, PinnedBeforeRollback)
		then.makePlain(&suspended[i])
	}

	then.setVolumes(suspended)
	return then
}

// HasOwnData reports whether the point has what this site had written, before that was overwritten.
func (x RecoveryPoint) HasOwnData() bool {
	return x.Pinned == PinnedBeforeFailback || x.Pinned == PinnedBeforeRollback
}

// PointsAfter returns the recovery points that BeginPromotion.DropNewer deletes.
func (p *Pairing) PointsAfter(point ids.ID) (newer []RecoveryPoint) {
	isNewer := false

	for _, x := range p.Points {
		if isNewer && !x.HasOwnData() {
			newer = append(newer, x)
		}
		isNewer = isNewer || x.ID == point
	}

	return newer
}

// pruneLater lets the leader free the space of the deleted points on the replicas that miss the rollback to a point.
func (s *State) pruneLater(c Command, id ids.ID) error {
	point, err := s.Pairing.PointNamed(id.String())
	if err != nil || s.Upgraded < DiscardSince {
		return err
	}

	for _, w := range point.Volumes {
		x, isPromotable := s.Promotable(w)
		if v := s.Volumes[w.Volume]; isPromotable && len(v.InSync) < len(v.Replicas) {
			err = cmp.Or(err, s.discardNewer(c, x, nil))
		}
	}

	return err
}
