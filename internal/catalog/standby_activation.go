package catalog

import (
	"cmp"
	"fmt"
	"hash/crc32"
	"maps"
	"slices"

	"github.com/pmsapp/pmsapp/internal/fault"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/schedule"
)

// This file makes ordinary volumes and shares of standby volumes.

// Limits of a StagedTree, in compressed bytes: of one part, and of all.
const (
	MaxTreePart   = 2 << 20
	MaxStagedTree = 96 << 20
)

// StagedTree is a file tree that is too large for one command: the output of filetree.Tree.Save, compressed by DEFLATE.
type StagedTree struct {
	ID    ids.ID   `json:"ID"`
	Parts [][]byte `json:"Parts"`
}

type (
	// StageTree adds the next part to Pairing.Tree. Part 0 replaces another tree, and an empty part removes it.
	StageTree struct {
		ID   ids.ID `json:"ID"`
		Part int    `json:"Part"`
		Data []byte `json:"Data,omitempty"`
	}
	// MakeShare makes a plain volume a share with the staged tree, of Size uncompressed bytes, which the proposer has
	// checked. The volume is a standby volume of the promotion that is named, or a new clone of a share's snapshot.
	MakeShare struct {
		Epoch     uint64      `json:"Epoch"`
		Volume    ids.Volume  `json:"Volume"`
		Lineage   ids.Lineage `json:"Lineage"`
		Promotion ids.ID      `json:"Promotion,omitzero"`
		Tree      ids.ID      `json:"Tree"`
		Size      int64       `json:"Size"`
	}
)

func (b StageTree) apply(s *State, _ Command) (Result, error) {
	p := &s.Pairing
	switch {
	case len(b.Data) == 0:
		p.Tree = nil
	case len(b.Data) > MaxTreePart || b.Part < 0 || b.Part >= MaxStagedTree/MaxTreePart:
		return Result{}, fmt.Errorf("%w files in a share", ErrLimit)
	case p.Tree != nil && p.Tree.ID == b.ID && b.Part < len(p.Tree.Parts): // a repetition
	case b.Part == 0:
		p.Tree = &StagedTree{ID: b.ID, Parts: [][]byte{b.Data}}
	case p.Tree == nil || p.Tree.ID != b.ID || b.Part != len(p.Tree.Parts):
		return Result{}, fault.Because(ErrInUse, "another file tree is being loaded")
	default:
		p.Tree = &StagedTree{ID: b.ID, Parts: append(slices.Clip(p.Tree.Parts), b.Data)}
	}
	return Result{}, nil
}

func (b MakeShare) apply(s *State, _ Command) (Result, error) {
	v := s.Volumes[b.Volume]
	if err := s.mayUnexport(b.Epoch, b.Volume); err != nil || v.Share {
		return Result{}, err
	}
	if err := s.mayMakeShare(v, b); err != nil {
		return Result{}, err
	}
	return Result{}, s.installStagedTree(&v, StagedTreeRef{ID: b.Tree, Size: b.Size})
}

func (s *State) mayMakeShare(v Volume, b MakeShare) error {
	_, exported := s.Exports[v.ID]
	source, _ := s.SourceOf(v)
	switch {
	case v.Lineage != b.Lineage || v.Padding != 0 || !v.PreferredServer().IsZero():
		return fault.Because(ErrInUse, "%s has changed, and cannot become a share", v.Name)
	case v.Standby != nil && v.Standby.Share:
		stages := []PromotionStage{PromotionRollingBack}
		if s.Upgraded >= FailbackSince { // for TrashStandbyVolume
			stages = append(stages, PromotionExporting)
		}

		_, err := s.promotionAt(b.Epoch, b.Promotion, stages...)
		return err
	case v.Standby != nil || source.Files == nil || exported || len(s.Maps[v.ID]) > 0 || len(s.Snapshots[v.ID]) > 0:
		return fault.Because(ErrInUse, "%s is no new clone of a share", v.Name)
	}
	return nil
}

// makePlain drops the file tree of a share, so that no node opens it any more.
func (s *State) makePlain(v *Volume) {
	if v.Share {
		v.Share, s.Trees = false, maps.Clone(s.Trees)
		delete(s.Trees, v.ID)
	}
}

func (b ActivateVolumes) apply(s *State, c Command) (Result, error) {
	p := &s.Pairing
	g, err := s.promotionAt(b.Epoch, b.Promotion, PromotionRollingBack)
	if err != nil {
		return Result{}, err
	}
	point, err := p.PointNamed(g.Point.String())
	if err != nil {
		return Result{}, err
	}
	for _, w := range point.Volumes {
		if _, has := s.Promotable(w); !has {
			continue
		}
		i := slices.IndexFunc(b.Volumes, func(a ActivatedVolume) bool { return a.Volume == w.Volume })
		if i < 0 && b.More {
			continue
		}
		if i < 0 {
			return Result{}, fault.Because(ErrPairing, "%s was not rolled back", w.Name)
		}
		if err := s.activate(b.Epoch, w, b.Volumes[i]); err != nil {
			return Result{}, err
		}
		if v := s.Volumes[w.Volume]; v.Share && b.StaleHandles {
			v.HandleMask = crc32.ChecksumIEEE(g.ID[:]) | 1
			s.setVolume(v)
		}
	}
	if !g.Switched && (p.Primary != nil || p.Former == nil) { // a second promotion goes on watching the same site
		p.Former = &FormerPrimary{Peer: cmp.Or(p.Primary, &PrimarySite{}).Peer}
	}
	p.Primary, p.Cut, p.Switched = nil, nil, nil
	if b.More {
		return Result{}, nil
	}

	g.Stage, g.Token, p.Promotion = PromotionExporting, "", &g
	s.expirePoints()
	s.releaseSnapshots(c.Time, isCutSnapshot)
	s.tidyPoints()
	return Result{}, nil
}

func (s *State) activate(epoch uint64, w PointVolume, a ActivatedVolume) error {
	v := s.Volumes[w.Volume]
	if err := cmp.Or(s.checkServed(epoch, v.ID), CheckLabels(a.Note, a.Labels)); err != nil {
		return err
	}
	if err := s.CheckVolumeNameFree(w.Name, v.ID); err != nil {
		return fault.Because(errPromotedName, "%v", err)
	}
	if v.Lineage != a.Lineage || v.Share != v.Standby.Share || v.Standby.Unsaved {
		return fault.Because(ErrPairing, "%s has changed since its rollback began", w.Name)
	}
	v.Standby, v.Name, v.Note, v.Labels, v.RestoredFrom = nil, w.Name, a.Note, a.Labels, w.Snapshot
	s.setVolume(v)
	s.endReservations(v.ID)
	s.endOutcomes(v.ID)
	s.reuseTarget(v) // A host that has hung since this site was last the primary has old data in its cache.
	s.fenceHosts(v.ID)
	return nil
}

// expirePoints lets the snapshots of recovery points that are not pinned expire by the longest rule, because no
// further point will displace them.
func (s *State) expirePoints() {
	pinned := map[ids.ID]bool{}
	for _, x := range s.Pairing.Points {
		for _, w := range x.Volumes {
			pinned[w.Snapshot] = pinned[w.Snapshot] || x.Pinned != ""
		}
	}
	k := s.Pairing.Retention()
	days := max(1, (k.Hourly+23)/24, k.Daily, 7*k.Weekly, 31*k.Monthly, 366*k.Yearly)
	s.changeSnapshots(func(x *Snapshot) bool { return x.By == ByRecoveryPoint && !pinned[x.ID] },
		func(x *Snapshot) { x.Until = s.ExpiryClock + int64(days)*schedule.Day })
}
