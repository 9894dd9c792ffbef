package catalog

import (
	"cmp"
	"maps"
	"slices"

	"github.com/pmsapp/pmsapp/internal/fault"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// This file has the commands by which a promotion carries the other site's changes and removals to this one.

// AccessBaseline has the common ancestors for the three-way merge of the two sites' access rules. The catalog does not
// interpret them.
type AccessBaseline struct {
	Own  []byte `json:"Own,omitempty"`  // what this site admitted when it became the primary
	Peer []byte `json:"Peer,omitempty"` // what the other site admitted at the point that was promoted last
}

type (
	// RecordBaseline sets those parts of Pairing.Baseline that are not empty.
	RecordBaseline struct {
		Baseline AccessBaseline `json:"Baseline"`
	}
	// ReplaceHosts replaces hosts and address groups that exist. It is refused if that concerns an active volume, whose
	// hosts would have to be locked out first.
	ReplaceHosts struct {
		Hosts  []Host                   `json:"Hosts,omitempty"`
		Groups map[string][]GroupMember `json:"Groups,omitempty"`
	}
	// TrashStandbyVolume moves a standby volume that the other site has deleted to the trash, as an ordinary volume. It
	// durably equals a recovery point, and has its file tree if it is a share.
	TrashStandbyVolume struct {
		Epoch     uint64      `json:"Epoch"`
		Promotion ids.ID      `json:"Promotion"`
		Volume    ids.Volume  `json:"Volume"`
		Lineage   ids.Lineage `json:"Lineage"` // when its rollback began
	}
)

func (b RecordBaseline) apply(s *State, _ Command) (Result, error) {
	if len(b.Baseline.Own) > MaxSiteBytes || len(b.Baseline.Peer) > MaxSiteBytes {
		return Result{}, invalid("a baseline has at most %d bytes", MaxSiteBytes)
	}

	if len(b.Baseline.Own) > 0 {
		s.Pairing.Baseline.Own = b.Baseline.Own
	}
	if len(b.Baseline.Peer) > 0 {
		s.Pairing.Baseline.Peer = b.Baseline.Peer
	}

	return Result{}, nil
}

// ActiveHosts returns the hosts and the address groups that decide who may use an active volume or a snapshot.
func (s *State) ActiveHosts() (hosts, groups map[string]bool) {
	hosts, groups = map[string]bool{}, map[string]bool{}
	addGroups := func(from SourceAddresses) {
		for _, name := range from.Groups {
			groups[name] = true
		}
	}

	for id, v := range s.Volumes {
		if v.IsSuspended() {
			continue
		}

		addGroups(s.Exports[id].From)
		for _, h := range s.Exports[id].Hosts {
			hosts[h.Name] = true
		}
		for _, m := range s.Maps[id] {
			hosts[m.Host] = true
		}
	}

	for _, x := range s.SnapshotExports() {
		addGroups(x.Export.From)
		hosts[x.Export.Host] = true
	}

	for name := range hosts {
		addGroups(s.Hosts[name].From)
	}

	return hosts, groups
}

func (b ReplaceHosts) apply(s *State, _ Command) (Result, error) {
	activeHosts, activeGroups := s.ActiveHosts()

	s.AddressGroups = maps.Clone(s.AddressGroups)
	for _, name := range slices.Sorted(maps.Keys(b.Groups)) {
		if activeGroups[name] {
			return Result{}, fault.Because(ErrInUse, "an active volume uses the address group %s", name)
		}

		delete(s.AddressGroups, name)
		for _, m := range b.Groups[name] {
			if err := s.setGroupMember(SetGroupMember{Group: name, Member: m}); err != nil {
				return Result{}, err
			}
		}
	}

	s.Hosts = maps.Clone(s.Hosts)
	for _, h := range b.Hosts {
		if _, exists := s.Hosts[h.Name]; !exists {
			return Result{}, ErrNoHost
		}
		if activeHosts[h.Name] {
			return Result{}, fault.Because(ErrInUse, "an active volume is mapped to the host %s", h.Name)
		}

		delete(s.Hosts, h.Name)
	}

	for _, h := range b.Hosts {
		if err := s.putHost(h); err != nil {
			return Result{}, err
		}
	}

	return Result{}, nil
}

func (b TrashStandbyVolume) apply(s *State, c Command) (Result, error) {
	_, err := s.promotionAt(b.Epoch, b.Promotion, PromotionExporting)
	if err = cmp.Or(err, s.mayUnexport(b.Epoch, b.Volume)); err != nil {
		return Result{}, err
	}

	v := s.Volumes[b.Volume]
	if v.Standby == nil || v.Lineage != b.Lineage || v.Share != v.Standby.Share || v.Standby.Unsaved {
		return Result{}, fault.Because(ErrPairing, "%s has changed since its rollback began", v.Name)
	}

	if err := cmp.Or(s.removeExport(RemoveExport{b.Epoch, v.ID}),
		s.unexportShare(UnexportShare{b.Epoch, v.ID})); err != nil {
		return Result{}, err
	}
	s.setMaps(v.ID, nil)

	v.Name, v.Standby, v.Scratch, v.Follows = v.Standby.Name, nil, false, ids.Node{}
	s.setVolume(v)
	s.fenceHosts(v.ID)

	// It has snapshots of pinned recovery points, which stay until an admin deletes them.
	return Result{}, s.deleteVolume(c, DeleteVolume{Epoch: b.Epoch, Volume: v.ID, Version: v.Version,
		Keep: Forever - s.ExpiryClock})
}
