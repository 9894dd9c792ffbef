package catalog

import (
	"fmt"
	"strings"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// SameName tells whether two names of volumes, nodes or hosts are equal. Case does not matter, because the names
// become parts of iSCSI names, which are compared without regard to case (RFC 3722). The names are ASCII, so the other
// rules of RFC 3722 change nothing.
func SameName(a, b string) bool { return strings.EqualFold(a, b) }

// VolumeNamed finds a volume by its name. It skips hidden volumes, whose names are free for reuse.
func (s *State) VolumeNamed(name string) (Volume, bool) {
	for _, v := range s.Volumes {
		if v.Name == name && v.Hidden == nil {
			return v, true
		}
	}
	return Volume{}, false
}

// NodeName returns the name of a node, or its id if the catalog does not know it. It is empty for the zero id.
func (s *State) NodeName(id ids.Node) string {
	if id.IsZero() {
		return ""
	}
	if n, ok := s.Nodes[id]; ok {
		return n.Name
	}
	return id.String()
}

// NodeNamed finds a node by its name.
func (s *State) NodeNamed(name string) (Node, bool) {
	for _, n := range s.Nodes {
		if n.Name == name {
			return n, true
		}
	}
	return Node{}, false
}

// NodeLike returns the node with this name, ignoring case. If there are several, it prefers the one that has exactly
// this name.
func (s *State) NodeLike(name string) (Node, bool) {
	if n, ok := s.NodeNamed(name); ok {
		return n, true
	}
	for _, n := range s.Nodes {
		if SameName(n.Name, name) {
			return n, true
		}
	}
	return Node{}, false
}

// CheckVolumeNameFree returns ErrNameTaken if another volume has this name, ignoring case. It also does if the name is
// the id of another volume, because volumes can be looked up by id, too. The parameter "of" is the id of the volume to
// be named, which need not exist yet. At a standby site, the names of the primary's volumes are taken, too.
func (s *State) CheckVolumeNameFree(name string, of ids.Volume) error {
	for _, v := range s.Volumes {
		switch {
		case v.ID == of || v.Hidden != nil:
		case v.Name == name:
			return fmt.Errorf("a volume named %s: %w", name, ErrNameTaken)
		case SameName(v.Name, name):
			return fmt.Errorf("hosts cannot tell %s from volume %s: %w", name, v.Name, ErrNameTaken)
		// Copies may share a name, because the primary can delete a volume and use its name again.
		case v.Standby != nil && s.reservesStandbyNames() && SameName(v.Standby.Name, name) &&
			s.Volumes[of].Standby == nil:
			return fmt.Errorf("a promotion needs %s for the primary's volume: %w", name, ErrNameTaken)
		}
	}
	id, err := ids.Parse(name)
	if err != nil || ids.Volume(id) == of {
		return nil
	}
	_, volume := s.Volumes[ids.Volume(id)]
	if _, trashed := s.Trash[ids.Volume(id)]; volume || trashed {
		return fmt.Errorf("%s is the id of another volume: %w", name, ErrNameTaken)
	}
	return nil
}

// CheckHostNameFree returns ErrNameTaken if another host has a name that differs from this one only in case.
func (s *State) CheckHostNameFree(name string) error {
	for other := range s.Hosts {
		if other != name && SameName(other, name) {
			return fmt.Errorf("%s, and a host named %s: %w", name, other, ErrNameTaken)
		}
	}
	return nil
}

// checkVolumeName returns an error if another volume has this name. Until the upgrade to NamesSince is finished, only
// an exact match is refused. After that, the stricter rules of CheckVolumeNameFree apply.
func (s *State) checkVolumeName(name string, of ids.Volume) error {
	if s.Upgraded >= NamesSince {
		return s.CheckVolumeNameFree(name, of)
	}
	if v, taken := s.VolumeNamed(name); taken && v.ID != of {
		return fmt.Errorf("a volume named %s: %w", name, ErrNameTaken)
	}
	return nil
}

// checkNodeName returns an error if another node has n's name. From the catalog version NamesSince on, the comparison
// ignores case. The parameter had is the previous name of n's machine. If the name is unchanged, only an exact match is
// refused, because older releases allowed names that differ only in case.
func (s *State) checkNodeName(n Node, had string) error {
	other, taken := s.NodeNamed(n.Name)
	if s.Upgraded >= NamesSince && had != n.Name {
		for _, o := range s.Nodes {
			if o.ID != n.ID && SameName(o.Name, n.Name) {
				other, taken = o, true
			}
		}
	}
	if taken && other.ID != n.ID {
		return fmt.Errorf("a node named %s: %w", other.Name, ErrNameTaken)
	}
	return nil
}

// RenameVolume gives a volume another name. Its target or its mount path changes, too; its id, by which hosts
// recognize the volume, stays. If the volume is exported, the leader that serves it must propose the command after the
// hosts have disconnected (invariant 17). If the command is repeated, it succeeds again.
type RenameVolume struct {
	Epoch  uint64     `json:"Epoch"`
	Volume ids.Volume `json:"Volume"`
	Name   string     `json:"Name"`
}

func (b RenameVolume) apply(s *State, _ Command) (Result, error) {
	return Result{}, s.renameVolume(b)
}

func (s *State) renameVolume(b RenameVolume) error {
	if err := s.checkEpoch(b.Epoch); err != nil {
		return err
	}
	v, ok := s.Volumes[b.Volume]
	switch {
	case !ok:
		return ErrNoVolume
	case v.Name == b.Name:
		return nil
	case b.Name == "" || len(b.Name) > MaxName:
		return invalid("volume %s: a name of %d bytes", v.Name, len(b.Name))
	}
	if err := v.checkNotHidden(); err != nil {
		return err
	}
	_, exported := s.Exports[v.ID]
	if _, shared := s.Shares[v.ID]; exported || shared {
		if err := s.mayExport(b.Epoch, v.ID); err != nil {
			return err
		}
	}
	if err := s.CheckVolumeNameFree(b.Name, v.ID); err != nil {
		return err
	}
	if err := s.WithinQuotas(v, b.Name, v.VisibleSize()); err != nil {
		return err
	}
	v.Name = b.Name
	s.setVolume(v)
	if exported {
		s.claimTarget(targetKey(v.Name), ids.ID(v.ID))
	}
	return nil
}
