package catalog

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/ids"
)

type (
	// CreateVolume adds a volume whose replicas exist already (invariant 15). It succeeds if the same volume exists.
	// Volume.Wanted may be higher than the number of replicas: the leader adds the others later.
	CreateVolume struct {
		Epoch  uint64           `json:"Epoch"`
		Volume Volume           `json:"Volume"`
		Limits []ProvisionLimit `json:"Limits,omitempty"`
		// Tree is for the clone of a share. It is the file tree of the source.
		Tree StagedTreeRef `json:"Tree,omitzero"`
	}
	// DeleteVolume moves a volume to the trash for Keep seconds of State.ExpiryClock, or, if Keep is 0, deletes it for
	// good. The volume must not be exported, and its in-sync set must have this version. It succeeds if the volume
	// was deleted already.
	DeleteVolume struct {
		Epoch   uint64     `json:"Epoch"`
		Volume  ids.Volume `json:"Volume"`
		Version uint64     `json:"Version"`
		Keep    int64      `json:"Keep"`
	}
	// SetExport exports a volume, or changes its export, and RemoveExport ends it. Only the leader that serves the
	// volume can do so (invariant 17): Epoch must be the catalog's, and the one under which the volume was last
	// served.
	SetExport struct {
		Epoch  uint64 `json:"Epoch"`
		Export Export `json:"Export"`
	}
	RemoveExport struct {
		Epoch  uint64     `json:"Epoch"`
		Volume ids.Volume `json:"Volume"`
	}
)

func (b CreateVolume) apply(s *State, c Command) (Result, error) {
	return Result{}, s.createVolume(c, b)
}

func (b DeleteVolume) apply(s *State, c Command) (Result, error) {
	return Result{}, s.deleteVolume(c, b)
}

func (b SetExport) apply(s *State, _ Command) (Result, error) {
	return Result{}, s.setExport(b)
}

func (b RemoveExport) apply(s *State, _ Command) (Result, error) {
	return Result{}, s.removeExport(b)
}

func (s *State) createVolume(c Command, b CreateVolume) error {
	if err := s.checkEpoch(b.Epoch); err != nil {
		return err
	}
	v := b.Volume
	if old, ok := s.Volumes[v.ID]; ok {
		if old.Lineage == v.Lineage && old.Name == v.Name && old.Share == v.Share {
			return nil
		}
		return fmt.Errorf("volume %s: %w", v.ID, ErrNameTaken)
	}
	if err := s.checkVolumeName(v.Name, v.ID); err != nil {
		return err
	}
	if err := s.checkNewVolume(v); err != nil {
		return err
	}
	if err := s.checkClone(v); err != nil {
		return err
	}
	if v.Share && v.Source != nil && b.Tree == (StagedTreeRef{}) {
		return fmt.Errorf("the source of %s: %w", v.Name, ErrOnlyFiles)
	}
	if err := s.WithinQuotas(Volume{}, v.Name, v.VisibleSize()); err != nil {
		return err
	}
	if err := s.checkProvisioning(b.Limits, v.Replicas, v.Size); err != nil {
		return err
	}
	if err := s.beginRestore(&v, c.Time); err != nil {
		return err
	}
	if err := s.beginPairedVolume(&v, c.Time); err != nil {
		return err
	}
	v.InSync = slices.Clone(v.Replicas) // all replicas begin in sync (invariant 15)
	v.Version, v.LastServed, v.Leaving, v.Retired, v.Adopted, v.StaleReplicas = 1, 0, nil, nil, Adoption{}, nil
	v.Arrivals, v.Cursors, v.ScrubDeadline, v.ProgressMark = nil, Cursors{}, time.Time{}, 0
	v.Volatile, v.Losses, v.Foreign, v.Hidden = nil, 0, false, nil
	if v.Restoring == nil || CheckLabels(v.Note, v.Labels) != nil { // a restored volume keeps its note and labels
		v.Note, v.Labels = "", nil
	}
	v.Forced, v.Corruption, v.HostFence = 0, nil, HostFence{}
	v.RestoredBackup, v.Withheld, v.UserQuotas = nil, nil, nil
	v.ServedOn, v.WithLeader, v.Follows, v.Use = ids.Node{}, false, ids.Node{}, UseUnknown
	v.GuardsMounts = s.Upgraded >= mountGuardSince && !v.Share && !v.Restoring.IsFromBackup() && v.Standby == nil
	v.Flatten = v.Flatten && v.Source != nil
	if v.Source == nil && s.Upgraded < DegradedCreationSince {
		v.Wanted = 0
	}
	s.wantMore(&v)
	s.setVolume(v)
	if v.Share && v.Source != nil {
		return s.installStagedTree(&v, b.Tree)
	}
	if v.Share {
		s.newTree(c, v)
	}
	return nil
}

// checkNewVolume returns an error if the volume v cannot be added.
func (s *State) checkNewVolume(v Volume) error {
	if len(s.Volumes)+len(s.Trash) >= MaxVolumes {
		return fmt.Errorf("%w volumes: at most %d are allowed, including shares and the trash, so purge some", ErrLimit,
			MaxVolumes)
	}
	switch {
	case v.ID.IsZero() || v.Lineage.IsZero() || v.Name == "" || len(v.Name) > MaxName:
		return invalid("a volume needs an id, a lineage and a name")
	case v.Logical != 512 && v.Logical != 4096 || v.Size <= 0 || v.Size%int64(v.Logical) != 0:
		return invalid("volume %s: %d bytes in blocks of %d", v.Name, v.Size, v.Logical)
	case v.Region < 64<<10 || v.Region > 4<<20 || v.Region&(v.Region-1) != 0:
		return invalid("volume %s: regions of %d bytes", v.Name, v.Region)
	case len(v.Replicas) < 1 || len(v.Replicas) > MaxReplicas:
		return invalid("volume %s: %d replicas", v.Name, len(v.Replicas))
	case s.Upgraded >= DegradedCreationSince && (v.Wanted < 0 || v.Wanted > MaxReplicas):
		return invalid("%s: %d replicas, not 1 to %d", v.Name, v.Wanted, MaxReplicas)
	case slices.Contains(s.Deleted, v.ID) || s.Trash[v.ID].Since != 0:
		return fmt.Errorf("volume %s was deleted: %w", v.Name, ErrNoVolume)
	}
	if err := cmp.Or(v.checkPadding(), checkClass(v.Class)); err != nil {
		return err
	}
	for i, p := range v.Replicas {
		n, ok := s.Nodes[p.Node]
		if !ok || !slices.ContainsFunc(n.Pools, func(q Pool) bool { return q.ID == p.Pool }) {
			return invalid("volume %s: replica %d is on no known pool", v.Name, i)
		}
		if slices.ContainsFunc(v.Replicas[:i], func(q Place) bool { return q.Node == p.Node }) {
			return invalid("volume %s: two replicas on %s", v.Name, n.Name)
		}
	}
	return nil
}

// mayExport returns an error unless the leader that proposes the command serves the volume (invariant 17), people
// have not deleted it, and it is not being restored from a backup (invariant 40).
func (s *State) mayExport(epoch uint64, id ids.Volume) error {
	v := s.Volumes[id]
	return cmp.Or(s.mayUnexport(epoch, id), v.Usable())
}

// mayUnexport returns an error unless the proposing leader serves the volume, and the volume is not hidden. Unlike
// mayExport, it accepts a volume that is being restored from a backup.
func (s *State) mayUnexport(epoch uint64, id ids.Volume) error {
	if err := s.checkServed(epoch, id); err != nil {
		return err
	}
	v := s.Volumes[id]
	return v.checkNotHidden()
}

// checkServed returns an error unless the leader that proposes the command serves the volume, which may be hidden.
func (s *State) checkServed(epoch uint64, id ids.Volume) error {
	if err := s.checkEpoch(epoch); err != nil {
		return err
	}
	v, ok := s.Volumes[id]
	if !ok {
		return ErrNoVolume
	}
	if v.LastServed != epoch || v.Foreign {
		return fmt.Errorf("%s: %w", v.Name, ErrNotServed)
	}
	return nil
}

func (s *State) setExport(b SetExport) error {
	e := b.Export
	if err := s.mayOffer(b.Epoch, e.Volume); err != nil {
		return err
	}
	if len(s.Maps[e.Volume]) > 0 {
		return fmt.Errorf("%s is mapped to hosts, not exported: %w", s.Volumes[e.Volume].Name, ErrInUse)
	}
	switch {
	case s.Volumes[e.Volume].Share:
		return fmt.Errorf("%s: %w", s.Volumes[e.Volume].Name, ErrIsShare)
	case e.LUN > MaxLUN:
		return invalid("a LUN has a number from 0 to %d, not %d", MaxLUN, e.LUN)
	case len(e.Initiators) > MaxInitiator:
		return invalid("an export has at most %d initiators, not %d", MaxInitiator, len(e.Initiators))
	case (e.CHAPUser == "") != (len(e.CHAPSecret) == 0) || len(e.CHAPUser) > 255 || len(e.CHAPSecret) > 255:
		return invalid("CHAP needs a name and a secret")
	}
	if err := checkPaths(e.Paths); err != nil {
		return err
	}
	if err := cmp.Or(e.From.check(), s.checkExportHosts(e)); err != nil {
		return err
	}
	for _, i := range e.Initiators {
		if i == "" || len(i) > 223 {
			return invalid("an initiator's name of %d bytes", len(i))
		}
	}
	s.Exports = maps.Clone(s.Exports)
	if s.Exports == nil {
		s.Exports = map[ids.Volume]Export{}
	}
	_, wasExported := s.Exports[e.Volume]
	s.Exports[e.Volume] = s.WithoutHostsInitiators(e)
	if !wasExported {
		s.claimTarget(targetKey(s.Volumes[e.Volume].Name), ids.ID(e.Volume))
	}
	return nil
}

func (s *State) removeExport(b RemoveExport) error {
	if err := s.mayUnexport(b.Epoch, b.Volume); err != nil {
		return err
	}
	s.Exports = maps.Clone(s.Exports)
	delete(s.Exports, b.Volume)
	s.endFollowing(b.Volume)
	s.endReservations(b.Volume)
	s.endOutcomes(b.Volume)
	return nil
}
